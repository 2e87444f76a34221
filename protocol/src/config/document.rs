//! Generates `docs/operators/configuration.md` from the table. A test fails if the committed page differs.

use super::row::{ConfigRow, ConfigSupport, Mutability};
use super::table::{DIRECTIVES, TABLE};

const HEAD: &str = "\
# Configuration

<!-- Made from protocol/src/config/table.rs by `UPDATE_DOCS=1 cargo test -p simurgh-protocol document`. -->

A value can come from five places. A later place overrides an earlier one:

1. the default below;
2. the redis.conf named first on the command line, with the files that it includes, and lines from standard input
   when the last argument is `-`;
3. a variable of the environment: `SIMURGH_` and the name in capitals with underscores, as `SIMURGH_MAXMEMORY_POLICY`;
4. an option: `--maxmemory-policy allkeys-lru`, or `--maxmemory-policy=allkeys-lru`;
5. `CONFIG SET`, whose changes survive a restart only after `CONFIG REWRITE`.

`simurgh --print-config` shows every value and where it came from. `simurgh check-config redis.conf` lists what would
stop the start (exit code 1) and what has no effect. Sizes take units: `1k` is 1000 bytes and `1kb` is 1024. An unknown
directive stops the start. Defaults are those of Redis 8.2, except that `appendonly` and `aof-timestamp-enabled` are `yes`, and
`disable-thp` is `no`.
Files may have any line ends and a byte order mark. With the mark, they may be UTF-16. A zero byte is refused.

A variable that names no setting, such as `SIMURGH_VERSION`, gets a warning. Such a variable stops the start if its name is close
to a directive's, or if it looks like a password and the server has none. `SIMURGH_DEFAULT_PROTECTED_MODE` changes only the
default of `protected-mode`, so a file overrides it. An empty variable does not remove a secret or `aclfile`.

A relative `dir` starts from the working folder. Without a `dir`, data that Simurgh 0.1.0 left in `./data` is used; if `./`
holds data too, the start is refused until `dir` chooses one.

A name marked with \u{2020} is set at the start only; one marked with \u{2021} can be changed by `CONFIG SET` as far as
`enable-protected-configs` permits.
";

const OTHER_LINES: &str = r#"
The following lines are not settings, so `CONFIG GET` does not show them. Each may also be an option, as `--include FILE`.

| line | |
| --- | --- |
| `include FILE` | Reads other files in its place; the last part of the path may have wildcards. A relative path is looked for in the `dir` set so far, then in the working folder. |
| `rename-command NAME NEW` | Clients and scripts reach the command as `NEW` only; `""` disables it. The append-only file is written with original names, and loads with either. |
| `user NAME RULE...` | Declares a user with the [rules of `ACL SETUSER`](security.md#users). `user default` must agree with `requirepass`. These lines cannot be used together with `aclfile`. |
| `loadmodule PATH [ARGUMENT...]` | The modules for sketches, JSON, search and time series of Redis 8, Redis Stack and Valkey's bundle are built in. Each argument sets its directive, as `RETENTION_POLICY` sets `ts-retention-policy`, unless that directive is given too. An argument that only tunes the module is skipped, and any other stops the start. `rediscompat.so`, `redisgears.so` and `libvalkey_ldap.so` are skipped with a warning: their features are missing. Other modules are refused. |
| `search-workers`, `search-fork-gc-*`, `ts-num-threads`, ... | Settings that tune the threads, tables or garbage collector of those modules are skipped with a warning. The remaining settings of `redis-full.conf`, such as `search-min-stem-len`, are skipped too if they have Redis's defaults. Other `search-*` and `ts-*` names that this page lacks are refused. |
"#;

/// The whole page.
fn document() -> String {
    let mut page = HEAD.to_owned();
    page.push_str("\n## What works\n\n| directive | values | default | |\n| --- | --- | --- | --- |\n");
    for row in TABLE.iter().filter(|row| row.state == ConfigSupport::Works) {
        page.push_str(&format!(
            "| {} | {} | {} | {} |\n",
            name(row),
            row.kind.describe(),
            code(row.default),
            row.summary.trim()
        ));
    }
    page.push_str(OTHER_LINES);
    page.push_str(
        "\n## What is refused\n\nThe start is refused if one of these directives has another value than its default, once all places have been read.\n\n\
         | directive | default | why |\n| --- | --- | --- |\n",
    );
    for row in TABLE {
        if let ConfigSupport::Refused(reason) = row.state {
            page.push_str(&format!("| {} | {} | {reason} |\n", name(row), code(row.default)));
        }
    }
    for directive in DIRECTIVES {
        if let ConfigSupport::Refused(reason) = directive.state {
            page.push_str(&format!("| `{}` | | {reason} |\n", directive.name));
        }
    }
    page.push_str(
        "\n## What has no effect\n\nThe value is checked, kept, and given back by `CONFIG GET` and `CONFIG REWRITE`. \
         The server says so once at its start.\n\n| directive | default | why |\n| --- | --- | --- |\n",
    );
    for row in TABLE {
        if let ConfigSupport::NoMeaning(reason) = row.state {
            page.push_str(&format!("| {} | {} | {reason} |\n", name(row), code(row.default)));
        }
    }
    for directive in DIRECTIVES {
        if let ConfigSupport::NoMeaning(reason) = directive.state {
            page.push_str(&format!("| `{}` | | {reason} |\n", directive.name));
        }
    }
    page
}

fn name(row: &ConfigRow) -> String {
    let mark = match row.mutability {
        Mutability::Runtime => "",
        Mutability::StartOnly => " \u{2020}",
        Mutability::Protected => " \u{2021}",
    };
    let aliases: String = row.aliases.iter().map(|alias| format!(", `{alias}`")).collect();
    format!("`{}`{mark}{aliases}", row.name)
}

fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test compares a file of the repository")]
fn the_document_says_what_the_table_says() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operators/configuration.md");
    let wanted = document();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(path, &wanted).unwrap();
    }
    let found = std::fs::read(path).unwrap_or_default();
    assert!(
        found == wanted.as_bytes(),
        "docs/operators/configuration.md is not what the table says: run UPDATE_DOCS=1 cargo test -p simurgh-protocol document"
    );
}
