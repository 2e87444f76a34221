//! Compares COMMAND LIST, INFO and DOCS with the first of Redis 8.2, Valkey 9.1, Redis 8.8 and 8.10 that has the command.
//! Everything must match except prose and the order of sets and maps.
//!
//! Deliberate differences are listed with their reasons. An obsolete entry fails the test.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{start, start_program, text};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::collections::{BTreeMap, BTreeSet};

const REDIS: &str = "redis-8.2";
const VALKEY: &str = "valkey-9.1";
/// It is built from source, so only one test needs it.
const NEWER: &str = "redis-8.10";

/// Commands of our own. A container stands for its subcommands too.
const OWN: &[(&str, &str)] = &[
    ("client|await", "reading one's own writes on a replica"),
    ("client|token", "reading one's own writes on a replica"),
    ("client|durability", "what a connection wants to be promised"),
    ("cluster|inventory", "the tools judge a node's data, also outside any cluster"),
    ("cluster|recover", "a cluster of Redis has no majority of voters that it could lose"),
    ("cluster|overview", "the console and the tools read the whole cluster from one node"),
    ("compact", "gives back the space of a storage engine"),
    ("group", "operating a group"),
    ("hashseed", "an import sends elements in the order of a storage engine"),
    ("sentinel", "the oracles have it only as Sentinels"),
];

/// Commands of modules that only we have, or only the oracle.
const NOT_IN_BOTH: &[(&str, &str)] = &[
    ("ft._catalog", "the nodes of a cluster use it among themselves"),
    ("ft._dropdocs", "the same"),
    ("ft._part", "the same"),
    ("ft._setcatalog", "the same"),
    ("ts._part", "the same"),
    ("ft.aliaslist", "it is newer than the oracle"),
    ("ft.hybrid", "the same"),
    ("ts.nrange", "the same"),
    ("ts.nrevrange", "the same"),
    ("ts.querylabels", "the same"),
    ("ts.read", "the same"),
    ("ft.config", "it has subcommands since Redis 8"),
    ("ft.cursor", "the same"),
    ("ft.add", "it is of RediSearch 1, whose documents were no keys"),
    ("ft.safeadd", "the same"),
    ("ft.synadd", "the oracle only refuses it"),
    ("ft.debug", "it shows the inside of Redis's indexes"),
];

/// Commands that only Redis 8.10 has.
const NEWEST: &[&str] = &["blmovem", "delex", "digest", "hotkeys", "increx", "lmovem", "sdiffcard", "sunioncard"];

/// Fields of COMMAND INFO or DOCS that differ, with the reason. `name field`.
const DIFFERENCES: &[(&str, &str)] = &[
    ("bgsave docs arguments", "CANCEL, of Valkey, works too"),
    ("cluster|migration info arity", "STATUS works without an argument"),
    ("cluster|replicate info arity", "NO ONE, of Valkey, works too"),
    ("cluster|syncslots docs arguments", "nodes use it among themselves, in a protocol of our own"),
    ("cluster|syncslots docs doc_flags", "the same"),
    ("cluster|syncslots info flags", "the same"),
    ("delex docs arguments", "Redis 8.8 calls the digests integers, but they are hexadecimal"),
    ("psync docs complexity", "Redis gives none"),
    ("sync docs complexity", "Redis gives none"),
    ("msetex docs since", "Redis 8.4 had it before Valkey 9.1"),
    ("set docs arguments", "IFEQ and its kin, of Redis 8.10, work too"),
    ("set docs history", "they are of version 8.4"),
    ("shutdown docs arguments", "SAFE, of Valkey, works too"),
    ("xadd docs arguments", "IDMP and IDMPAUTO, of Redis 8.6, work too"),
    ("xread docs arguments", "MAXCOUNT and MAXSIZE, of Redis 8.10, work too"),
    ("xreadgroup docs arguments", "so do these, and CLAIM of Redis 8.4"),
];

/// Fields that are prose: that they are there is compared, and not what they say.
const PROSE: &[&str] = &["summary", "complexity", "notes"];

/// What COMMAND says of one command: a text for each field.
type Facts = BTreeMap<String, String>;

struct CommandCatalog {
    client: TestClient,
    names: BTreeSet<String>,
}

impl CommandCatalog {
    fn of(server: &Server) -> Self {
        let mut client = TestClient::connect_as(server.address, 3).expect("it speaks RESP3");
        let list = client.ask(&["COMMAND", "LIST"]).expect("a reply");
        // Redis writes the names of vector sets in capitals.
        let names = items(&list).iter().map(|name| text(name).to_lowercase()).collect();
        Self { client, names }
    }

