//! Sends a value that is too large for one RESTORE to a server with a storage engine.
//!
//! Its elements go to a temporary key in the same slot, which is renamed at the end, so no client sees a part of the value. That key
//! expires if the import is interrupted. After any trouble the value is sent from its start, because RPUSH must not be repeated.
//!
//! The target keeps the elements of a hash, a set or a sorted set in pages, in the order of its secret hash. In any other order each
//! element would cost it a page. So they are sorted by that hash, if the user may ask for its seed.

use super::job::{JobOutcome, SendMode};
use super::link::{is_passing, printable};
use super::payload::ValueCodec;
use super::tally::shown;
use crate::pipeline::Pipeline;
use crate::redirect::SlotRedirect;
use crate::remote::Refusal;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::{random, time};
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::paged::PageSizes;
use simurgh_storage::rdb::paged::write_first_commands;
use simurgh_storage::rdb::read::{RawKey, build_value};
use simurgh_storage::{Collection, EntryRef, KeyHasher};

/// A command ends at about this size. A server takes it however small its cache is.
const COMMAND_BYTES: usize = 64 << 10;
const BATCH_BYTES: usize = 512 << 10;
/// A [strip](Elements::order) takes half of a checkpoint. A smaller one gains nothing, because one command changes as many pages.
const STRIP_BYTES_MIN: usize = 2 << 20;
const STRIP_BYTES_MAX: usize = 32 << 20;
/// The temporary key expires so many seconds after its last slice.
const TEMPORARY_SECONDS: &[u8] = b"3600";

/// The longest word that the slices of a value have, about. `None` for a type that only RESTORE can make.
pub fn longest_word(entry: EntryRef<'_>) -> Option<usize> {
    let Some(collection) = entry.collection() else { return Some(0) };
    let mut groups = Vec::new();
    write_first_commands(&mut groups, entry);
    let mut longest = groups.len();
    let mut note = |parts: &[&[u8]]| longest = parts.iter().map(|part| part.len()).fold(longest, usize::max);
    (!matches!(*collection, Collection::Extension(_))).then(|| collection.for_each(&mut note))?;
    Some(longest)
}

/// One of each command that the slices of a type need. `KEY` stands for a key.
pub fn trial_commands(type_name: &str) -> impl Iterator<Item = &'static str> {
    let own: &[&str] = match type_name {
        "string" => &["APPEND KEY 1"],
        "list" => &["RPUSH KEY 1"],
        "set" => &["SADD KEY 1"],
        "zset" => &["ZADD KEY 1 1"],
        "hash" => &["HSET KEY 1 1", "HPEXPIREAT KEY 1 FIELDS 1 1"],
        "stream" => &["XADD KEY 1 1 1", "XSETID KEY 1"],
        _ => &[],
    };
    let common = [
        "EXISTS KEY",
        "DEL KEY",
        "EXPIRE KEY 1",
        "PEXPIREAT KEY 1",
        "PERSIST KEY",
        "RENAME KEY KEY",
        "RENAMENX KEY KEY",
    ];
    own.iter().copied().chain(common.into_iter().filter(|_| !own.is_empty()))
}

pub struct SlicedKey {
    pub key: Vec<u8>,
    pub slot: HashSlot,
    temporary: Vec<u8>,
    expire_at_ms: Option<i64>,
    mode: SendMode,
    content: Content,
    /// RENAME was sent, and its reply is lost.
    may_be_renamed: bool,
}

impl SlicedKey {
    /// `None` for a type that only RESTORE can make.
    pub fn new(key: &RawKey<'_>, codec: &ValueCodec, mode: SendMode) -> Result<Option<Self>> {
        let (slot, unique) = (HashSlot::of_key(&key.key), random::entropy_u64());
        let mut names = (0_u64..).map(|number| [&key.key, format!(":import:{unique}:{number}").as_bytes()].concat());
        let temporary = names.find(|name| HashSlot::of_key(name) == slot).expect("some name has each slot");
        let value = build_value(key.kind, key.value, key.offset, &codec.loading());
        let entry =
            value.with_context(|| format!("cannot read the key {}", shown(&key.key)))?.into_entry(&temporary, None, 0);
        let content = content_of(entry.view());
        entry.free();
        let (key, expire_at_ms) = (key.key.to_vec(), key.expire_at_ms);
        Ok(content.map(|content| Self { key, slot, temporary, expire_at_ms, mode, content, may_be_renamed: false }))
    }

