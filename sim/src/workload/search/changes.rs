//! Draws changes of a shelf, both as commands and as their result.
//!
//! Nobody knows whether a document with an expiry is still there. So it is only replaced or removed.

use super::layout::{COLOURS, ShelfKeys, WEIGHTS, WORDS, vector_of};
use crate::judge::search::{Content, Document, Expiry, Format, Shelf};
use crate::random::SeededRandom;
use crate::request::{self, Request};

/// The longest time to live.
const LIFE_MS_MAX: u64 = 60;
/// The steps between two weights. It scatters them, and none comes twice.
const WEIGHT_STRIDE: u64 = 37_337;

/// A transaction that is being drawn.
pub struct Draft<'a> {
    pub keys: ShelfKeys,
    /// The state after the commands so far.
    pub shelf: Shelf,
    pub commands: Vec<Request>,
    /// Whether keys and fields may get an expiry.
    pub may_expire: bool,
    /// The primary's clock.
    pub now_ms: i64,
    /// How many weights were handed out.
    pub weights: &'a mut u64,
    pub random: &'a mut SeededRandom,
}

/// The next weight.
pub fn new_weight(weights: &mut u64) -> u64 {
    *weights += 1;
    *weights * WEIGHT_STRIDE % WEIGHTS
}

impl Draft<'_> {
    /// Adds one change, which may take several commands.
    pub fn change(&mut self) {
        let any = self.random.pick(&self.keys.places()).clone();
        let Some((key, other)) = self.immortal().zip(self.immortal()) else { return self.put(&any) };
        match self.random.below(20) {
            0..4 => self.swap_colours(&key, &other),
            4 => self.set_colour(&key, None),
            5 | 6 => self.reweigh(&key),
            7 | 8 => self.raise_note(&key),
            9 => self.remove(&any),
            10 | 11 if key != any => self.rename(&key, &any),
            12 if key != any => self.copy(&key, &any),
            13 | 14 if self.may_expire => self.expire(&key),
            _ => self.put(&any),
        }
    }

    fn immortal(&mut self) -> Option<String> {
        let keys: Vec<&String> = self.shelf.iter().filter(|(_, it)| it.expiry.is_none()).map(|(key, _)| key).collect();
        keys.get(self.random.index(keys.len())).map(|key| (*key).clone())
    }

    fn send(&mut self, line: &str) {
        self.commands.push(request::parse(line));
    }

    fn document(&mut self, key: &str) -> &mut Document {
        self.shelf.get_mut(key).expect("the key was drawn from the shelf")
    }

    fn put(&mut self, key: &str) {
        let content = Content {
            colour: Some((*self.random.pick(&COLOURS)).to_owned()),
            text: [*self.random.pick(&WORDS), *self.random.pick(&WORDS)].join(" "),
            weight: new_weight(self.weights),
            note: self.random.below(100),
        };
        let format = *self.random.pick(&[Format::Hash, Format::Hash, Format::Json]);
        if !self.shelf.get(key).is_some_and(|old| old.format == format && old.expiry.is_none()) {
            self.send(&format!("DEL {key}"));
        }
        self.commands.push(match format {
            Format::Hash => whole_hash(key, self.keys.number, &content),
            Format::Json => whole_json(key, self.keys.number, &content),
        });
        self.shelf.insert(key.to_owned(), Document { format, content, expiry: None });
    }

    /// Half of this would show one colour twice.
    fn swap_colours(&mut self, key: &str, other: &str) {
        let (own, theirs) = (self.shelf[key].content.colour.clone(), self.shelf[other].content.colour.clone());
        self.set_colour(key, theirs);
        self.set_colour(other, own);
    }

    fn set_colour(&mut self, key: &str, colour: Option<String>) {
        let line = match (self.shelf[key].format, &colour) {
            (Format::Hash, Some(colour)) => format!("HSET {key} colour {colour}"),
            (Format::Hash, None) => format!("HDEL {key} colour"),
            (Format::Json, Some(colour)) => format!("JSON.SET {key} $.colour \"{colour}\""),
            (Format::Json, None) => format!("JSON.DEL {key} $.colour"),
        };
        self.send(&line);
        self.document(key).content.colour = colour;
    }

    fn reweigh(&mut self, key: &str) {
        let weight = new_weight(self.weights);
        self.commands.push(match self.shelf[key].format {
            Format::Hash => [request::parse(&format!("HSET {key}")), weight_fields(weight)].concat(),
            Format::Json => request::parse(&format!("JSON.MERGE {key} $ {{{}}}", weight_members(weight))),
        });
        self.document(key).content.weight = weight;
    }

    /// No indexed field changes, but the content of an answer does.
    fn raise_note(&mut self, key: &str) {
        match self.shelf[key].format {
            Format::Hash => self.send(&format!("HINCRBY {key} note 1")),
            Format::Json => self.send(&format!("JSON.NUMINCRBY {key} $.note 1")),
        }
        self.document(key).content.note += 1;
    }

    fn remove(&mut self, key: &str) {
        let form = *self.random.pick(&["DEL #", "UNLINK #", "SET # text", "PEXPIREAT # 1"]);
        self.send(&form.replace('#', key));
        self.shelf.remove(key);
    }

    fn rename(&mut self, key: &str, target: &str) {
        self.send(&format!("RENAME {key} {target}"));
        let moved = self.shelf.remove(key);
        self.shelf.extend(moved.map(|document| (target.to_owned(), document)));
    }

    fn copy(&mut self, key: &str, target: &str) {
        self.send(&format!("COPY {key} {target} REPLACE"));
        self.shelf.insert(target.to_owned(), self.shelf[key].clone());
        self.reweigh(key);
    }

    fn expire(&mut self, key: &str) {
        let at_ms = self.now_ms + self.random.between(1, LIFE_MS_MAX).cast_signed();
        let has_fields = self.shelf[key].format == Format::Hash;
        let (line, expiry) = if has_fields && self.random.chance(2) {
            (format!("HPEXPIREAT {key} {at_ms} FIELDS 1 colour"), Expiry::Colour(at_ms))
        } else {
            (format!("PEXPIREAT {key} {at_ms}"), Expiry::Key(at_ms))
        };
        self.send(&line);
        self.document(key).expiry = Some(expiry);
    }
}

fn weight_fields(weight: u64) -> Request {
    let (number, vector) = (weight.to_string().into_bytes(), vector_of(weight));
    vec![b"weight".to_vec(), number, b"vector".to_vec(), vector.clone(), b"twin".to_vec(), vector]
}

fn weight_members(weight: u64) -> String {
    format!(r#""weight":{weight},"vector":[{weight},1],"twin":[{weight},1]"#)
}

fn whole_hash(key: &str, shelf: usize, Content { colour, text, weight, note }: &Content) -> Request {
    let colour = colour.as_deref().unwrap_or_default();
    let mut words = request::parse(&format!("HSET {key} shelf s{shelf} colour {colour} note {note} text"));
    words.push(text.clone().into_bytes());
    [words, weight_fields(*weight)].concat()
}

fn whole_json(key: &str, shelf: usize, Content { colour, text, weight, note }: &Content) -> Request {
    let (colour, weight) = (colour.as_deref().unwrap_or_default(), weight_members(*weight));
    let document = format!(r#"{{"shelf":"s{shelf}","colour":"{colour}","note":{note},"text":"{text}",{weight}}}"#);
    [request::parse(&format!("JSON.SET {key} $")), vec![document.into_bytes()]].concat()
}
