//! `--bigkeys` and `--memkeys`: the largest key of each type, and the sums. Scripts read these lines, so they have
//! redis-cli's form.

use super::runner::Runner;
use super::scan::KeyWalk;
use super::{CliOrder, Words};
use crate::connection::Connection;
use crate::remote::text_of;
use anyhow::{Result, bail};
use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;
use std::collections::BTreeMap;

const HEADING: &str = "
# Looking through all keys for the largest of each type.
# To spare a busy server, add -i 0.1: the client then
# pauses for 0.1 seconds after each SCAN.
";

/// The types whose elements redis-cli counts, each with its command and unit.
const COUNTED: [(&str, &str, &str); 6] = [
    ("string", "STRLEN", "bytes"),
    ("list", "LLEN", "items"),
    ("set", "SCARD", "members"),
    ("zset", "ZCARD", "members"),
    ("hash", "HLEN", "fields"),
    ("stream", "XLEN", "entries"),
];

/// What makes a key large.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    Elements,
    Memory { samples: Option<u32> },
}

impl Measure {
    fn request(self, kind: &str, key: &[u8]) -> Option<Words> {
        let Self::Memory { samples } = self else {
            let &(_, command, _) = COUNTED.iter().find(|(name, ..)| *name == kind)?;
            return Some(vec![command.into(), key.into()]);
        };
        let mut words = vec!["MEMORY".into(), "USAGE".into(), key.into()];
        words.extend(samples.into_iter().flat_map(|count| ["SAMPLES".into(), count.to_string().into()]));
        Some(words)
    }

    fn unit(self, kind: &str) -> &'static str {
        match self {
            Self::Elements => COUNTED.iter().find(|(name, ..)| *name == kind).map_or("?", |(.., unit)| unit),
            Self::Memory { .. } => "bytes",
        }
    }
}

pub async fn find(order: &CliOrder, measure: Measure, runner: &mut Runner<'_>) -> Result<()> {
    let Runner { session, printer, .. } = runner;
    let mut walk = KeyWalk::begin(order, session).await?;
    let mut key_sizes = KeySizes::new(measure, walk.count_keys(session).await?);
    // A replica in a cluster answers for its keys only after this. Other servers may refuse it.
    session.connection().await?.ask(&["READONLY"]).await?;
    printer.screen.print_line(HEADING)?;
    while let Some(keys) = walk.next(session).await? {
        printer.screen.print(key_sizes.examine(&keys, session.connection().await?).await?)?;
    }
    printer.screen.print(key_sizes.summary())
}

#[derive(Default)]
struct TypeTally {
    keys: u64,
    total_size: u64,
    largest_size: u64,
    /// In quotes.
    largest_key: String,
}

struct KeySizes {
    measure: Measure,
    expected_keys: u64,
    keys: u64,
    name_bytes: u64,
    types: BTreeMap<String, TypeTally>,
}

impl KeySizes {
    fn new(measure: Measure, expected_keys: u64) -> Self {
        let mut types = BTreeMap::new();
        types.extend(COUNTED.map(|(name, ..)| (name.to_owned(), TypeTally::default())));
        Self { measure, expected_keys, keys: 0, name_bytes: 0, types }
    }

    /// Returns a line for each key that is the largest of its type so far.
    async fn examine(&mut self, keys: &[Vec<u8>], connection: &mut Connection) -> Result<String> {
        let requests = keys.iter().map(|key| Some(vec!["TYPE".into(), key.clone()])).collect();
        let kinds: Vec<String> = ask_all(connection, requests).await?.iter().map(text_of).collect();
        let requests = kinds.iter().zip(keys).map(|(kind, key)| self.measure.request(kind, key)).collect();
        let sizes = ask_all(connection, requests).await?;
        let percent = (100.0 * ratio(self.keys, self.expected_keys)).min(100.0);
        let mut lines = String::new();
        // A key may have been deleted since the SCAN.
        for ((kind, key), size) in kinds.iter().zip(keys).zip(sizes).filter(|((kind, _), _)| *kind != "none") {
            let size = if let Value::Integer(size) = size { size.unsigned_abs() } else { 0 };
            let unit = self.measure.unit(kind);
            if let Some(key) = self.count(kind, key, size) {
                lines += &format!("[{percent:05.2}%] Biggest {kind:<6} found so far {key} with {size} {unit}\n");
            }
        }
        Ok(lines)
    }

    /// Returns the key in quotes if it is the largest of its type so far.
    fn count(&mut self, kind: &str, key: &[u8], size: u64) -> Option<&str> {
        self.keys += 1;
        self.name_bytes += key.len() as u64;
        let tally = self.types.entry(kind.to_owned()).or_default();
        tally.keys += 1;
        tally.total_size = tally.total_size.saturating_add(size);
        if size <= tally.largest_size {
            return None;
        }
        tally.largest_size = size;
        tally.largest_key = String::from_utf8_lossy(&quote(key)).into_owned();
        Some(&tally.largest_key)
    }

    fn summary(&self) -> String {
        let mut largest = String::new();
        let mut sums = String::new();
        for (kind, TypeTally { keys, total_size, largest_size, largest_key }) in &self.types {
            let unit = self.measure.unit(kind);
            if *largest_size > 0 {
                largest += &format!("Biggest {kind:>6} found {largest_key} has {largest_size} {unit}\n");
            }
            let percent = 100.0 * ratio(*keys, self.keys);
            let mean = ratio(*total_size, *keys);
            sums += &format!("{keys} {kind}s with {total_size} {unit} ({percent:05.2}% of keys, avg size {mean:.2})\n");
        }
        let Self { keys, name_bytes, .. } = *self;
        let mean = ratio(name_bytes, keys);
        format!(
            "\n-------- summary -------\n\nSampled {keys} keys in the keyspace!\n\
             Total key length in bytes is {name_bytes} (avg len {mean:.2})\n\n{largest}\n{sums}"
        )
    }
}

fn ratio(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}

/// Sends the requests together. The reply to an absent request is null.
async fn ask_all(connection: &mut Connection, requests: Vec<Option<Words>>) -> Result<Vec<Value>> {
    let mut bytes = Vec::new();
    for words in requests.iter().flatten() {
        encode_command(&mut bytes, words.iter().map(Vec::as_slice));
    }
    connection.send_bytes(&bytes).await?;
    let mut replies = Vec::new();
    for request in &requests {
        let reply = if request.is_some() { connection.read().await? } else { Value::Null };
        // A key may have changed its type meanwhile. After any other error, the report could lack the largest key.
        if let Value::Error(text) = &reply
            && !text.starts_with(b"WRONGTYPE")
        {
            bail!("{} refused to measure a key: {}", connection.place(), String::from_utf8_lossy(text));
        }
        replies.push(reply);
    }
    Ok(replies)
}