    /// An error that is no [`Refusal`] may pass, so that this is tried again. `whole_bytes_max` is a quarter of `maxmemory`.
    pub async fn send(&mut self, pipeline: &mut Pipeline, whole_bytes_max: usize) -> Result<JobOutcome> {
        pipeline.push(&[b"EXISTS", &self.key]);
        pipeline.push(&[b"DEL", &self.temporary]);
        match self.exchange(pipeline).await?[..] {
            [Value::Integer(1), Value::Integer(0)] if self.may_be_renamed => return Ok(JobOutcome::Imported),
            [Value::Integer(1), _] if self.mode == SendMode::Keep => return Ok(JobOutcome::Existed),
            _ => self.may_be_renamed = false,
        }
        let sorted;
        let commands = match &self.content {
            Content::Commands(commands) => commands,
            // Each try asks anew, because a new primary has another seed.
            Content::Elements(elements) => {
                let hasher = hasher_of(pipeline).await?;
                let strip_bytes = (whole_bytes_max / 4).clamp(STRIP_BYTES_MIN, STRIP_BYTES_MAX);
                sorted = elements.commands(&self.temporary, elements.order(hasher.as_ref(), strip_bytes));
                &sorted
            }
        };
        let (mut commands, mut exists) = (commands.iter().peekable(), Value::Integer(0));
        while commands.peek().is_some() {
            pipeline.push(&[b"EXISTS", &self.temporary]);
            while let Some(command) = commands.next_if(|_| pipeline.queued_bytes() < BATCH_BYTES + self.temporary.len())
            {
                pipeline.push_with(|out| out.extend_from_slice(command));
            }
            pipeline.push(&[b"EXPIRE", &self.temporary, TEMPORARY_SECONDS]);
            let mut replies = self.exchange(pipeline).await?;
            ensure!(replies.first() == Some(&exists), "the first slices of {} have vanished", shown(&self.key));
            exists = replies.pop().unwrap_or(exists);
        }
        // All fields of a hash may have expired meanwhile.
        if exists == Value::Integer(0) { Ok(JobOutcome::Imported) } else { self.rename(pipeline).await }
    }

    async fn rename(&mut self, pipeline: &mut Pipeline) -> Result<JobOutcome> {
        match self.expire_at_ms {
            Some(at_ms) => pipeline.push(&[b"PEXPIREAT", &self.temporary, at_ms.to_string().as_bytes()]),
            None => pipeline.push(&[b"PERSIST", &self.temporary]),
        }
        let rename: &[u8] = if self.mode == SendMode::Replace { b"RENAME" } else { b"RENAMENX" };
        pipeline.push(&[rename, &self.temporary, &self.key]);
        // A key that was not renamed must not stay for ever.
        pipeline.push(&[b"EXPIRE", &self.temporary, TEMPORARY_SECONDS]);
        self.may_be_renamed = true;
        let replies = replies_to(pipeline).await?;
        self.may_be_renamed = false;
        let has_expired = self.expire_at_ms.is_some_and(|at_ms| at_ms <= time::wall_ms() + super::payload::EXPIRING_MS);
        match &replies[..] {
            [Value::Integer(1), Value::Error(text), _] if has_expired && text.starts_with(b"ERR no such key") => {
                Ok(JobOutcome::Imported)
            }
            [Value::Integer(0), ..] => bail!("the slices of {} have vanished", shown(&self.key)),
            [Value::Integer(1), Value::Integer(0), _] => {
                pipeline.push(&[b"DEL", &self.temporary]);
                self.exchange(pipeline).await.map(|_| JobOutcome::Existed)
            }
            _ => self.check(pipeline, &replies).map(|()| JobOutcome::Imported),
        }
    }

    async fn exchange(&self, pipeline: &mut Pipeline) -> Result<Vec<Value>> {
        let replies = replies_to(pipeline).await?;
        self.check(pipeline, &replies).map(|()| replies)
    }

    fn check(&self, pipeline: &Pipeline, replies: &[Value]) -> Result<()> {
        let Some(Value::Error(text)) = replies.iter().find(|reply| matches!(reply, Value::Error(_))) else {
            return Ok(());
        };
        let (address, reply) = (pipeline.server.url.address.to_string(), printable(text));
        ensure!(!is_passing(text) && SlotRedirect::of(text, "").is_none(), "{address} answers {reply}");
        bail!(Refusal { address, command: format!("a slice of the key {}", shown(&self.key)), reply })
    }
}

async fn replies_to(pipeline: &mut Pipeline) -> Result<Vec<Value>> {
    pipeline.send().await?;
    let mut replies = Vec::new();
    while let Some(reply) = pipeline.next_reply().await? {
        replies.push(reply);
    }
    Ok(replies)
}

/// `None` if the target has no storage engine, or does not give this user its seed.
async fn hasher_of(pipeline: &mut Pipeline) -> Result<Option<KeyHasher>> {
    pipeline.push(&[b"HASHSEED"]);
    let [Value::Integer(seed)] = replies_to(pipeline).await?[..] else { return Ok(None) };
    Ok(Some(KeyHasher::new(seed.cast_unsigned())))
}

enum Content {
    /// The commands that make a value which has an order of its own.
    Commands(Vec<Vec<u8>>),
    Elements(Elements),
}

/// The elements of a hash, a set or a sorted set, in one buffer.
struct Elements {
    command: &'static [u8],
    bytes: Vec<u8>,
    /// For each element: where its name begins, and where its name, its value or score, and its expiry end.
    bounds: Vec<[usize; 4]>,
}

