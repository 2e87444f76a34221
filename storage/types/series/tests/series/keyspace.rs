//! A keyspace in memory that holds only series, with replies as words.

use simurgh_extension::{ClientLimits, Editor, Extension, FamilyContext, Reader};
use simurgh_protocol::resp::Range;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_series::{Defaults, Series, SeriesContext, commands};
use std::any::Any;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Keyspace {
    pub values: BTreeMap<Vec<u8>, Box<dyn Extension>>,
    reply: Reply,
}

impl Keyspace {
    /// After these requests, which have semicolons between them.
    pub fn with(requests: &str) -> Self {
        let mut keyspace = Self::default();
        requests.split(';').for_each(|request| assert!(!keyspace.ask(request).contains("ERR"), "{request}"));
        keyspace
    }

    pub fn value(&self, key: &str) -> &dyn Extension {
        &*self.values[key.as_bytes()]
    }

    /// The reply without its structure.
    pub fn ask(&mut self, request: &str) -> String {
        let range = |word: &str| Range {
            start: (word.as_ptr().addr() - request.as_ptr().addr()) as u32,
            length: word.len() as u32,
        };
        let ranges = Vec::from_iter(request.split_whitespace().map(range));
        let handler = match request.split(' ').next().unwrap() {
            "TS.CREATE" => commands::create,
            "TS.ALTER" => commands::alter,
            "TS.ADD" => commands::add,
            "TS.MADD" => commands::madd,
            "TS.INCRBY" => commands::incrby,
            "TS.DEL" => commands::del,
            "TS.CREATERULE" => commands::createrule,
            "TS.RANGE" => commands::range,
            "TS.REVRANGE" => commands::revrange,
            other => panic!("no handler for {other}"),
        };
        self.reply.truncate(0);
        if let Err(error) = handler(self, &Args::new(request.as_bytes(), &ranges)) {
            return error.to_string();
        }
        let lines = str::from_utf8(self.reply.bytes()).unwrap().lines();
        Vec::from_iter(lines.filter(|line| !line.starts_with('*')).map(|line| &line[1..])).join(" ")
    }
}

impl SeriesContext for Keyspace {
    fn defaults(&self) -> Defaults {
        Defaults::default()
    }

    fn reach(&mut self, _partners: &[Box<[u8]>]) -> Result<(), CommandError> {
        Ok(())
    }

    fn may_link(&self, _one: &[u8], _other: &[u8]) -> bool {
        true
    }

    fn peek_untyped(&mut self, key: &[u8], read: &mut dyn FnMut(&Series)) {
        self.values.get(key).and_then(|value| (&**value as &dyn Any).downcast_ref()).into_iter().for_each(read);
    }

    fn exists(&mut self, key: &[u8]) -> bool {
        self.values.contains_key(key)
    }

    fn has_pages(&self) -> bool {
        false
    }

    fn load_pages(&mut self, _key: &[u8], _look: &dyn Fn(&Series)) -> Result<(), CommandError> {
        Ok(())
    }

    fn relabeled(&mut self, _key: &[u8]) {}
}

impl FamilyContext for Keyspace {
    fn reply(&mut self) -> &mut Reply {
        &mut self.reply
    }

    fn look_untyped(&mut self, key: &[u8], read: Reader<'_>) -> Result<(), CommandError> {
        read(self.values.get(key).map(|value| &**value), &mut self.reply)
    }

    fn edit_untyped(&mut self, key: &[u8], change: Editor<'_>) -> Result<(), CommandError> {
        change(self.values.get_mut(key).map(|value| &mut **value), &mut self.reply)
    }

    fn store(&mut self, key: &[u8], value: Box<dyn Extension>) {
        self.values.insert(key.to_vec(), value);
    }

    fn remove(&mut self, key: &[u8]) -> bool {
        self.values.remove(key).is_some()
    }

    fn discard(&mut self, _value: Box<dyn Extension>) {}

    fn changed(&mut self, _key: &[u8]) {}

    fn log_instead(&mut self, _words: &[&[u8]]) {}

    fn notify(&mut self, _event: &'static str, _key: &[u8]) {}

    fn notify_if_gone(&mut self, _key: &[u8]) {}

    fn random_seed(&mut self) -> u64 {
        panic!("a command on a series makes no random choice");
    }

    fn now_ms(&self) -> i64 {
        1000
    }

    fn author(&self) -> simurgh_extension::Author {
        simurgh_extension::Author::Simurgh
    }

    fn client_limits(&self) -> Option<ClientLimits> {
        Some(ClientLimits { bulk_max: 512 << 20, memory_max: 0 })
    }
}
