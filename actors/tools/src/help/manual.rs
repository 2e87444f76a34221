//! The manual pages simurgh(1) and simurgh.conf(5), in roff.

use super::{DESCRIPTION, EXAMPLES, EXIT_CODES, FLAGS, USAGES, short_form};
use crate::subcommands::{SUBCOMMANDS, Subcommand};
use simurgh_protocol::config::{ConfigRow, ConfigSupport, DIRECTIVES, Mutability, TABLE};

const SYNTAX: &str = "\
The file has the syntax of redis.conf: one directive on each line, followed by its values. A line that begins with # is a
comment. Sizes take units: 1k is 1000 bytes and 1kb is 1024. An unknown directive stops the start.
`simurgh check-config FILE` lists the lines that stop the start or have no effect.";

/// The page of this name, if there is one.
pub fn page(name: &[u8]) -> Option<String> {
    match name {
        b"simurgh" => Some(program_page()),
        b"simurgh.conf" => Some(configuration_page()),
        _ => None,
    }
}

fn program_page() -> String {
    let mut page = title("simurgh", 1, "a Redis-compatible data server") + ".SH SYNOPSIS\n";
    page += &USAGES.map(|usage| roff(&format!("`simurgh` {usage}"))).join(".br\n");
    page += &format!(".SH DESCRIPTION\n{}.SH OPTIONS\n", roff(DESCRIPTION));
    page.extend(FLAGS.iter().map(|&(short, name, summary)| item(&format!("{}--{name}", short_form(short)), summary)));
    page += ".SH COMMANDS\n";
    page.extend(SUBCOMMANDS.iter().map(command_section));
    page += ".SH EXIT STATUS\n";
    page.extend(EXIT_CODES.iter().map(|(code, meaning)| item(code, meaning)));
    page += ".SH EXAMPLES\n";
    page.extend(EXAMPLES.iter().map(|(line, meaning)| item(line, meaning)));
    page + ".SH SEE ALSO\n.BR simurgh.conf (5)\n"
}

/// The help of a subcommand, line by line. The names of its arguments are bold.
fn command_section(subcommand: &Subcommand) -> String {
    let help = subcommand.help();
    let mut lines = help.trim_start_matches("Usage: simurgh ").lines().map(str::trim);
    let mut section = format!(".TP\n{}", roff(&format!("`{}`", lines.next().unwrap_or_default())));
    let body: Vec<&str> = lines.skip_while(|line| line.is_empty()).collect();
    let styled = |line: &&str| match line.split_once("  ") {
        Some((name, meaning)) => roff(&format!("`{name}` {}", meaning.trim_start())),
        None => roff(line),
    };
    let paragraphs = body.split(|line| line.is_empty()).filter(|lines| !lines.is_empty());
    let paragraphs = paragraphs.map(|lines| lines.iter().map(styled).collect::<Vec<_>>().join(".br\n"));
    section += &paragraphs.collect::<Vec<_>>().join(".IP\n");
    section
}

fn configuration_page() -> String {
    let (mut working, mut refused, mut ignored) = (String::new(), String::new(), String::new());
    let keys = TABLE.iter().map(|row| (row.names().collect::<Vec<_>>().join(", "), describe(row), row.state));
    let others = DIRECTIVES.iter().map(|other| (other.name.to_owned(), other.summary.to_owned(), other.state));
    for (names, description, support) in keys.chain(others) {
        match support {
            ConfigSupport::Works => working += &item(&names, &description),
            ConfigSupport::Refused(reason) => refused += &item(&names, reason),
            ConfigSupport::NoMeaning(reason) => ignored += &item(&names, reason),
        }
    }
    ignored += &item(
        "search-workers, search-fork-gc-*, ts-num-threads, ...",
        "Settings that tune the threads, tables or garbage collector of Redis's modules are skipped with a warning.",
    );
    format!(
        "{}.SH DESCRIPTION\n{}.SH DIRECTIVES\n{working}\
         .SH REFUSED DIRECTIVES\nA value other than the default stops the start.\n{refused}\
         .SH DIRECTIVES WITHOUT EFFECT\n{ignored}.SH SEE ALSO\n.BR simurgh (1)\n",
        title("simurgh.conf", 5, "configuration of the Simurgh server"),
        roff(SYNTAX)
    )
}

fn describe(row: &ConfigRow) -> String {
    let default = if row.default.is_empty() { "\"\"" } else { row.default };
    let change = match row.mutability {
        Mutability::Runtime => "",
        Mutability::StartOnly => "A change needs a restart.",
        Mutability::Protected => "CONFIG SET needs `enable-protected-configs`.",
    };
    format!("{}\nValues: {}.\nDefault: `{default}`.\n{change}", row.summary, row.kind.describe())
}

/// The date is empty, because the binary has none. Hyphenation is off, so that names can be searched for and copied.
fn title(name: &str, section: u8, summary: &str) -> String {
    let (capitals, version) = (name.to_uppercase(), env!("CARGO_PKG_VERSION"));
    format!(".TH {capitals} {section} \"\" \"Simurgh {version}\"\n.nh\n.ad l\n.SH NAME\n{name} \\- {summary}\n")
}

fn item(term: &str, text: &str) -> String {
    format!(".TP\n{}{}", roff(&format!("`{term}`")), roff(text))
}

/// Escapes `text`, and makes what stands between backticks bold.
fn roff(text: &str) -> String {
    let escaped = text.replace('\\', r"\e").replace('-', r"\-").replace('\'', r"\(aq").replace('~', r"\(ti");
    let styled = |(index, part): (usize, &str)| if index % 2 == 1 { format!(r"\fB{part}\fR") } else { part.to_owned() };
    let styled: String = escaped.split('`').enumerate().map(styled).collect();
    // `\&` keeps a leading dot from starting a request.
    styled.lines().map(|line| format!("\\&{}\n", line.trim())).collect()
}