impl Elements {
    fn new(command: &'static [u8], collection: &Collection) -> Self {
        let (mut bytes, mut bounds) = (Vec::new(), Vec::new());
        collection.for_each(&mut |words| {
            let mut ends = [bytes.len(); 4];
            for (index, end) in ends[1..].iter_mut().enumerate() {
                bytes.extend_from_slice(words.get(index).copied().unwrap_or_default());
                *end = bytes.len();
            }
            bounds.push(ends);
        });
        Self { command, bytes, bounds }
    }

    fn words(&self, index: usize) -> [&[u8]; 3] {
        std::array::from_fn(|word| &self.bytes[self.bounds[index][word]..self.bounds[index][word + 1]])
    }

    /// The indexes of the elements in the order in which the target should get them.
    ///
    /// A sorted set has pages by score too, so no order fills all pages in turn. Its members go in *strips* of neighbouring scores,
    /// each in the order of the hash. A strip writes each page by name once. That helps until there are more such pages than a strip
    /// has members, so the rest stay in the order of their scores.
    fn order(&self, hasher: Option<&KeyHasher>, strip_bytes: usize) -> Vec<usize> {
        /// What a member takes in a page beside its bytes.
        const MEMBER_BYTES: usize = 12;
        let mut order = Vec::from_iter(0..self.bounds.len());
        let Some(hasher) = hasher else { return order };
        let (strip_members, strips) = if self.command == b"ZADD" {
            let member_bytes = self.bytes.len() / order.len().max(1) + MEMBER_BYTES;
            (strip_bytes.div_ceil(member_bytes), PageSizes::USUAL.leaf_bytes / 2 / member_bytes)
        } else {
            (usize::MAX, 1)
        };
        for strip in order.chunks_mut(strip_members).take(strips) {
            strip.sort_by_cached_key(|index| hasher.hash(self.words(*index)[0]));
        }
        order
    }

    fn commands(&self, key: &[u8], order: Vec<usize>) -> Vec<Vec<u8>> {
        let mut slices = Slices::new(key);
        let mut expiring = Vec::new();
        for (count, &index) in (1..).zip(&order) {
            let [name, value, expiry] = self.words(index);
            match self.command {
                b"SADD" => slices.add(self.command, &[name]),
                b"ZADD" => slices.add(self.command, &[value, name]),
                _ => slices.add(self.command, &[name, value]),
            }
            expiring.extend((!expiry.is_empty()).then_some((name, expiry)));
            if count == order.len() {
                slices.flush(self.command);
            }
            // Expiries follow their fields at once, while the target still has those pages to write.
            if slices.words.is_empty() {
                expiring.drain(..).for_each(|(name, at)| slices.write(b"HPEXPIREAT", &[at, b"FIELDS", b"1", name]));
            }
        }
        slices.commands
    }
}

/// What makes a value under the entry's key.
fn content_of(entry: EntryRef<'_>) -> Option<Content> {
    let mut slices = Slices::new(entry.key());
    let Some(collection) = entry.collection() else {
        entry.string().ok()?.with_text(|text| text.chunks(COMMAND_BYTES).for_each(|it| slices.write(b"APPEND", &[it])));
        return Some(Content::Commands(slices.commands));
    };
    match &*collection {
        Collection::Set(_) => return Some(Content::Elements(Elements::new(b"SADD", &collection))),
        Collection::SortedSet(_) => return Some(Content::Elements(Elements::new(b"ZADD", &collection))),
        Collection::Hash(_) => return Some(Content::Elements(Elements::new(b"HSET", &collection))),
        Collection::List(list) => {
            list.for_each(&mut |words| slices.add(b"RPUSH", words));
            slices.flush(b"RPUSH");
        }
        Collection::Stream(stream) => {
            let mut groups = Vec::new();
            let counters = write_first_commands(&mut groups, entry);
            slices.commands.push(groups);
            stream.for_each(&mut |words| slices.write(b"XADD", words));
            slices.commands.push(counters);
        }
        Collection::Extension(_) => return None,
    }
    Some(Content::Commands(slices.commands))
}

struct Slices<'a> {
    key: &'a [u8],
    commands: Vec<Vec<u8>>,
    /// The elements that wait for their command, and their bytes.
    words: Vec<Vec<u8>>,
    bytes: usize,
}

impl<'a> Slices<'a> {
    fn new(key: &'a [u8]) -> Self {
        Self { key, commands: Vec::new(), words: Vec::new(), bytes: 0 }
    }

    fn write(&mut self, name: &[u8], words: &[&[u8]]) {
        let mut command = Vec::new();
        encode_command(&mut command, [&[name, self.key], words].concat().into_iter());
        self.commands.push(command);
    }

    /// Adds the words of an element to the next command, and writes that once it is full.
    fn add(&mut self, name: &[u8], words: &[&[u8]]) {
        self.bytes += words.iter().map(|word| word.len() + size_of::<usize>()).sum::<usize>();
        self.words.extend(words.iter().map(|word| word.to_vec()));
        if self.bytes >= COMMAND_BYTES {
            self.flush(name);
        }
    }

    fn flush(&mut self, name: &[u8]) {
        let words = std::mem::take(&mut self.words);
        self.bytes = 0;
        if !words.is_empty() {
            self.write(name, &Vec::from_iter(words.iter().map(Vec::as_slice)));
        }
    }
}
