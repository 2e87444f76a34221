//! Sends generated command streams to two servers and compares their replies to the byte, over RESP2 and RESP3.
//!
//! ```text
//! differential [--ours SERVER] [--oracle SERVER] [--commands N] [--seed N]
//!              [--dialect redis-8.2|redis-8.2-on-8.8|redis-8.8|redis-8.10|valkey-9.1|redis-bloom-2.8|redis-stack|search]
//! ```
//!
//! The default seed is fixed, so every machine runs the same streams; `tests/run --campaign` passes a fresh one. A
//! difference prints its seed and a minimised stream, and `--seed` repeats it.

mod alike;
mod among;

use alike::{alike, members};
use anyhow::{Context, Result, bail};
use simurgh_tests::client::{TestClient, WireReply};
use simurgh_tests::grammar::{CLIENTS, Dialect, GeneratedOperation, RequestWords, stream};
use simurgh_tests::minimise::minimise;
use simurgh_tests::outcome::report;
use simurgh_tests::random::SEED;
use simurgh_tests::resp::{RespValue, write_request};
use simurgh_tests::server::{Program, Server};
use simurgh_tests::text::{quote, show};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::ExitCode;

/// Operations of a stream, which begins with empty databases and new connections.
const STREAM_LENGTH: usize = 500;

/// How many shorter streams are tried after a difference.
const TRIES: usize = 600;

/// Differences after which a run ends.
const DIFFERENCES_MAX: usize = 10;

struct DifferentialOptions {
    ours: Program,
    oracle: Program,
    dialect: Dialect,
    commands: usize,
    seed: u64,
}

fn main() -> ExitCode {
    report(options().and_then(|options| run(&options)))
}

fn options() -> Result<DifferentialOptions> {
    let mut arguments = std::env::args().skip(1);
    let (mut ours, mut oracle, mut dialect) = ("ours".to_owned(), None, "redis-8.2".to_owned());
    let (mut commands, mut seed): (_, Option<u64>) = (20_000, None);
    while let Some(name) = arguments.next() {
        let value = arguments.next().with_context(|| format!("{name} wants a value"))?;
        match name.as_str() {
            "--ours" => ours = value,
            "--oracle" => oracle = Some(value),
            "--dialect" => dialect = value,
            "--commands" => commands = value.parse()?,
            "--seed" => seed = Some(value.parse()?),
            _ => bail!("no such option: {name}"),
        }
    }
    let oracle =
        Program::parse(&oracle.unwrap_or_else(|| dialect.replace("8.2-on-", "").replace("search", "redis-stack")))?;
    let dialect = match dialect.as_str() {
        "redis-8.2" => Dialect::Redis82,
        "redis-8.2-on-8.8" => Dialect::Redis82On88,
        "redis-8.8" => Dialect::Redis88,
        "redis-8.10" => Dialect::Redis810,
        "valkey-9.1" => Dialect::Valkey91,
        "redis-bloom-2.8" => Dialect::RedisBloom,
        "redis-stack" => Dialect::RedisStack,
        "search" => Dialect::RedisSearch,
        _ => bail!("no such dialect: {dialect}"),
    };
    Ok(DifferentialOptions { ours: Program::parse(&ours)?, oracle, dialect, commands, seed: seed.unwrap_or(SEED) })
}

fn run(options: &DifferentialOptions) -> Result<(usize, usize)> {
    let settings = [
        ["--enable-debug-command", "yes"],
        ["--appendonly", "no"],
        ["--notify-keyspace-events", "KEA"],
        ["--slowlog-log-slower-than", "-1"],
    ];
    let settings = settings.as_flattened();
    let start = |program| Server::start(program, settings);
    let (mut ours, mut oracle) = (start(&options.ours)?, start(&options.oracle)?);
    println!("{} against {}, seeds from {}", options.ours.name(), options.oracle.name(), options.seed);
    let streams = options.commands.div_ceil(STREAM_LENGTH);
    let mut differences = 0;
    for index in 0..streams {
        let seed = options.seed + index as u64;
        let operations = stream(seed, STREAM_LENGTH, options.dialect);
        let resp = if seed.is_multiple_of(2) { 2 } else { 3 };
        let common_only = matches!(options.dialect, Dialect::Valkey91 | Dialect::Redis82On88);
        let mut pair = Addresses { ours: ours.address, oracle: oracle.address, resp, common_only };
        let outcome = match pair.compare(&operations) {
            // A real server's crash says nothing about ours. Any other error, such as a hang, ends the run.
            Err(error) if ours.is_alive() && !oracle.is_alive() => {
                println!("SECOND ATTEMPT seed {seed}, because the oracle has crashed: {error:#}");
                oracle = start(&options.oracle)?;
                pair.oracle = oracle.address;
                pair.compare(&operations)
            }
            compared => compared,
        };
        if let Some(difference) = outcome.with_context(|| format!("seed {seed}"))? {
            differences += 1;
            explain(&pair, seed, &operations, &difference);
            if differences == DIFFERENCES_MAX {
                bail!("{differences} of {} streams differ", index + 1);
            }
        }
    }
    println!("{} commands in {streams} streams", streams * STREAM_LENGTH);
    Ok((streams - differences, differences))
}