    fn facts(&mut self, name: &str) -> Facts {
        let info = self.client.ask(&["COMMAND", "INFO", name]).expect("a reply");
        let docs = self.client.ask(&["COMMAND", "DOCS", name]).expect("a reply");
        let mut facts = info_facts(&items(&info)[0]);
        let RespValue::Map(named) = &docs else { panic!("COMMAND DOCS {name}: {docs:?}") };
        let [(own, RespValue::Map(fields))] = &named[..] else { panic!("COMMAND DOCS {name}: {docs:?}") };
        assert_eq!(text(own), name);
        facts.extend(fields.iter().map(|(field, value)| docs_fact(&text(field), value)));
        facts
    }
}

/// The items of an array or a set.
fn items(value: &RespValue) -> &[RespValue] {
    match value {
        RespValue::Array(items) | RespValue::Set(items) => items,
        other => panic!("neither array nor set: {other:?}"),
    }
}

fn in_order(mut texts: Vec<String>) -> String {
    texts.sort();
    texts.join(", ")
}

/// A value as text: sets and maps in order, prose as dots.
fn canonical(value: &RespValue) -> String {
    match value {
        RespValue::Set(items) => format!("~[{}]", in_order(items.iter().map(canonical).collect())),
        RespValue::Array(items) => format!("[{}]", items.iter().map(canonical).collect::<Vec<_>>().join(", ")),
        RespValue::Map(fields) => {
            let field = |(name, value): &(RespValue, RespValue)| {
                let name = text(name);
                let value = if PROSE.contains(&name.as_str()) { "...".into() } else { canonical(value) };
                format!("{name}: {value}")
            };
            format!("{{{}}}", in_order(fields.iter().map(field).collect()))
        }
        RespValue::Integer(number) => number.to_string(),
        other => text(other),
    }
}

fn info_facts(info: &RespValue) -> Facts {
    const FIELDS: [&str; 10] =
        ["name", "arity", "flags", "first key", "last key", "step", "categories", "tips", "key specs", "subcommands"];
    let values = items(info);
    assert_eq!(values.len(), FIELDS.len(), "{info:?}");
    let fact = |(field, value): (&&str, &RespValue)| {
        // What a container holds is in the list of names, and compared there.
        let text = match *field {
            "subcommands" if items(value).is_empty() => "none".into(),
            "subcommands" => "some".into(),
            _ => canonical(value),
        };
        (format!("info {field}"), text)
    };
    FIELDS.iter().zip(values).map(fact).collect()
}

fn docs_fact(field: &str, value: &RespValue) -> (String, String) {
    let text = match field {
        field if PROSE.contains(&field) => "...".into(),
        // A sentence about commands and words of their grammar, which are marked; the rest of it is prose.
        "replaced_by" => text(value).split('`').skip(1).step_by(2).collect::<Vec<_>>().join(", "),
        "history" => in_order(items(value).iter().map(|change| text(&items(change)[0])).collect()),
        "subcommands" => "some".into(),
        _ => canonical(value),
    };
    (format!("docs {field}"), text)
}

/// The container of a subcommand, or the name itself.
fn top(name: &str) -> &str {
    name.split('|').next().expect("a text has a first part")
}

/// What ours says otherwise of `name`, a line each, without what [`DIFFERENCES`] names; those go to `met`.
fn differences(name: &str, ours: &Facts, theirs: &Facts, met: &mut BTreeSet<String>) -> Vec<String> {
    let fields: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
    let mut lines = Vec::new();
    for field in fields {
        let (our, their) = (ours.get(field), theirs.get(field));
        if our == their {
            continue;
        }
        let what = format!("{name} {field}");
        if DIFFERENCES.iter().any(|(known, _)| *known == what) {
            met.insert(what);
        } else {
            let shown = |fact: Option<&String>| fact.map_or("(nothing)", String::as_str).to_owned();
            lines.push(format!("{what}:\n    ours:   {}\n    theirs: {}", shown(our), shown(their)));
        }
    }
    lines
}

/// Redis describes a module's command without its arity and arguments, so there is only the name to compare.
fn is_of_a_module(name: &str) -> bool {
    name.contains('.')
}

/// Redis gives these no ACL categories, and says that even the reads update their key.
fn is_of_vector_sets(name: &str) -> bool {
    name.starts_with('v')
}

