//! The house rules that a machine can keep: floors, purity, names, headers, and how long functions are.
//!
//! Each rule is one test, and its message says what to do. A file is split by job, which only a reader can judge, so
//! its length has no limit.

use proc_macro2::{TokenStream, TokenTree};
use quote::ToTokens;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// Which of our crates a crate may use.
enum Uses {
    AllBelow,
    Only(&'static [&'static str]),
}

/// Each crate, where it lives, and what it may use. The order is that of the floors, from the ground up.
const FLOORS: &[(&str, &str, Uses)] = &[
    ("simurgh-protocol", "protocol", Uses::AllBelow),
    ("simurgh-processor", "storage/processor", Uses::Only(&[])),
    ("simurgh-phrases", "storage/phrases", Uses::Only(&["simurgh-processor"])),
    ("simurgh-engines", "storage/engines", Uses::Only(&[])),
    ("simurgh-extension", "storage/types/extension", Uses::Only(&["simurgh-protocol"])),
    ("simurgh-sketches", "storage/types/sketches", Uses::Only(&["simurgh-extension"])),
    ("simurgh-arrays", "storage/types/arrays", Uses::Only(&["simurgh-protocol", "simurgh-extension"])),
    ("simurgh-json", "storage/types/json", Uses::Only(&["simurgh-protocol", "simurgh-extension"])),
    (
        "simurgh-vectors",
        "storage/types/vectors",
        Uses::Only(&["simurgh-protocol", "simurgh-processor", "simurgh-extension"]),
    ),
    ("simurgh-series", "storage/types/series", Uses::Only(&["simurgh-protocol", "simurgh-extension"])),
    ("simurgh-suggestions", "storage/types/suggestions", Uses::Only(&["simurgh-protocol", "simurgh-extension"])),
    ("simurgh-aggregation", "storage/types/aggregation", Uses::Only(&["simurgh-protocol"])),
    ("simurgh-shapes", "storage/types/shapes", Uses::Only(&[])),
    ("simurgh-search", "storage/types/search", Uses::AllBelow),
    ("simurgh-values", "storage/values", Uses::AllBelow),
    ("simurgh-formats", "storage/formats", Uses::AllBelow),
    ("simurgh-keyspace", "storage/keyspace", Uses::AllBelow),
    ("simurgh-commands", "storage/commands", Uses::AllBelow),
    ("simurgh-storage", "storage", Uses::AllBelow),
    ("simurgh-cluster", "cluster", Uses::Only(&["simurgh-protocol"])),
    ("simurgh-scripting", "actors/scripting", Uses::Only(&["simurgh-protocol"])),
    ("simurgh-kernel", "actors/kernel", Uses::Only(&["simurgh-protocol", "simurgh-processor"])),
    ("simurgh-log", "actors/log", Uses::AllBelow),
    (
        "simurgh-script-registry",
        "actors/scripting/registry",
        Uses::Only(&["simurgh-protocol", "simurgh-storage", "simurgh-scripting", "simurgh-kernel"]),
    ),
    ("simurgh-store", "actors/store", Uses::AllBelow),
    ("simurgh-node", "actors/node", Uses::AllBelow),
    ("simurgh-replication", "actors/replication", Uses::AllBelow),
    ("simurgh-group", "actors/group", Uses::AllBelow),
    ("simurgh-queries", "actors/search", Uses::AllBelow),
    ("simurgh-admin", "actors/admin", Uses::AllBelow),
    ("simurgh-system", "actors/system", Uses::AllBelow),
    ("simurgh-tools", "actors/tools", Uses::AllBelow),
    ("simurgh-jemalloc", "actors/jemalloc", Uses::Only(&["simurgh-kernel", "simurgh-extension"])),
    ("simurgh-judges", "sim/judges", Uses::Only(&[])),
    // Its tests read the command table.
    ("simurgh-grammar", "tests/grammar", Uses::Only(&["simurgh-protocol"])),
    ("simurgh-sim", "sim", Uses::AllBelow),
    ("simurgh-tests", "tests", Uses::Only(&["simurgh-judges", "simurgh-grammar"])),
    // It comes last because its tests use the crate before it.
    ("simurgh", "actors/server", Uses::AllBelow),
];

/// Floors that are pure: time, random numbers and bytes come in as arguments.
const PURE: &[&str] = &[
    "protocol",
    "storage",
    "storage/commands",
    "storage/keyspace",
    "storage/formats",
    "storage/values",
    "storage/engines",
    "storage/phrases",
    "storage/processor",
    "storage/types/extension",
    "storage/types/sketches",
    "storage/types/arrays",
    "storage/types/json",
    "storage/types/vectors",
    "storage/types/series",
    "storage/types/suggestions",
    "storage/types/aggregation",
    "storage/types/shapes",
    "storage/types/search",
    "cluster",
    "actors/scripting",
    "sim/judges",
    "tests/grammar",
];