fn explain(pair: &Addresses, seed: u64, operations: &[GeneratedOperation], difference: &ReplyDifference) {
    println!("FAILED seed {seed} (RESP{}): {}", pair.resp, difference.text);
    let until = &operations[..=difference.at];
    let short = minimise(until, TRIES, |shorter| matches!(pair.compare(shorter), Ok(Some(_))));
    for operation in &short {
        println!("  {}", show_operation(operation));
    }
    match pair.compare(&short) {
        Ok(Some(difference)) => println!("{}\n", difference.text),
        _ => println!("(does not happen every time)\n"),
    }
}

fn show_operation(operation: &GeneratedOperation) -> String {
    let (what, words) = match operation {
        GeneratedOperation::Command { arguments, .. } => ("", arguments.clone()),
        GeneratedOperation::ScanAll { options, .. } => ("SCAN all ", options.clone()),
        GeneratedOperation::Exchange { key, .. } => ("DUMP and RESTORE ", vec![key.clone()]),
        GeneratedOperation::Wake { waiting, actions, .. } => return show_episode("waiting", waiting, actions),
        GeneratedOperation::Listen { listener, actions, .. } => return show_episode("listening", listener, actions),
    };
    format!("client {}: {what}{}", operation.client(), show_words(&words))
}

fn show_words(words: &RequestWords) -> String {
    let words: Vec<String> = words.iter().map(|word| quote(word)).collect();
    words.join(" ")
}

fn show_episode(what: &str, first: &[RequestWords], actions: &[RequestWords]) -> String {
    let lines = |all: &[RequestWords]| all.iter().map(show_words).collect::<Vec<_>>().join("; ");
    format!("{what}: {}\n    meanwhile: {}", lines(first), lines(actions))
}

struct Addresses {
    ours: SocketAddr,
    oracle: SocketAddr,
    resp: u8,
    /// Whether only what Redis and Valkey have in common is compared: see `alike::in_common`.
    common_only: bool,
}

struct ReplyDifference {
    at: usize,
    text: String,
}

impl Addresses {
    /// Runs the stream on both and gives the first difference.
    fn compare(&self, operations: &[GeneratedOperation]) -> Result<Option<ReplyDifference>> {
        let (mut ours, mut oracle) =
            (ComparedServer::begin(self.ours, self.resp)?, ComparedServer::begin(self.oracle, self.resp)?);
        let mut at = 0;
        while at < operations.len() {
            let end = at + batch_length(&operations[at..]);
            let found = match &operations[at] {
                GeneratedOperation::Command { .. } => {
                    compare_batch(&mut ours, &mut oracle, &operations[at..end], self.common_only)?
                }
                GeneratedOperation::ScanAll { client, options } => {
                    compare_scan(&mut ours, &mut oracle, *client, options)?
                }
                GeneratedOperation::Exchange { client, key } => exchange(&mut ours, &mut oracle, *client, key)?,
                GeneratedOperation::Wake { waiting, actions, .. } => {
                    self.among(|address| among::wake(address, self.resp, waiting, actions))?
                }
                GeneratedOperation::Listen { listener, actions, .. } => {
                    self.among(|address| among::listen(address, self.resp, listener, actions))?
                }
            };
            if let Some((offset, text)) = found {
                if is_old_error_number(&text) {
                    return Ok(None);
                }
                return Ok(Some(ReplyDifference { at: at + offset, text }));
            }
            at = end;
        }
        Ok(None)
    }

