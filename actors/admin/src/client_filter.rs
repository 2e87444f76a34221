//! The filters of CLIENT LIST and CLIENT KILL, from Redis 8.2 and Valkey 9.1.
//!
//! A client must match every filter. If a filter other than ID is repeated, the last one applies.

use crate::client_list::ClientType;
use crate::options::choice;
use simurgh_kernel::net::Address;
use simurgh_node::registry::Clients;
use simurgh_node::registry::line::flags;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::acl::AclUsers;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Letters that Valkey knows as flags of a client.
const FLAGS: &[u8] = b"ABEIMNOPRSTUbcdeirtux";
/// Valkey knows one capability that a client may have.
const CAPABILITIES: &[u8] = b"r";

/// One condition that a client must meet.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Condition {
    Ids(Vec<u64>),
    AgeMin(i64),
    IdleMin(i64),
    Type(ClientType),
    Database(u32),
    Flags(Vec<u8>),
    /// The letters of capabilities announced with CLIENT CAPA.
    Capabilities(Vec<u8>),
    Text(ComparedText, Vec<u8>),
}

/// The text that is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ComparedText {
    Address,
    LocalAddress,
    Ip,
    User,
    Name,
    LibraryName,
    LibraryVersion,
}

impl ComparedText {
    fn named(word: &[u8]) -> Option<Self> {
        let texts = [
            ("ADDR", Self::Address),
            ("LADDR", Self::LocalAddress),
            ("IP", Self::Ip),
            ("USER", Self::User),
            ("NAME", Self::Name),
            ("LIB-NAME", Self::LibraryName),
            ("LIB-VER", Self::LibraryVersion),
        ];
        choice(word, &texts)
    }

    fn is(self, client: &ClientShared, wanted: &[u8]) -> bool {
        // An unset name does not match an empty filter value.
        let is_set_to = |text: &[u8]| !text.is_empty() && text == wanted;
        match self {
            Self::Address => client.address.remote.to_string().as_bytes() == wanted,
            Self::LocalAddress => client.address.local.to_string().as_bytes() == wanted,
            Self::Ip => match &client.address.remote {
                Address::Tcp(address) => address.ip().to_string().as_bytes() == wanted,
                Address::Unix(path) => path.as_bytes() == wanted,
            },
            Self::User => client.with_user_name(|name| name == wanted),
            Self::Name => is_set_to(&client.texts().name),
            Self::LibraryName => is_set_to(&client.texts().lib_name),
            Self::LibraryVersion => is_set_to(&client.texts().lib_ver),
        }
    }
}

impl Condition {
    fn applies_to(&self, client: &ClientShared, now_ms: i64) -> bool {
        match self {
            Self::Ids(ids) => ids.contains(&client.id),
            Self::AgeMin(seconds) => client.age_seconds(now_ms) >= *seconds,
            Self::IdleMin(seconds) => client.idle_seconds(now_ms) >= *seconds,
            Self::Type(wanted) => *wanted == ClientType::of(client),
            Self::Database(number) => client.database.load(Relaxed) == *number,
            Self::Flags(wanted) => {
                let has = flags(client);
                wanted.iter().all(|flag| has.as_bytes().contains(flag))
            }
            Self::Capabilities(wanted) => wanted.iter().all(|_| client.may_redirect.load(Relaxed)),
            Self::Text(text, wanted) => text.is(client, wanted),
        }
    }

    /// The only clients that can meet the condition, if an index tells.
    fn candidates(&self, clients: &Clients) -> Option<BTreeSet<u64>> {
        if let Self::Ids(ids) = self {
            return Some(ids.iter().copied().collect());
        }
        let Self::Text(ComparedText::Address | ComparedText::LocalAddress, text) = self else { return None };
        let address: std::net::SocketAddr = str::from_utf8(text).ok()?.parse().ok()?;
        // Clients of a Unix socket have port 0, and are not in the index.
        (address.port() != 0).then(|| clients.ids_at(address))
    }

    fn is_same_kind(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Text(own, _), Self::Text(other, _)) => own == other,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// The conditions of a filter, each possibly negated.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Filter {
    conditions: Vec<(bool, Condition)>,
    keeps_caller: bool,
    /// ID given again adds to the first; for Redis 8.2's CLIENT KILL it replaces it.
    collects_ids: bool,
}

impl Filter {
    /// The clients at this address, the caller too.
    pub(super) fn at_address(address: &[u8]) -> Self {
        let condition = Condition::Text(ComparedText::Address, address.to_vec());
        Self { conditions: vec![(false, condition)], ..Self::default() }
    }

    /// The options of CLIENT LIST.
    pub(super) fn of_list(args: &Args<'_>, databases: usize) -> Result<Self, CommandError> {
        Self { collects_ids: true, ..Self::default() }.parse(args, databases)
    }

    /// The options of CLIENT KILL, which spares the caller unless SKIPME says otherwise.
    pub(super) fn of_kill(args: &Args<'_>, databases: usize) -> Result<Self, CommandError> {
        Self { keeps_caller: true, ..Self::default() }.parse(args, databases)
    }