/// Folders of a pure floor that wrap libraries with files and threads of their own. The simulator never calls them.
const ADAPTERS: &[&str] = &["storage/engines/src/disk"];

/// The crates that may have `unsafe` code. `tests/memcheck/run` checks it, but for the allocator, which valgrind cannot see into.
const WITH_UNSAFE_CODE: &[&str] = &[
    "storage/processor",
    "storage/values",
    "storage/keyspace",
    "actors/scripting",
    "actors/kernel",
    "actors/jemalloc",
];

/// Runtime crates, and the folders or files that may name them.
const SEAM: &[(&str, &[&str])] = &[
    ("tokio", &["actors/kernel"]),
    ("io_uring", &["actors/kernel"]),
    // The knobs, the marks and the planted mistakes only ask whether this is the simulator's build.
    ("madsim", &["actors/kernel", "sim", "protocol/src/knobs.rs", "protocol/src/marks.rs", "protocol/src/mistakes.rs"]),
    ("ractor", &["actors/kernel"]),
];

/// Parts of `std` that reach the world.
const WORLD: &[&str] = &["fs", "time", "net", "thread", "process", "env"];

/// Names that say nothing: a file has one subject and is named for it.
const EMPTY_NAMES: &[&str] = &["utils", "util", "common", "helpers", "helper", "misc", "v2", "new", "stuff"];

/// The lines of a function: the median, the ninth decile, and the share that may be longer than [`LONG_FUNCTION`].
const FUNCTION_LINES_MEDIAN_MAX: usize = 8;
const FUNCTION_LINES_P90_MAX: usize = 30;
const LONG_FUNCTION: usize = 70;
const LONG_FUNCTIONS_PER_MILLE_MAX: usize = 15;

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// Every Rust file of the repository, by its path from the top.
fn sources() -> Vec<(String, String)> {
    let mut files = Vec::new();
    let roots = FLOORS.iter().map(|(_, folder, _)| *folder).chain(["fuzz"]);
    roots.for_each(|root| collect(&repository().join(root), &mut files));
    assert!(files.len() > FLOORS.len(), "only {} files were found", files.len());
    files.sort();
    // One crate's folder may lie inside another's.
    files.dedup();
    files
}

