//! A keyspace in memory that runs the commands as a server would, on one index or on several whose parts are merged.

use simurgh_json::Json;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{HashSlot, Reply, SlotSet};
use simurgh_search::{
    Budget, Catalog, Content, Cursor, HashFields, Index, Merge, Part, Request, Scope, SearchError, Settings, Statistics,
};
use std::collections::BTreeMap;

pub type Word = Vec<u8>;

#[derive(Clone, Debug)]
pub enum Value {
    /// Each field with its expiry.
    Hash(Vec<(Word, Word, Option<i64>)>),
    Json(Json),
}

/// How a query is spread.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Spread {
    Whole,
    /// Three parts, each for a third of the slots of the same index.
    Slots,
    /// The same, and the last third is asked twice and merged by key.
    Moving,
}

#[derive(Clone, Default)]
pub struct Node {
    pub keys: BTreeMap<Word, (Value, Option<i64>)>,
    pub catalog: Catalog,
    pub indexes: BTreeMap<Word, Index>,
    pub settings: Settings,
    pub now_ms: i64,
}

pub type Cursors = BTreeMap<u64, Cursor>;

pub fn slot_of(key: &[u8]) -> u16 {
    HashSlot::of_key(key).index() as u16
}

pub fn through_the_wire<T: serde::Serialize + serde::de::DeserializeOwned>(value: &T) -> T {
    let bytes = bincode::serde::encode_to_vec(value, bincode::config::standard()).unwrap();
    bincode::serde::decode_from_slice(&bytes, bincode::config::standard()).unwrap().0
}

fn number(word: &[u8]) -> i64 {
    str::from_utf8(word).unwrap().parse().unwrap()
}

impl Node {
    pub fn run(&mut self, words: &[Word], protocol: Protocol, spread: Spread, cursors: &mut Cursors) -> Reply {
        let mut reply = Reply::new(protocol);
        let name = String::from_utf8_lossy(&words[0]).to_uppercase();
        let changes_catalog = ["CREATE", "ALTER", "DROP", "ALIASA", "ALIASU", "ALIASD", "SYNUP", "DICTADD", "DICTDEL"];
        let result = match name.as_str() {
            "FT.CURSOR" => read_cursor(words, cursors, &mut reply),
            _ if changes_catalog.iter().any(|part| name.contains(part)) => self.change_catalog(words, &mut reply),
            _ if name.starts_with("FT.") => {
                self.query(words, spread, &mut Budget::new(&mut || true), cursors, &mut reply)
            }
            _ => {
                self.write(&name, words, &mut reply);
                Ok(())
            }
        };
        result.unwrap_or_else(|error| error.reply(&mut reply));
        reply
    }

    fn write(&mut self, name: &str, words: &[Word], reply: &mut Reply) {
        let key = &words[1];
        match name {
            "HSET" => reply.count(words[2..].chunks(2).filter(|pair| self.set_field(key, &pair[0], &pair[1])).count()),
            "JSON.SET" => {
                self.keys.insert(key.clone(), (Value::Json(Json::parse(&words[3]).unwrap()), None));
                reply.ok();
            }
            "DEL" => reply.count(self.keys.remove(key).iter().count()),
            "PEXPIREAT" => {
                reply.count(self.keys.get_mut(key).map(|entry| entry.1 = Some(number(&words[2]))).iter().count())
            }
            "HPEXPIREAT" => {
                if let Some((Value::Hash(fields), _)) = self.keys.get_mut(key) {
                    fields
                        .iter_mut()
                        .filter(|field| field.0 == words[5])
                        .for_each(|field| field.2 = Some(number(&words[2])));
                }
                reply.ok();
            }
            _ => panic!("no test needs {name}"),
        }
        self.feed(key);
    }

    fn set_field(&mut self, key: &[u8], name: &[u8], value: &[u8]) -> bool {
        let (Value::Hash(fields), _) = self.keys.entry(key.to_vec()).or_insert((Value::Hash(Vec::new()), None)) else {
            panic!("the key is no hash");
        };
        let field = (name.to_vec(), value.to_vec(), None);
        let position = fields.iter().position(|field| field.0 == name);
        match position {
            Some(position) => fields[position] = field,
            None => fields.push(field),
        }
        position.is_none()
    }

    pub fn feed(&mut self, key: &[u8]) {
        let mut indexes = std::mem::take(&mut self.indexes);
        for index in indexes.values_mut() {
            self.put(index, key);
            index.maintain(1);
        }
        self.indexes = indexes;
    }

    fn put(&self, index: &mut Index, key: &[u8]) {
        match self.content(key, Some(index.definition().hash_fields())) {
            Some(content) => index.put(key, slot_of(key), self.keys[key].1, &content),
            None => _ = index.remove(key),
        }
    }

