//! One shard with all data in memory, and the server's handlers.

use std::sync::{Arc, LazyLock};

use simurgh_protocol::Reply;
use simurgh_protocol::command::{DataCommand, Origin};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_storage::{CommandRules, Context, Effects, HandlerSettings, KeyHasher, Layout, Random, Shard};

use crate::audit::Contents;
use crate::request::{self, Request};

/// The stories need no more databases than this, whatever a node has.
const DATABASES: usize = 16;

/// The layout of each plain keyspace.
pub static LAYOUT: LazyLock<Layout> = LazyLock::new(|| Layout::new(1, DATABASES, KeyHasher::new(1)));

/// A command with all that its result depends on.
#[derive(Debug, Clone)]
pub struct Call {
    /// The command.
    pub command: DataCommand,
    /// Its name and arguments.
    pub words: Request,
    /// The client's database.
    pub database: usize,
    /// The time at which it runs.
    pub now_ms: i64,
    /// Where it comes from, which decides whether it may wait.
    pub origin: Origin,
    /// The protocol of its reply.
    pub protocol: Protocol,
    /// Whether a read leaves the expired keys that it meets.
    pub keeps_expired: bool,
    /// The node's settings.
    pub settings: Arc<HandlerSettings>,
}

impl Call {
    /// A client's request. `None` unless it is a data command.
    pub fn of(words: Request, database: usize, now_ms: i64, settings: &Arc<HandlerSettings>) -> Option<Self> {
        Some(Self {
            command: request::data_command(&words)?,
            words,
            database,
            now_ms,
            origin: Origin::Client,
            protocol: Protocol::Resp2,
            keeps_expired: false,
            settings: settings.clone(),
        })
    }

    /// PFDEBUG changes only how a value is stored.
    pub fn concerns_watch(&self) -> bool {
        self.words[0] != b"PFDEBUG"
    }

    /// As in Redis, XGROUP SETID wakes no consumer.
    pub fn concerns_waiters(&self) -> bool {
        self.words[0] != b"XGROUP" || !self.words[1].eq_ignore_ascii_case(b"SETID")
    }

    /// A range of members is not defined while their scores differ, so its result depends on how a node stores the set.
    pub fn depends_on_encoding(&self, keyspace: &mut PlainKeyspace) -> bool {
        let is_by_member = |word: &Vec<u8>| word.windows(3).any(|part| part.eq_ignore_ascii_case(b"LEX"));
        let has_several_scores = |key: &&[u8]| {
            let words = [vec![b"ZRANGE".to_vec(), key.to_vec()], request::parse("0 -1 WITHSCORES")].concat();
            match Self::of(words, self.database, self.now_ms, &self.settings)
                .map(|call| keyspace.run(&Self { keeps_expired: true, ..call }))
            {
                Some(Outcome::Answered { reply: Value::Array(items), .. }) => {
                    items.chunks(2).any(|pair| pair[1] != items[1])
                }
                _ => false,
            }
        };
        self.words.iter().any(is_by_member) && request::keys_of(&self.words).iter().any(has_several_scores)
    }
}

/// How a command has ended.
#[derive(Debug)]
pub enum Outcome {
    /// It has a reply.
    Answered {
        /// That reply.
        reply: Value,
        /// Whether it has noted a change.
        has_changed: bool,
    },
    /// It has found nothing, and waits until this time at most.
    Waits(Option<i64>),
}

/// The plain keyspace.
pub struct PlainKeyspace(Vec<Shard>);

impl PlainKeyspace {
    /// The keyspace that these calls leave.
    pub fn after<'a>(calls: impl IntoIterator<Item = &'a Call>) -> Self {
        let mut keyspace = Self(Shard::all(&LAYOUT));
        calls.into_iter().for_each(|call| _ = keyspace.run(call));
        keyspace
    }

    /// Runs a command.
    pub fn run(&mut self, call: &Call) -> Outcome {
        self.run_with(call, &mut Effects::new(false))
    }

    /// The same, and leaves its records in `effects`.
    pub fn run_with(&mut self, call: &Call, effects: &mut Effects) -> Outcome {
        let mut reply = Reply::new(call.protocol);
        effects.keeps_expired = call.keeps_expired;
        effects.rules = CommandRules::new(call.keeps_expired, false);
        let mut cx = Context {
            reply: &mut reply,
            effects,
            database: call.database,
            now_ms: call.now_ms,
            settings: &call.settings,
            layout: &LAYOUT,
            random: &mut Random::new(1),
            first_hash: None,
            no_touch: false,
            origin: call.origin,
            discarded: &mut Vec::new(),
            copy: None,
            shards: &mut self.0,
        };
        request::with_args(&call.words, |args| simurgh_storage::execute(call.command, &mut cx, args, None));
        drop(cx);
        match &effects.block {
            Some(block) => Outcome::Waits(block.deadline_ms),
            None => Outcome::Answered { reply: whole_reply(reply.bytes()), has_changed: effects.changed() },
        }
    }

    /// Its only shard.
    pub fn shard(&mut self) -> &mut Shard {
        &mut self.0[0]
    }

    /// All its data.
    pub fn contents(&self) -> Contents {
        let mut contents = Contents::default();
        contents.add_shard(&self.0[0]);
        contents
    }
}

/// Decodes what a handler has written.
pub fn whole_reply(bytes: &[u8]) -> Value {
    match decode(bytes) {
        Ok(Some((reply, length))) if length == bytes.len() => reply,
        _ => panic!("a handler has written no single reply: {}", bytes.escape_ascii()),
    }
}