    fn among(&self, play: impl Fn(SocketAddr) -> Result<among::Transcript>) -> Result<Divergence> {
        let (ours, oracle) = (play(self.ours).context("ours")?, play(self.oracle).context("the oracle")?);
        Ok(among::first_difference(&ours, &oracle, self.common_only).map(|text| (0, text)))
    }
}

/// Redis's SORT stumbles over an error number that any number out of range may have left behind, however long ago. From there on the
/// two have different keys, so the stream ends.
fn is_old_error_number(difference: &str) -> bool {
    const STUMBLES: &str = "One or more scores can't be converted into double";
    // In a transaction it is one reply of many, on a line of its own.
    difference
        .rsplit_once("\n  ours ")
        .is_some_and(|(oracle, ours)| oracle.contains(STUMBLES) && !ours.contains(STUMBLES))
}

/// How many operations from here one client can send in one go.
fn batch_length(operations: &[GeneratedOperation]) -> usize {
    let client = operations[0].client();
    let same = |operation: &&GeneratedOperation| {
        matches!(operation, GeneratedOperation::Command { .. }) && operation.client() == client
    };
    operations.iter().take_while(same).count().max(1)
}

struct ComparedServer {
    clients: Vec<TestClient>,
}

impl ComparedServer {
    fn begin(address: SocketAddr, resp: u8) -> Result<Self> {
        let mut cleaner = TestClient::connect(address)?;
        for words in [&["FLUSHALL"][..], &["SCRIPT", "FLUSH"], &["FUNCTION", "FLUSH"]] {
            cleaner.ask(words)?;
        }
        let clients = (0..CLIENTS).map(|_| TestClient::connect_as(address, resp)).collect::<Result<_>>()?;
        Ok(ComparedServer { clients })
    }

    fn ask(&mut self, client: usize, arguments: &[Vec<u8>]) -> Result<RespValue> {
        self.clients[client].ask(arguments)
    }
}

type Divergence = Option<(usize, String)>;

fn compare_batch(
    ours: &mut ComparedServer,
    oracle: &mut ComparedServer,
    batch: &[GeneratedOperation],
    common_only: bool,
) -> Result<Divergence> {
    let client = batch[0].client();
    let mut bytes = Vec::new();
    for operation in batch {
        if let GeneratedOperation::Command { arguments, .. } = operation {
            write_request(&mut bytes, arguments);
        }
    }
    ours.clients[client].send(&bytes).context("ours")?;
    oracle.clients[client].send(&bytes).context("the oracle")?;
    let mut found = None;
    for (at, operation) in batch.iter().enumerate() {
        let GeneratedOperation::Command { arguments, compare, .. } = operation else { continue };
        let theirs = oracle.clients[client].read().context("the oracle")?;
        let our = match ours.clients[client].read() {
            Ok(reply) => reply,
            Err(error) => return Ok(Some((at, format!("{}: ours: {error:#}", show_operation(operation))))),
        };
        if found.is_none() && !alike(*compare, common_only, our.as_ref(), theirs.as_ref()) {
            let text =
                format!("{}\n  oracle {}\n  ours   {}", show_words(arguments), show_reply(&theirs), show_reply(&our));
            found = Some((at, text));
        }
        if our.is_none() || theirs.is_none() {
            break;
        }
    }
    Ok(found)
}

fn show_reply(reply: &Option<WireReply>) -> String {
    match reply {
        Some(reply) => {
            format!("{}   (bytes {})", show(&reply.value), quote(&reply.bytes[..reply.bytes.len().min(200)]))
        }
        None => "closed the connection".into(),
    }
}

/// Both servers' keys by a whole iteration. In a transaction SCAN is only queued, the same on both.
fn compare_scan(
    ours: &mut ComparedServer,
    oracle: &mut ComparedServer,
    client: usize,
    options: &[Vec<u8>],
) -> Result<Divergence> {
    let (ours, oracle) = (scan(ours, client, options)?, scan(oracle, client, options)?);
    Ok((ours != oracle).then(|| (0, format!("SCAN\n  oracle {oracle:?}\n  ours   {ours:?}"))))
}