#[test]
#[ignore = "needs the oracles"]
fn the_built_in_modules_have_the_commands_of_redis() {
    let names = |server: &Server, module| {
        let mut client = TestClient::connect(server.address).expect("it listens");
        let list = client.ask(&["COMMAND", "LIST", "FILTERBY", "MODULE", module]).expect("a reply");
        // Redis's nodes talk to each other by the commands `timeseries.*`.
        let names = items(&list).iter().map(|name| text(name).to_lowercase());
        names.filter(|name| !name.starts_with("timeseries.")).collect::<BTreeSet<_>>()
    };
    let (ours, mut of_modules) = (start(&[]), BTreeSet::new());
    let (bloom, stack) = (start_program("redis-bloom-2.8", &[]), start_program("redis-stack", &[]));
    let is_compared = |name: &String| !NOT_IN_BOTH.iter().any(|(listed, _)| *listed == top(name) || listed == name);
    for (module, oracle) in [("bf", &bloom), ("ReJSON", &stack), ("timeseries", &stack), ("search", &stack)] {
        let compared = |server| names(server, module).into_iter().filter(is_compared).collect::<Vec<_>>();
        assert_eq!(compared(&ours), compared(oracle));
        of_modules.extend(names(&ours, module));
    }
    let mut all = CommandCatalog::of(&ours).names;
    all.retain(|name| is_of_a_module(name) && name != "plugin.patch");
    assert_eq!(all, of_modules);
}

#[test]
#[ignore = "needs the oracles"]
fn vector_sets_have_the_commands_and_arities_of_redis() {
    let arities = |server: Server| {
        let mut table = CommandCatalog::of(&server);
        let list = table.client.ask(&["COMMAND", "LIST", "FILTERBY", "MODULE", "vectorset"]).expect("a reply");
        let mut arity = |name: &str| text(&items(&items(&table.client.ask(&["COMMAND", "INFO", name]).unwrap())[0])[1]);
        items(&list).iter().map(text).map(|name| (name.to_lowercase(), arity(&name))).collect::<BTreeMap<_, _>>()
    };
    let ours = arities(start(&[]));
    assert_eq!(ours, arities(start_program("redis-8.8", &[])));
    assert!(ours.keys().eq(CommandCatalog::of(&start(&[])).names.iter().filter(|name| is_of_vector_sets(name))));
}

#[test]
#[ignore = "needs the oracles"]
fn command_info_and_docs_match_redis_and_valkey() {
    compare_with(&[REDIS, VALKEY, "redis-8.8"]);
}

#[test]
#[ignore = "needs Redis 8.10"]
fn command_info_and_docs_match_redis_8_10() {
    compare_with(&[REDIS, VALKEY, "redis-8.8", NEWER]);
}

fn compare_with(contracts: &[&str]) {
    let servers: Vec<Server> = contracts.iter().map(|name| start_program(name, &[])).collect();
    let mut theirs: Vec<CommandCatalog> = servers.iter().map(CommandCatalog::of).collect();
    let server = start(&[]);
    let mut ours = CommandCatalog::of(&server);

    let (mut wrong, mut met, mut compared) = (Vec::new(), BTreeSet::new(), 0);
    for name in ours.names.clone() {
        if OWN.iter().any(|(own, _)| *own == name || *own == top(&name))
            || is_of_a_module(&name)
            || is_of_vector_sets(&name)
        {
            continue;
        }
        match theirs.iter_mut().find(|table| table.names.contains(&name)) {
            Some(table) => wrong.extend(differences(&name, &ours.facts(&name), &table.facts(&name), &mut met)),
            None if NEWEST.contains(&top(&name)) && !contracts.contains(&NEWER) => continue,
            None => wrong.push(format!("{name}: no server has it, and it is not in OWN")),
        }
        compared += 1;
    }
    for name in theirs[..2].iter().flat_map(|table| &table.names) {
        if !ours.names.contains(name) {
            wrong.push(format!("{name}: it is not built"));
        }
    }
    let stale = DIFFERENCES.iter().filter(|(known, _)| !met.contains(*known));
    wrong.extend(stale.map(|(known, _)| format!("{known}: no longer differs")));
    assert!(wrong.is_empty(), "{} of {compared} commands:\n{}", wrong.len(), wrong.join("\n"));
    assert!(compared > 300, "only {compared} commands were compared");
}

/// COMMAND, COMMAND COUNT and COMMAND LIST speak of the same commands.
#[test]
fn command_replies_without_names_cover_the_whole_table() {
    let server = start(&[]);
    let mut table = CommandCatalog::of(&server);
    let tops: BTreeSet<String> = table.names.iter().map(|name| top(name).to_owned()).collect();
    let count = table.client.ask(&["COMMAND", "COUNT"]).expect("a reply");
    assert_eq!(count, RespValue::Integer(i64::try_from(tops.len()).expect("few")));
    for words in [&["COMMAND"][..], &["COMMAND", "INFO"]] {
        let all = table.client.ask(words).expect("a reply");
        let told: BTreeSet<String> = items(&all).iter().map(|info| text(&items(info)[0])).collect();
        assert_eq!(told, tops, "{words:?}");
    }
    let docs = table.client.ask(&["COMMAND", "DOCS"]).expect("a reply");
    let RespValue::Map(docs) = docs else { panic!("{docs:?}") };
    assert_eq!(docs.iter().map(|(name, _)| text(name)).collect::<BTreeSet<_>>(), tops);
}
