//! A keyspace in memory, and the rows that a server would have for the commands.

use simurgh_extension::{Author, ClientLimits, Editor, Extension, FamilyContext, Reader};
use simurgh_json::commands;
use simurgh_protocol::resp::{Protocol, Range};
use simurgh_protocol::{Args, CommandError, Reply};
use std::collections::BTreeMap;

type Handler = fn(&mut dyn FamilyContext, &Args<'_>) -> Result<(), CommandError>;

/// Each command, the least number of its words, and its handler.
const COMMANDS: &[(&str, usize, Handler)] = &[
    ("json.get", 2, commands::get),
    ("json.set", 4, commands::set),
    ("json.numincrby", 4, commands::numincrby),
    ("json.arrappend", 4, commands::arrappend),
    ("json.arrindex", 4, commands::arrindex),
    ("json.arrinsert", 5, commands::arrinsert),
    ("json.arrlen", 2, commands::arrlen),
    ("json.arrpop", 2, commands::arrpop),
    ("json.arrtrim", 5, commands::arrtrim),
    ("json.clear", 2, commands::clear),
    ("json.debug", 2, commands::debug),
    ("json.del", 2, commands::del),
    ("json.forget", 2, commands::del),
    ("json.merge", 4, commands::merge),
    ("json.mget", 3, commands::mget),
    ("json.mset", 4, commands::mset),
    ("json.nummultby", 4, commands::nummultby),
    ("json.numpowby", 4, commands::numpowby),
    ("json.objkeys", 2, commands::objkeys),
    ("json.objlen", 2, commands::objlen),
    ("json.resp", 2, commands::resp),
    ("json.strappend", 3, commands::strappend),
    ("json.strlen", 2, commands::strlen),
    ("json.toggle", 3, commands::toggle),
    ("json.type", 2, commands::type_of),
];

pub struct Keyspace {
    /// `None` stands for a value of a built-in type.
    pub values: BTreeMap<Vec<u8>, Option<Box<dyn Extension>>>,
    pub limits: Option<ClientLimits>,
    pub reply: Reply,
    author: Author,
    /// The events of the last request, with their keys.
    pub events: Vec<(&'static str, Vec<u8>)>,
    /// Whether the last request would be recorded.
    pub has_changed: bool,
    /// What would be recorded in place of the last request.
    pub logged: Option<Vec<u8>>,
    /// How many values were left to the background.
    pub discarded: usize,
}

impl Keyspace {
    pub fn new(protocol: Protocol) -> Self {
        Self {
            values: BTreeMap::new(),
            limits: Some(ClientLimits { bulk_max: 512 << 20, memory_max: 0 }),
            reply: Reply::new(protocol),
            author: Author::Simurgh,
            events: Vec::new(),
            has_changed: false,
            logged: None,
            discarded: 0,
        }
    }

    /// Returns the reply in RESP.
    pub fn run(&mut self, words: &[impl AsRef<[u8]>]) -> &[u8] {
        let (mut buffer, mut ranges) = (Vec::new(), Vec::new());
        for word in words {
            ranges.push(Range { start: buffer.len() as u32, length: word.as_ref().len() as u32 });
            buffer.extend_from_slice(word.as_ref());
        }
        self.reply.truncate(0);
        self.execute(&Args::new(&buffer, &ranges));
        self.reply.bytes()
    }

    pub fn execute(&mut self, args: &Args<'_>) {
        let start = self.reply.len();
        self.author = Author::of_record(args.at(0));
        self.events.clear();
        self.has_changed = false;
        self.logged = None;
        if let Err(error) = self.dispatch(args) {
            assert!(!self.has_changed && self.events.is_empty(), "a refused request has effects");
            self.reply.truncate(start);
            error.reply(&mut self.reply);
        }
        assert_eq!(self.has_changed, !self.events.is_empty(), "a change and its event go together");
    }

    fn dispatch(&mut self, args: &Args<'_>) -> Result<(), CommandError> {
        let (name, least, handler) = COMMANDS.iter().find(|(name, ..)| args.is(0, name)).ok_or(CommandError::Syntax)?;
        if args.len() < *least { Err(CommandError::WrongArity(name)) } else { handler(self, args) }
    }
}

impl FamilyContext for Keyspace {
    fn reply(&mut self) -> &mut Reply {
        &mut self.reply
    }

    fn look_untyped(&mut self, key: &[u8], read: Reader<'_>) -> Result<(), CommandError> {
        self.edit_untyped(key, &mut |value, reply| read(value.as_deref(), reply))
    }

    fn edit_untyped(&mut self, key: &[u8], change: Editor<'_>) -> Result<(), CommandError> {
        match self.values.get_mut(key) {
            None => change(None, &mut self.reply),
            Some(None) => Err(CommandError::WrongType),
            Some(Some(value)) => change(Some(value.as_mut()), &mut self.reply),
        }
    }

    fn store(&mut self, key: &[u8], value: Box<dyn Extension>) {
        self.values.insert(key.to_vec(), Some(value));
        self.has_changed = true;
    }

    fn remove(&mut self, key: &[u8]) -> bool {
        let existed = self.values.remove(key).is_some();
        self.has_changed |= existed;
        existed
    }

    fn discard(&mut self, value: Box<dyn Extension>) {
        self.discarded += usize::from(value.free_effort() > 64);
    }

    fn changed(&mut self, _key: &[u8]) {
        self.has_changed = true;
    }

    fn notify(&mut self, event: &'static str, key: &[u8]) {
        self.events.push((event, key.to_vec()));
    }

    fn author(&self) -> Author {
        self.author
    }

    fn client_limits(&self) -> Option<ClientLimits> {
        self.limits
    }

    fn log_instead(&mut self, words: &[&[u8]]) {
        self.logged = Some(words.join(&b' '));
    }

    fn notify_if_gone(&mut self, _key: &[u8]) {
        panic!("a JSON command sends only its own events");
    }

    fn random_seed(&mut self) -> u64 {
        panic!("a JSON command makes no random choice");
    }

    fn now_ms(&self) -> i64 {
        panic!("a JSON command does not depend on the time");
    }
}