fn collect(folder: &Path, files: &mut Vec<(String, String)>) {
    let Ok(entries) = std::fs::read_dir(folder) else { return };
    for path in entries.map(|entry| entry.unwrap().path()) {
        if path.is_dir() && !path.ends_with("target") {
            collect(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path.strip_prefix(repository()).unwrap().to_string_lossy().into_owned();
            files.push((name, std::fs::read_to_string(&path).unwrap()));
        }
    }
}

fn parse(name: &str, text: &str) -> syn::File {
    syn::parse_file(text).unwrap_or_else(|error| panic!("{name}: {error}"))
}

fn complain(what: &str, complaints: &[String]) {
    assert!(complaints.is_empty(), "{what}:\n  {}", complaints.join("\n  "));
}

#[test]
fn dependencies_only_go_down() {
    let mut complaints = Vec::new();
    for (floor, (name, folder, uses)) in FLOORS.iter().enumerate() {
        let allowed: Vec<&str> = match uses {
            Uses::AllBelow => FLOORS[..floor].iter().map(|(below, ..)| *below).collect(),
            Uses::Only(names) => names.to_vec(),
        };
        let text = std::fs::read_to_string(repository().join(folder).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = text.parse().unwrap();
        assert_eq!(manifest["package"]["name"].as_str(), Some(*name));
        for dependency in dependencies(&manifest) {
            let ours = dependency.starts_with("simurgh");
            if ours && dependency != *name && !allowed.contains(&dependency.as_str()) {
                complaints.push(format!("{name} uses {dependency}"));
            }
        }
    }
    complain("a floor names one that is not below it", &complaints);
}

/// Dependencies of every kind, for every target.
fn dependencies(table: &toml::Table) -> Vec<String> {
    let mut found = Vec::new();
    for (key, value) in table {
        let Some(inner) = value.as_table() else { continue };
        match key.as_str() {
            "dependencies" | "dev-dependencies" | "build-dependencies" => found.extend(inner.keys().cloned()),
            "target" => inner.values().for_each(|target| found.extend(dependencies(target.as_table().unwrap()))),
            _ => {}
        }
    }
    found
}

#[test]
fn no_import_circle_crosses_two_folders() {
    for root in [
        "actors/system/src/",
        "actors/node/src/",
        "actors/node/src/execution/",
        "actors/store/src/",
        "actors/log/src/",
        "storage/formats/src/",
        "cluster/src/",
    ] {
        let mut uses = module_graph(root);
        // Modules that use none of the rest, or that none of the rest uses, are in no circle.
        while let Some(free) = uses.keys().find(|module| {
            !uses[*module].iter().any(|used| uses.contains_key(used))
                || !uses.values().any(|used| used.contains(*module))
        }) {
            uses.remove(&free.clone());
        }
        assert!(uses.is_empty(), "these modules of {root} import each other in a circle: {uses:?}");
    }
}

/// For each top-level module below `root`, the others that its code names. Test code is left out.
fn module_graph(root: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut uses = BTreeMap::<String, BTreeSet<String>>::new();
    // The path of `root` within its crate, as `words` spells it.
    let folders = root.split_once("src/").unwrap().1;
    let prefix = format!("crate : : {}", folders.replace('/', " : : "));
    for (name, text) in sources() {
        let Some(path) = name.strip_prefix(root) else { continue };
        if path == "lib.rs" || path == "mod.rs" || path.contains("tests") || path.contains("fixture") {
            continue;
        }
        let module = path.split(['/', '.']).next().unwrap();
        let depth = path.trim_end_matches("/mod.rs").split('/').count();
        let code = words(product_tokens(&name, &text)).join(" ").replace(&"super : : ".repeat(depth), &prefix);
        let named = code.split(&prefix).skip(1).map(|rest| rest.split(' ').next().unwrap().to_owned());
        uses.entry(module.to_owned()).or_default().extend(named.filter(|used| used != module));
    }
    for (module, used) in &uses {
        let hidden = used.iter().find(|used| !uses.contains_key(*used));
        assert_eq!(hidden, None, "{root}{module} imports through the crate's root; name the module instead");
    }
    uses
}

/// The state of each actor, with its file below `actors`. The log writer's is its host's, because its own crate knows no store.
const ACTORS: [(&str, &str); 6] = [
    ("store/src/log_host.rs", "Host"),
    ("store/src/persistence/snapshotter/mod.rs", "Snapshotter"),
    ("store/src/persistence/engine/checkpointer/mod.rs", "Checkpointer"),
    ("search/src/indexer/mod.rs", "Indexer"),
    ("replication/src/role/mod.rs", "RoleActor"),
    ("group/src/actor.rs", "GroupActor"),
];

/// The folders below `actors` whose types may be part of an actor, from the top down.
const ACTOR_FLOORS: [&str; 5] = ["search/", "group/", "replication/", "node/", "store/"];

/// A struct, an enum or an alias.
struct Definition {
    /// Below `actors`.
    file: String,
    name: String,
    /// The words of its fields.
    parts: Vec<String>,
}

#[test]
fn no_actor_holds_the_store_or_the_node() {
    let all = definitions();
    let path_from = |(file, name): (&str, &str)| {
        let actor = all.iter().find(|it| it.file == file && it.name == name);
        path_to_whole(&all, actor.unwrap_or_else(|| panic!("{file} has no {name}")), &mut BTreeSet::new())
    };
    assert_eq!(path_from(("group/src/bus.rs", "Bus")).as_deref(), Some("Bus > Node"), "the rule sees what it forbids");
    let complaints: Vec<String> = ACTORS.into_iter().filter_map(path_from).collect();
    complain("give these actors only the handles that they need", &complaints);
}

fn definitions() -> Vec<Definition> {
    let mut all = Vec::new();
    for (path, text) in sources() {
        let is_on_floor = |file: &&str| ACTOR_FLOORS.iter().any(|floor| file.starts_with(floor));
        let Some(file) = path.strip_prefix("actors/").filter(is_on_floor) else { continue };
        for item in parse(&path, &text).items {
            let (name, fields) = match item {
                syn::Item::Struct(item) => (item.ident, item.fields.to_token_stream()),
                syn::Item::Enum(item) => {
                    (item.ident, item.variants.iter().map(|variant| variant.fields.to_token_stream()).collect())
                }
                syn::Item::Type(item) => (item.ident, item.ty.to_token_stream()),
                _ => continue,
            };
            all.push(Definition { file: file.to_owned(), name: name.to_string(), parts: words(fields) });
        }
    }
    all
}

/// What `name` may mean in `file`: a type of that file, or else any of the nearest floor that has one.
fn meanings<'a>(all: &'a [Definition], file: &str, name: &str) -> Vec<&'a Definition> {
    let floors = ACTOR_FLOORS.into_iter().skip_while(|floor| !file.starts_with(floor));
    let within = |place: &str| all.iter().filter(|it| it.name == name && it.file.starts_with(place)).collect();
    std::iter::once(file).chain(floors).map(within).find(|found: &Vec<_>| !found.is_empty()).unwrap_or_default()
}