    /// Refuses a filter that names an unknown user.
    pub(super) fn among(self, users: &AclUsers) -> Result<Self, CommandError> {
        for (_, condition) in &self.conditions {
            if let Condition::Text(ComparedText::User, name) = condition
                && users.get(name).is_none()
            {
                return Err(CommandError::repeats("ERR No such user '", name, "'"));
            }
        }
        Ok(self)
    }

    /// Reads the options from the third word on.
    fn parse(mut self, args: &Args<'_>, databases: usize) -> Result<Self, CommandError> {
        let mut index = 2;
        while index < args.len() {
            index = self.option(args, index, databases)?;
        }
        Ok(self)
    }

    /// Parses the option at `index`, and returns the next index.
    fn option(&mut self, args: &Args<'_>, index: usize, databases: usize) -> Result<usize, CommandError> {
        let value = args.get(index + 1).ok_or(CommandError::Syntax)?;
        let word = args.at(index);
        let is_negated = word.get(..4).is_some_and(|start| start.eq_ignore_ascii_case(b"NOT-"));
        let name = if is_negated { &word[4..] } else { word };
        let is = |wanted: &str| name.eq_ignore_ascii_case(wanted.as_bytes());
        if is("ID") {
            let ids = ids(args, index + 1, is_negated)?;
            let next = index + 1 + ids.len();
            self.add(is_negated, Condition::Ids(ids));
            return Ok(next);
        }
        let condition = if is("TYPE") {
            Condition::Type(ClientType::parse(value)?)
        } else if is("DB") {
            Condition::Database(database(value, is_negated, databases)?)
        } else if is("CAPA") {
            Condition::Capabilities(letters(value, CAPABILITIES, "capa", is_negated)?)
        } else if is("FLAGS") {
            Condition::Flags(letters(value, FLAGS, "flags", is_negated)?)
        } else if let Some(text) = ComparedText::named(name) {
            Condition::Text(text, value.to_vec())
        } else if is_negated {
            // The options below have no opposite.
            return Err(CommandError::Syntax);
        } else if is("MAXAGE") {
            Condition::AgeMin(seconds(value, "maxage")?)
        } else if is("IDLE") {
            Condition::IdleMin(seconds(value, "idle")?)
        } else if is("SKIPME") {
            self.keeps_caller = choice(value, &[("YES", true), ("NO", false)]).ok_or(CommandError::Syntax)?;
            return Ok(index + 2);
        } else {
            return Err(CommandError::Syntax);
        };
        self.add(is_negated, condition);
        Ok(index + 2)
    }

    fn add(&mut self, is_negated: bool, mut condition: Condition) {
        if let Condition::Ids(ids) = &mut condition
            && (is_negated || self.collects_ids)
        {
            for (negated, other) in &self.conditions {
                if let (Condition::Ids(others), true) = (other, *negated == is_negated) {
                    ids.extend(others);
                }
            }
        }
        self.conditions.retain(|(negated, other)| *negated != is_negated || !other.is_same_kind(&condition));
        self.conditions.push((is_negated, condition));
    }

    /// The clients that are meant, in the order of connecting.
    pub(super) fn select(&self, clients: &Clients, caller: u64, now_ms: i64) -> Vec<Arc<ClientShared>> {
        let mut required = self.conditions.iter().filter(|(negated, _)| !negated);
        let mut selected = match required.find_map(|(_, condition)| condition.candidates(clients)) {
            Some(ids) => ids.into_iter().filter_map(|id| clients.get(id)).collect(),
            None => clients.all(),
        };
        selected.retain(|client| !client.close_asap.load(Relaxed) && self.applies_to(client, caller, now_ms));
        selected
    }

    /// Whether a client matches.
    fn applies_to(&self, client: &ClientShared, caller: u64, now_ms: i64) -> bool {
        !(self.keeps_caller && client.id == caller)
            && self.conditions.iter().all(|(negated, condition)| condition.applies_to(client, now_ms) != *negated)
    }
}

/// Parses one or more ids. An invalid id gets Redis's error for ID, and Valkey's for NOT-ID.
fn ids(args: &Args<'_>, from: usize, is_negated: bool) -> Result<Vec<u64>, CommandError> {
    let error = CommandError::Text("ERR client-id should be greater than 0");
    let no_number = if is_negated { CommandError::Syntax } else { error.clone() };
    let first = parse_i64(args.at(from)).ok_or(no_number)?;
    let others = args.from(from + 1).map_while(parse_i64);
    let all = std::iter::once(first).chain(others);
    all.map(|id| u64::try_from(id).ok().filter(|id| *id > 0).ok_or(error.clone())).collect()
}

fn seconds(value: &[u8], name: &'static str) -> Result<i64, CommandError> {
    let seconds = parse_i64(value).ok_or(CommandError::ArgumentNotAnInteger(name))?;
    if seconds > 0 { Ok(seconds) } else { Err(CommandError::Owned(format!("ERR {name} should be greater than 0"))) }
}