fn scan(side: &mut ComparedServer, client: usize, options: &[Vec<u8>]) -> Result<BTreeSet<String>> {
    let mut cursor = b"0".to_vec();
    let mut keys = BTreeSet::new();
    for _ in 0..100_000 {
        let mut request = vec![b"SCAN".to_vec(), cursor];
        request.extend_from_slice(options);
        let reply = side.ask(client, &request)?;
        let RespValue::Array(parts) = &reply else { return Ok(BTreeSet::from([show(&reply)])) };
        let [RespValue::Bulk(next), RespValue::Array(found)] = parts.as_slice() else {
            bail!("SCAN answered {}", show(&reply))
        };
        keys.extend(found.iter().map(show));
        if next == b"0" {
            return Ok(keys);
        }
        cursor = next.clone();
    }
    bail!("SCAN does not end")
}

/// What a payload holds. Its end is the format's version (ours names the oldest that fits, so that older servers read
/// it too) and a checksum over that.
fn contents(payload: &[u8]) -> &[u8] {
    &payload[..payload.len().saturating_sub(PAYLOAD_END)]
}

/// The version and the checksum.
const PAYLOAD_END: usize = 2 + 8;

/// The kind of a payload that is a string; of other types servers choose among several forms.
const STRING: u8 = 0;

/// The longest payload of a string that has to be equal: beyond, strings are compressed, and each does that its own way.
const EQUAL_PAYLOAD_MAX: usize = 30;

fn exchange(ours: &mut ComparedServer, oracle: &mut ComparedServer, client: usize, key: &[u8]) -> Result<Divergence> {
    let dump = vec![b"DUMP".to_vec(), key.to_vec()];
    let (from_ours, from_oracle) = (ours.ask(client, &dump)?, oracle.ask(client, &dump)?);
    let (RespValue::Bulk(our), RespValue::Bulk(their)) = (&from_ours, &from_oracle) else {
        let differ = from_ours != from_oracle;
        return Ok(differ.then(|| (0, format!("DUMP\n  oracle {from_oracle:?}\n  ours   {from_ours:?}"))));
    };
    let is_string = their.first() == Some(&STRING);
    if is_string && contents(our) != contents(their) && our.len().max(their.len()) <= EQUAL_PAYLOAD_MAX {
        return Ok(Some((0, format!("DUMP\n  oracle {}\n  ours   {}", quote(their), quote(our)))));
    }
    let restore = |payload: &[u8]| words(&[b"RESTORE", b"exchanged", b"0", payload, b"REPLACE"]);
    let (first, second) = (ours.ask(client, &restore(their))?, oracle.ask(client, &restore(our))?);
    let read = reading(&oracle.ask(client, &words(&[b"TYPE", b"exchanged"]))?);
    let (our, their) = (ours.ask(client, &read)?, oracle.ask(client, &read)?);
    ours.ask(client, &words(&[b"DEL", b"exchanged"]))?;
    oracle.ask(client, &words(&[b"DEL", b"exchanged"]))?;
    let is_alike = our == their
        || [b"HGETALL".to_vec(), b"SMEMBERS".to_vec()].contains(&read[0]) && members(&our) == members(&their);
    let differ = first != second || !is_alike;
    Ok(differ.then(|| (0, format!("RESTORE\n  oracle {second:?} {their:?}\n  ours   {first:?} {our:?}"))))
}

/// What reads all of the exchanged value, by what TYPE says.
fn reading(type_name: &RespValue) -> Vec<Vec<u8>> {
    let RespValue::Simple(name) = type_name else { return words(&[b"GET", b"exchanged"]) };
    match name.as_slice() {
        b"hash" => words(&[b"HGETALL", b"exchanged"]),
        b"set" => words(&[b"SMEMBERS", b"exchanged"]),
        b"list" => words(&[b"LRANGE", b"exchanged", b"0", b"-1"]),
        b"zset" => words(&[b"ZRANGE", b"exchanged", b"0", b"-1", b"WITHSCORES"]),
        b"stream" => words(&[b"XRANGE", b"exchanged", b"-", b"+"]),
        _ => words(&[b"GET", b"exchanged"]),
    }
}

fn words(all: &[&[u8]]) -> Vec<Vec<u8>> {
    all.iter().map(|word| word.to_vec()).collect()
}