    fn content(&self, key: &[u8], wanted: Option<&[Word]>) -> Option<Content> {
        Some(match &self.keys.get(key)?.0 {
            Value::Json(document) => Content::Json(document.clone()),
            Value::Hash(fields) => {
                let mut copy = HashFields::default();
                for (name, value, expiry) in
                    fields.iter().filter(|field| wanted.is_none_or(|names| names.contains(&field.0)))
                {
                    copy.push(name, value, *expiry);
                }
                Content::Hash(copy)
            }
        })
    }

    pub fn build(&self, name: &[u8]) -> Index {
        let mut index = Index::new(self.catalog.resolve(name).unwrap().clone(), &self.settings);
        self.keys
            .keys()
            .filter(|_| !index.definition().skips_initial_scan())
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|key| self.put(&mut index, key));
        index
    }

    fn change_catalog(&mut self, words: &[Word], reply: &mut Reply) -> Result<(), SearchError> {
        let change = self.catalog.apply(words)?;
        change.reply(reply);
        self.catalog = change.catalog;
        let Some(name) = change.index.as_ref().map(|definition| definition.name()) else { return Ok(()) };
        let old = self.indexes.remove(name);
        if let Some(definition) = self.catalog.resolve(name) {
            let kept = old.filter(|index| index.definition() == definition);
            self.indexes.insert(name.to_vec(), kept.unwrap_or_else(|| self.build(name)));
        } else if let Some(old) = old.filter(|_| change.deletes_documents) {
            for key in old.keys_after(None) {
                self.keys.remove(key);
                self.feed(key);
            }
        }
        Ok(())
    }

    pub fn query(
        &self,
        words: &[Word],
        spread: Spread,
        budget: &mut Budget<'_>,
        cursors: &mut Cursors,
        reply: &mut Reply,
    ) -> Result<(), SearchError> {
        let request = Request::parse(words, &self.catalog, &self.settings)?;
        let parts = if request.reads_index() { self.parts(&request, spread, budget)? } else { Vec::new() };
        let mut id = cursors.keys().max().copied().unwrap_or(0);
        cursors.extend(request.finish(parts, budget)?.write(reply, &mut || {
            id += 1;
            id
        }));
        Ok(())
    }

    pub fn parts(&self, request: &Request, spread: Spread, budget: &mut Budget<'_>) -> Result<Vec<Part>, SearchError> {
        let index = &self.indexes[request.definition().unwrap().name()];
        if spread == Spread::Whole || request.is_info() {
            return Ok(vec![self.part(request, index, &Scope::whole(self.now_ms), None, budget)?]);
        }
        let shares = [0, 1, 2].map(|share| SlotSet::share(share, 3));
        let mut scopes = shares
            .each_ref()
            .map(|slots| Scope { now_ms: self.now_ms, slots: Some(slots), merge: Merge::Disjoint })
            .to_vec();
        // FT.SPELLCHECK counts terms, which cannot be merged by key.
        if spread == Spread::Moving && request.lists_keys() {
            scopes[2].merge = Merge::ByKey;
            scopes.push(scopes[2]);
        }
        let counts = scopes.iter().map(|scope| Ok(through_the_wire(&request.counts(index, scope, budget)?)));
        let statistics = Statistics::of(counts.collect::<Result<_, SearchError>>()?, budget)?;
        scopes
            .iter()
            .map(|scope| Ok(through_the_wire(&self.part(request, index, scope, Some(&statistics), budget)?)))
            .collect()
    }

    pub fn part(
        &self,
        request: &Request,
        index: &Index,
        scope: &Scope<'_>,
        statistics: Option<&Statistics>,
        budget: &mut Budget<'_>,
    ) -> Result<Part, SearchError> {
        let mut hits = request.find(index, scope, statistics, budget)?;
        loop {
            let fields = hits.wanted_fields();
            let contents: Vec<_> = hits.wanted(7).into_iter().map(|key| self.content(key, fields.as_deref())).collect();
            if contents.is_empty() {
                return hits.into_part(budget);
            }
            hits.supply(&contents, budget)?;
        }
    }
}

fn read_cursor(words: &[Word], cursors: &mut Cursors, reply: &mut Reply) -> Result<(), SearchError> {
    let id = number(&words[3]) as u64;
    let mut cursor = cursors.remove(&id).ok_or_else(|| SearchError::Refused("Cursor not found".into()))?;
    if words[1].eq_ignore_ascii_case(b"DEL") {
        reply.ok();
    } else if cursor.write_next(id, words.get(5).map(|count| number(count) as usize), reply) {
        cursors.insert(id, cursor);
    }
    Ok(())
}