/// The types by which `from` leads to a `Store` or a `Node`.
fn path_to_whole<'a>(all: &'a [Definition], from: &'a Definition, seen: &mut BTreeSet<[&'a str; 2]>) -> Option<String> {
    if ["Store", "Node"].contains(&from.name.as_str()) {
        return Some(from.name.clone());
    }
    if !seen.insert([&from.file, &from.name]) {
        return None;
    }
    let mut parts = from.parts.iter().flat_map(|part| meanings(all, &from.file, part));
    let rest = parts.find_map(|part| path_to_whole(all, part, seen))?;
    Some(format!("{} > {rest}", from.name))
}

#[test]
fn pure_floors_reach_no_world() {
    let mut complaints = Vec::new();
    for (name, text) in sources() {
        let is_adapter = ADAPTERS.iter().any(|folder| Path::new(&name).starts_with(folder));
        if is_adapter || !PURE.iter().any(|floor| name.starts_with(&format!("{floor}/src/"))) {
            continue;
        }
        let words = words(product_tokens(&name, &text));
        for asynchronous in ["async", "await"] {
            if words.iter().any(|word| word == asynchronous) {
                complaints.push(format!("{name}: {asynchronous}"));
            }
        }
        for (at, word) in words.iter().enumerate() {
            if word == "std" {
                complaints.extend(world_after(&words[at + 1..]).map(|part| format!("{name}: std::{part}")));
            }
        }
    }
    complain("protocol, storage and cluster are pure; hand it in as an argument", &complaints);
}

/// What follows `std` in `std::fs` or `std::{collections::X, fs}`, when it is one of [`WORLD`].
fn world_after(words: &[String]) -> Option<&'static str> {
    let rest = words.strip_prefix(&[":".to_owned(), ":".to_owned()][..])?;
    let is_world = |word: &String| WORLD.iter().copied().find(|part| word == part);
    if rest.first()? != "{" {
        return is_world(&rest[0]);
    }
    let mut depth = 0;
    for (at, word) in rest.iter().enumerate() {
        match word.as_str() {
            "{" => depth += 1,
            "}" => depth -= 1,
            _ if depth == 1 && matches!(rest[at - 1].as_str(), "{" | ",") => {
                if let Some(part) = is_world(word) {
                    return Some(part);
                }
            }
            _ => {}
        }
        if depth == 0 {
            return None;
        }
    }
    None
}

#[test]
fn every_other_crate_forbids_unsafe_code() {
    let forbids = |folder: &str| {
        let read = |root| std::fs::read_to_string(repository().join(folder).join(root));
        read("src/lib.rs").or_else(|_| read("src/main.rs")).unwrap().contains("forbid(unsafe_code)")
    };
    let folders = FLOORS.iter().map(|(_, folder, _)| *folder).filter(|folder| !WITH_UNSAFE_CODE.contains(folder));
    let complaints: Vec<String> = folders.filter(|folder| !forbids(folder)).map(str::to_owned).collect();
    complain("add `#![forbid(unsafe_code)]` to the crate's root", &complaints);
}

#[test]
fn only_the_kernel_names_the_runtime() {
    let mut complaints = Vec::new();
    for (name, text) in sources() {
        let may_name_one = SEAM.iter().any(|(runtime, _)| text.contains(runtime));
        if !may_name_one || name.starts_with("tests/") || name.ends_with("build.rs") {
            continue;
        }
        let words = words(product_tokens(&name, &text));
        for (runtime, allowed) in SEAM {
            let may = allowed.iter().any(|place| Path::new(&name).starts_with(place));
            if !may && words.iter().any(|word| word == runtime) {
                complaints.push(format!("{name}: {runtime}"));
            }
        }
    }
    complain("above the seam nothing knows which runtime it runs on; go through simurgh_kernel", &complaints);
}

/// A file's tokens without what only its tests see.
fn product_tokens(name: &str, text: &str) -> TokenStream {
    let mut file = parse(name, text);
    file.items.retain(|item| !is_test(attributes(item)));
    file.items.into_iter().map(ToTokens::into_token_stream).collect()
}

