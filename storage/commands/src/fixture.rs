//! A keyspace to run handlers against in unit tests: several shards, a clock that the test sets, replies and records as text.

use crate::context::{Context, HandlerSettings};
use simurgh_formats::rdb::value::LoadOptions;
use simurgh_keyspace::blocking::BlockRequest;
use simurgh_keyspace::discarded::Discarded;
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::fixture::{record_words, records};
use simurgh_keyspace::notify::Class;
use simurgh_keyspace::shard::{Layout, Shard};
use simurgh_protocol::command::Origin;
use simurgh_protocol::resp::{Protocol, Range};
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::access::AccessPolicy;
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::primitives::random::Random;

/// A command's function.
pub(crate) type Handler = fn(&mut Context<'_>, &Args<'_>) -> Result<(), CommandError>;

/// Shards, clock and settings of a test.
pub(crate) struct Fixture {
    pub layout: Layout,
    pub shards: Vec<Shard>,
    pub now_ms: i64,
    pub database: usize,
    pub protocol: Protocol,
    pub settings: HandlerSettings,
    pub random: Random,
    pub discarded: Vec<Discarded>,
    pub replaying: bool,
    /// The keyspace stands still.
    pub keeps_expired: bool,
    pub may_block: bool,
    /// How the last command wanted to wait.
    pub block: Option<BlockRequest>,
    /// The events of the command that ran last.
    pub events: Vec<simurgh_keyspace::notify::KeyspaceEvent>,
    /// Every record so far, in order, as its words.
    pub log: Vec<Vec<Vec<u8>>>,
}

impl Fixture {
    pub fn new() -> Self {
        Self::with_shards(4)
    }

    pub fn with_shards(shards: usize) -> Self {
        let layout = Layout::new(shards, 16, KeyHasher::new(42));
        Self {
            shards: Shard::all(&layout),
            layout,
            now_ms: 1_000_000,
            database: 0,
            protocol: Protocol::Resp2,
            settings: HandlerSettings {
                access: AccessPolicy::Lru,
                bulk_max: 512 << 20,
                memory_max: 0,
                expires_nested: true,
                is_in_container: false,
                lazy_flush: false,
                packing: simurgh_protocol::config::ConfigValues::default().config().packing,
                events: Class::NONE,
                filters: Default::default(),
                series: Default::default(),
                trust: simurgh_formats::rdb::dump::Trust::default(),
            },
            random: Random::new(7),
            discarded: Vec::new(),
            replaying: false,
            keeps_expired: false,
            may_block: true,
            block: None,
            events: Vec::new(),
            log: Vec::new(),
        }
    }

    /// The options for loading values.
    pub fn loading(&self) -> LoadOptions<'_> {
        LoadOptions {
            packing: &self.settings.packing,
            hasher: &self.layout.hasher,
            string_bytes_max: simurgh_values::codec::string::STRING_BYTES_MAX,
        }
    }

    /// Runs a handler and gives the reply and the records, CR LF shown as a blank: `("+OK ", ["SET k v"])`.
    pub fn run(&mut self, handler: Handler, words: &[&str]) -> (String, Vec<String>) {
        let (reply, log) = self.run_bytes(handler, &words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>());
        (String::from_utf8_lossy(&reply).replace("\r\n", " "), log)
    }

    /// As `run`, for a test that only looks at the reply.
    pub fn reply(&mut self, handler: Handler, words: &[&str]) -> String {
        self.run(handler, words).0
    }

    pub fn run_bytes(&mut self, handler: Handler, words: &[&[u8]]) -> (Vec<u8>, Vec<String>) {
        let mut ranges = Vec::new();
        let mut buffer = Vec::new();
        for word in words {
            ranges.push(Range { start: buffer.len() as u32, length: word.len() as u32 });
            buffer.extend_from_slice(word);
        }
        let args = Args::new(&buffer, &ranges);
        let (mut reply, mut effects) = (Reply::new(self.protocol), Effects::default());
        effects.recording = true;
        effects.keeps_expired = self.keeps_expired;
        effects.begin();
        let mut cx = Context {
            reply: &mut reply,
            effects: &mut effects,
            database: self.database,
            now_ms: self.now_ms,
            settings: &self.settings,
            layout: &self.layout,
            random: &mut self.random,
            first_hash: None,
            no_touch: false,
            origin: match (self.replaying, self.may_block) {
                (true, _) => Origin::Replay,
                (false, true) => Origin::Client,
                (false, false) => Origin::Transaction,
            },
            discarded: &mut self.discarded,
            copy: None,
            shards: &mut self.shards,
        };
        if let Err(error) = handler(&mut cx, &args) {
            reply.truncate(0);
            error.reply(&mut reply);
        }
        self.block = effects.block.take();
        effects.finish(self.database, None, args.from(0));
        self.log.extend(record_words(&effects));
        self.events = std::mem::take(&mut effects.events);
        (reply.bytes().to_vec(), records(&effects))
    }
}

impl Fixture {
    /// Gives `with` a context, whose reply and records are forgotten.
    pub fn with<R>(&mut self, with: impl FnOnce(&mut Context<'_>) -> R) -> R {
        let (mut reply, mut effects) = (Reply::new(self.protocol), Effects::default());
        with(&mut Context {
            reply: &mut reply,
            effects: &mut effects,
            database: self.database,
            now_ms: self.now_ms,
            settings: &self.settings,
            layout: &self.layout,
            random: &mut self.random,
            first_hash: None,
            no_touch: false,
            origin: match (self.replaying, self.may_block) {
                (true, _) => Origin::Replay,
                (false, true) => Origin::Client,
                (false, false) => Origin::Transaction,
            },
            discarded: &mut self.discarded,
            copy: None,
            shards: &mut self.shards,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::string;

    #[test]
    fn a_command_replies_and_is_recorded_once() {
        let mut fixture = Fixture::new();
        assert_eq!(fixture.run(string::setnx, &["SETNX", "k", "v"]), (":1 ".into(), vec!["SETNX k v".into()]));
        assert_eq!(fixture.run(string::setnx, &["SETNX", "k", "w"]), (":0 ".into(), vec![]));
        assert_eq!(fixture.run(string::get, &["GET", "k"]), ("$1 v ".into(), vec![]));
    }
}