fn database(value: &[u8], is_negated: bool, databases: usize) -> Result<u32, CommandError> {
    let name = if is_negated { "NOT-DB" } else { "DB" };
    let number = parse_i64(value).ok_or(CommandError::ArgumentNotAnInteger(name))?;
    let known = u32::try_from(number).ok().filter(|number| (*number as usize) < databases);
    let last = databases.saturating_sub(1);
    known.ok_or_else(|| CommandError::Owned(format!("ERR {name} number should be between 0 and {last}")))
}

/// The value of the filter `name`, which may have only the `known` letters.
fn letters(value: &[u8], known: &[u8], name: &str, is_negated: bool) -> Result<Vec<u8>, CommandError> {
    if value.iter().all(|letter| known.contains(letter)) {
        return Ok(value.to_vec());
    }
    let filter = if is_negated { format!("NOT-{}", name.to_ascii_uppercase()) } else { "provided".to_owned() };
    Err(CommandError::repeats(&format!("ERR Unknown {name} found in the {filter} filter: "), value, ""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_kernel::net::PeerAddress;
    use simurgh_store::fixture::with_words;

    fn parse(request: &str) -> Result<Filter, String> {
        let filter = with_words(request, |args| Filter::of_kill(args, 16));
        filter.and_then(|filter| filter.among(&AclUsers::new(b""))).map_err(|error| error.to_string())
    }

    /// Client 7 from 127.0.0.1:50000, in database 2, named `me`, connected for ten seconds and idle for five.
    fn client() -> ClientShared {
        let address = |text: &str| Address::Tcp(text.parse().expect("an address"));
        let address = PeerAddress { remote: address("127.0.0.1:50000"), local: address("127.0.0.1:6379") };
        let client = ClientShared::new(7, address, 1, 1_000);
        client.last_interaction_ms.store(6_000, Relaxed);
        client.database.store(2, Relaxed);
        client.texts().name = b"me".to_vec();
        client
    }

    #[test]
    fn a_client_must_meet_every_filter() {
        for (options, expected) in [
            ("ID 7", true),
            ("id 6 7 DB 2", true),
            ("ID 6", false),
            ("ID 6 ID 7", true),
            ("ID 7 ID 6", false),
            ("NOT-ID 7", false),
            ("NOT-ID 7 NOT-ID 6", false),
            ("MAXAGE 10 IDLE 5", true),
            ("MAXAGE 11", false),
            ("IDLE 6", false),
            ("TYPE normal USER default", true),
            ("TYPE replica", false),
            ("NOT-TYPE normal", false),
            ("NOT-USER default", false),
            ("DB 1", false),
            ("NOT-DB 1", true),
            ("FLAGS N", true),
            ("FLAGS Nx", false),
            ("NOT-FLAGS Nx", true),
            ("IP 127.0.0.1 ADDR 127.0.0.1:50000 LADDR 127.0.0.1:6379", true),
            ("IP 127.0.0.2", false),
            ("NAME me NOT-NAME you", true),
            ("LIB-NAME x", false),
            ("NOT-LIB-NAME x NOT-LIB-VER 1", true),
        ] {
            let filter = parse(&format!("CLIENT LIST {options}")).expect(options);
            assert_eq!(filter.applies_to(&client(), 1, 11_000), expected, "{options}");
        }
        assert!(!parse("CLIENT KILL ID 7").expect("options").applies_to(&client(), 7, 11_000));
        assert!(parse("CLIENT KILL ID 7 SkipMe no").expect("options").applies_to(&client(), 7, 11_000));
    }

    /// The expected errors are from Redis 8.2.3, or from Valkey 9.1.2 for filters that Redis lacks.
    #[test]
    fn refusals() {
        for (options, expected) in [
            ("ID 0", "ERR client-id should be greater than 0"),
            ("ID 99999999999999999999", "ERR client-id should be greater than 0"),
            ("ID x", "ERR client-id should be greater than 0"),
            ("NOT-ID x", "ERR syntax error"),
            ("ID 7 TYPE", "ERR syntax error"),
            ("ID 7 FOO bar", "ERR syntax error"),
            ("TYPE foo", "ERR Unknown client type 'foo'"),
            ("USER nobody", "ERR No such user 'nobody'"),
            ("NOT-USER nobody", "ERR No such user 'nobody'"),
            ("MAXAGE x", "ERR maxage is not an integer or out of range"),
            ("MAXAGE 0", "ERR maxage should be greater than 0"),
            ("IDLE -1", "ERR idle should be greater than 0"),
            ("NOT-IDLE 1", "ERR syntax error"),
            ("SKIPME maybe", "ERR syntax error"),
            ("DB x", "ERR DB is not an integer or out of range"),
            ("NOT-DB x", "ERR NOT-DB is not an integer or out of range"),
            ("DB 16", "ERR DB number should be between 0 and 15"),
            ("FLAGS NQZ", "ERR Unknown flags found in the provided filter: NQZ"),
            ("NOT-FLAGS Q", "ERR Unknown flags found in the NOT-FLAGS filter: Q"),
        ] {
            assert_eq!(parse(&format!("CLIENT KILL {options}")), Err(expected.to_owned()), "{options}");
        }
    }
}