fn attributes(item: &syn::Item) -> &[syn::Attribute] {
    match item {
        syn::Item::Mod(item) => &item.attrs,
        syn::Item::Fn(item) => &item.attrs,
        syn::Item::Use(item) => &item.attrs,
        syn::Item::Impl(item) => &item.attrs,
        _ => &[],
    }
}

fn is_test(attributes: &[syn::Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        let text = attribute.meta.to_token_stream().to_string();
        text == "test" || text.replace(' ', "").starts_with("cfg(test") || text.replace(' ', "").contains("(all(test")
    })
}

/// Identifiers and punctuation in order, with groups as their braces.
fn words(tokens: TokenStream) -> Vec<String> {
    let mut found = Vec::new();
    for token in tokens {
        match token {
            TokenTree::Ident(ident) => found.push(ident.to_string()),
            TokenTree::Punct(punct) => found.push(punct.as_char().to_string()),
            TokenTree::Group(group) => {
                found.push("{".into());
                found.extend(words(group.stream()));
                found.push("}".into());
            }
            TokenTree::Literal(_) => found.push("literal".into()),
        }
    }
    found
}

#[test]
fn files_are_named_for_their_subject() {
    let complaints: Vec<String> = sources()
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| name.split(['/', '.']).any(|part| EMPTY_NAMES.contains(&part)))
        .collect();
    complain("a name that says nothing", &complaints);
}

#[test]
fn every_file_says_what_it_is() {
    let complaints: Vec<String> = sources()
        .into_iter()
        .filter(|(_, text)| !text.lines().next().is_some_and(|line| line.starts_with("//! ") && line.len() > 20))
        .map(|(name, _)| name)
        .collect();
    complain("a file opens with `//!` and what it is", &complaints);
}

#[test]
fn functions_stay_short() {
    let mut functions = Functions::default();
    for (name, text) in sources() {
        if name.starts_with("tests/tests/") {
            continue;
        }
        functions.file = name.clone();
        functions.visit_file(&parse(&name, &text));
    }
    let mut lengths: Vec<usize> = functions.lengths.values().copied().collect();
    lengths.sort_unstable();
    let count = lengths.len();
    let (median, p90) = (lengths[count / 2], lengths[count * 9 / 10]);
    let long: Vec<String> = functions
        .lengths
        .iter()
        .filter(|(_, lines)| **lines > LONG_FUNCTION)
        .map(|(name, lines)| format!("{name}: {lines} lines"))
        .collect();
    println!("{count} functions: median {median} lines, p90 {p90}, {} over {LONG_FUNCTION}", long.len());
    assert!(median <= FUNCTION_LINES_MEDIAN_MAX, "the median function has {median} lines");
    assert!(p90 <= FUNCTION_LINES_P90_MAX, "the ninth decile of functions is {p90} lines");
    let allowed = count * LONG_FUNCTIONS_PER_MILLE_MAX / 1000;
    assert!(long.len() <= allowed, "more than {allowed} of {count} functions are long:\n  {}", long.join("\n  "));
}

/// The lines of every function outside tests, by where it begins.
#[derive(Default)]
struct Functions {
    file: String,
    lengths: BTreeMap<String, usize>,
}

impl Functions {
    fn note(&mut self, signature: &syn::Signature, block: &syn::Block) {
        let (from, to) = (signature.span().start().line, block.span().end().line);
        self.lengths.insert(format!("{}:{from} {}", self.file, signature.ident), to - from + 1);
    }
}

impl<'ast> Visit<'ast> for Functions {
    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        if !is_test(&item.attrs) {
            visit::visit_item_mod(self, item);
        }
    }

    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        if !is_test(&item.attrs) {
            self.note(&item.sig, &item.block);
            visit::visit_item_fn(self, item);
        }
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.note(&item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &'ast syn::TraitItemFn) {
        if let Some(block) = &item.default {
            self.note(&item.sig, block);
        }
        visit::visit_trait_item_fn(self, item);
    }
}

#[test]
fn the_rules_see_what_they_forbid() {
    let seen = |text: &str| {
        let words = words(product_tokens("example", text));
        words.iter().enumerate().find_map(|(at, word)| (word == "std").then(|| world_after(&words[at + 1..])).flatten())
    };
    assert_eq!(seen("fn f() { std::fs::read(\"a\"); }"), Some("fs"));
    assert_eq!(seen("use std::{collections::BTreeMap, time::Instant};"), Some("time"));
    assert_eq!(seen("use std::{fmt::{self, Display}, str};"), None);
    assert_eq!(seen("#[cfg(test)] mod tests { use std::fs; }"), None);
    assert_eq!(seen("use std::collections::BTreeMap;"), None);
}
