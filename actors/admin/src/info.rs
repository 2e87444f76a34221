//! INFO. Fields without a meaning here are left out, or are 0 if Redis clients expect them.

mod access;
mod counts;
mod data;
mod engine;
mod group;
mod memory;
mod replication;
mod search;
mod server;

use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::wait::Attendant;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::shard::census::{Census, CensusDetail, ShardFigures};
use std::fmt::{Display, Write as _};

/// The inputs of an INFO section.
pub(super) struct InfoSource<'a> {
    pub node: &'a Node,
    /// Empty for `/metrics`, and for sections that need no shard.
    pub census: &'a Census,
    pub now_ms: i64,
}

impl InfoSource<'_> {
    /// A sum over the shards.
    fn sum(&self, of: impl FnMut(&ShardFigures) -> u64) -> u64 {
        self.census.shards.iter().map(of).sum()
    }
}

/// The lines of a section.
#[derive(Default)]
pub(super) struct Lines(String);

impl Lines {
    /// A field.
    fn field(&mut self, name: &str, value: impl Display) {
        self.0.push_str(name);
        self.0.push(':');
        // Writing to a string cannot fail.
        let _ = write!(self.0, "{value}");
        self.0.push_str("\r\n");
    }

    /// Writes 0 for fields that do not apply here.
    fn zeros(&mut self, names: &[&str]) {
        names.iter().for_each(|name| self.0.extend([name, ":0\r\n"]));
    }

    /// Writes a size and its `_human` form.
    fn bytes(&mut self, name: &str, bytes: u64) {
        self.field(name, bytes);
        self.0.push_str(name);
        self.field("_human", human(bytes));
    }
}

/// A number of bytes as people read it.
fn human(bytes: u64) -> String {
    let units = [("P", 50), ("T", 40), ("G", 30), ("M", 20), ("K", 10)];
    match units.iter().find(|(_, shift)| bytes >= 1 << shift) {
        Some((unit, shift)) => format!("{:.2}{unit}", bytes as f64 / (1u64 << shift) as f64),
        None => format!("{bytes}B"),
    }
}

/// A section.
struct Section {
    name: &'static str,
    is_default: bool,
    /// What the section needs of the shards.
    census: Option<CensusDetail>,
    write: fn(&mut InfoSource<'_>, &mut Lines),
}

const fn section(name: &'static str, is_default: bool, write: fn(&mut InfoSource<'_>, &mut Lines)) -> Section {
    Section { name, is_default, census: None, write }
}

impl Section {
    const fn needs(self, detail: CensusDetail) -> Self {
        Self { census: Some(detail), ..self }
    }
}

/// All sections, in the order in which they are answered.
const SECTIONS: &[Section] = &[
    section("Server", true, server::server),
    section("Clients", true, server::clients).needs(CensusDetail::Sums),
    section("Memory", true, memory::memory).needs(CensusDetail::Sums),
    section("Persistence", true, data::persistence),
    section("Engine", true, engine::engine).needs(CensusDetail::Sums),
    section("Threads", true, server::threads),
    section("Stats", true, counts::stats).needs(CensusDetail::Sums),
    section("Replication", true, replication::replication),
    section("Group", true, group::group),
    section("CPU", true, server::cpu),
    section("Modules", true, server::modules),
    section("Search", true, search::search),
    section("Commandstats", false, counts::commandstats),
    section("Errorstats", true, counts::errorstats),
    section("Latencystats", false, counts::latencystats),
    section("Cluster", true, server::cluster),
    section("Keyspace", true, data::keyspace).needs(CensusDetail::Databases),
    section("Keysizes", true, data::keysizes).needs(CensusDetail::Sizes),
    section("Hotkeys", false, server::hot_keys),
    section("TLS", false, access::tls),
    section("Users", false, access::users),
    section("Actors", false, server::actors),
    section("Debug", false, counts::debug),
];

/// Whether the request asks for a section.
fn is_wanted(section: &Section, args: &Args<'_>) -> bool {
    let is_named = |word: &[u8]| {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        is(section.name)
            || (is("everything") && section.name != "Debug")
            || (is("all") && section.name != "Modules" && section.name != "Debug")
            || (is("default") && section.is_default)
    };
    if args.len() == 1 { section.is_default } else { args.from(1).any(is_named) }
}

async fn take_census(connection: &mut dyn Attendant, detail: CensusDetail) -> Option<()> {
    let store = connection.client().node.store().clone();
    let _exact = Box::pin(store.prepare_figures()).await;
    let census = Census::take(store.shards(), detail).await;
    connection.client().pending.census = Some(Box::new(census));
    Some(())
}

/// INFO \[section ...\].
pub fn info(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (node, begin) = (client.node.clone(), client.reply.len());
    let is_shown = |section: &Section| match section.name {
        "Group" => node.store().log().status().is_in_group,
        "Engine" => node.store().engine().is_some(),
        "Search" => {
            !node.store().indexes().index_set().members.is_empty() || (1..args.len()).any(|at| args.is(at, "SEARCH"))
        }
        _ => true,
    };
    let wanted = || SECTIONS.iter().filter(|section| is_wanted(section, args) && is_shown(section));
    let census = match (wanted().filter_map(|section| section.census).max(), client.pending.census.take()) {
        (None, _) => Census::default(),
        (Some(detail), _) if shards.held().covers(node.store().shards().all()) => {
            Census::of_held(shards, &node.store().shards().context.last_visits, detail)
        }
        (Some(_), Some(census)) => *census,
        (Some(detail), None) => {
            client.pending.wait_and_repeat(move |connection| Box::pin(take_census(connection, detail)));
            return Ok(());
        }
    };
    let mut source = InfoSource { node: &node, census: &census, now_ms: client.batch.now_ms };
    let mut lines = Lines(String::with_capacity(8192));
    for section in wanted() {
        if !lines.0.is_empty() {
            lines.0.push_str("\r\n");
        }
        let _ = write!(lines.0, "# {}\r\n", section.name);
        (section.write)(&mut source, &mut lines);
    }
    client.reply.verbatim("txt", lines.0.as_bytes());
    client.note_keyless(begin);
    Ok(())
}

/// The sections that `/metrics` reads. No shard is held, so fields that are sums over shards are 0.
pub fn info_without_shards(node: &Node) -> String {
    const WANTED: [&str; 11] = [
        "Server",
        "Clients",
        "Memory",
        "Persistence",
        "Stats",
        "Replication",
        "Group",
        "Engine",
        "CPU",
        "Cluster",
        "Search",
    ];
    let mut source = InfoSource { node, census: &Census::default(), now_ms: time::wall_ms() };
    let mut lines = Lines::default();
    for section in SECTIONS.iter().filter(|section| WANTED.contains(&section.name)) {
        (section.write)(&mut source, &mut lines);
    }
    lines.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_store::fixture::with_words;

    #[test]
    fn sizes_for_people() {
        let cases = [(0, "0B"), (1023, "1023B"), (1024, "1.00K"), (820_048, "800.83K"), (25_276_510_208, "23.54G")];
        for (bytes, text) in cases {
            assert_eq!(human(bytes), text);
        }
    }

    fn wanted(line: &str) -> Vec<&'static str> {
        with_words(line, |args| {
            SECTIONS.iter().filter(|section| is_wanted(section, args)).map(|section| section.name).collect()
        })
    }

    #[test]
    fn sections_by_name_and_by_group() {
        assert_eq!(wanted("INFO"), wanted("INFO default"));
        assert!(!wanted("INFO").contains(&"Commandstats") && wanted("INFO").contains(&"Keyspace"));
        assert_eq!(wanted("INFO everything").len(), SECTIONS.len() - 1);
        assert_eq!(wanted("INFO ALL").len(), SECTIONS.len() - 2);
        assert_eq!(wanted("INFO debug"), ["Debug"]);
        assert_eq!(wanted("INFO keyspace CLIENTS nosuch"), ["Clients", "Keyspace"]);
        assert!(wanted("INFO nosuch").is_empty());
    }
}
