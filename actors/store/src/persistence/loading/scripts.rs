//! Scripts in an append-only file. Redis before 7.0 could write EVAL itself instead of its effects, so loading runs it again.
//!
//! Those versions made a script repeatable, and so does this: random numbers start from a fixed seed, and replies without an order
//! (SMEMBERS, for example) are sorted.

use super::worker::LoadWorker;
use crate::persistence::Store;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, Lookup, check_arity};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, Reply};
use simurgh_script_registry::{Engines, with_engine};
use simurgh_scripting::{CallError, Callable, Host, LogLevel, Script, ScriptEngine, ScriptRun, Watchdog, sha1_hex};
use simurgh_storage::aof::record::{self, Parsed, RecordLimits};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// Commands whose replies a script gets sorted.
const UNORDERED: [&str; 7] = ["hkeys", "hvals", "keys", "sdiff", "sinter", "smembers", "sunion"];

/// The scripts that the files have defined so far, by digest.
#[derive(Default)]
pub(super) struct ReplayedScripts(BTreeMap<String, Script>);

impl ReplayedScripts {
    /// SCRIPT LOAD; returns the digest.
    pub fn load(&mut self, source: &[u8]) -> Result<String, String> {
        let digest = sha1_hex(source);
        if !self.0.contains_key(&digest) {
            self.0.insert(digest.clone(), Script::new(source).map_err(|error| error.to_string())?);
        }
        Ok(digest)
    }

    /// SCRIPT FLUSH.
    pub fn flush(&mut self) {
        self.0.clear();
    }

    /// EVAL or EVALSHA, on a worker that has all shards. What a script changed before an error stays changed.
    pub fn run(
        &mut self,
        store: &Arc<Store>,
        worker: &mut LoadWorker,
        args: &Args<'_>,
        database: u32,
    ) -> Result<(), String> {
        let digest = if args.is(0, "EVAL") {
            self.load(args.at(1))?
        } else {
            String::from_utf8_lossy(args.at(1)).to_lowercase()
        };
        let script = self.0.get(&digest).ok_or("NOSCRIPT No matching script")?;
        let words: Vec<&[u8]> = args.from(3).collect();
        let split = parse_i64(args.at(2)).and_then(|keys| words.split_at_checked(usize::try_from(keys).ok()?));
        let (keys, args) = split.ok_or("ERR invalid number of keys")?;
        let (callable, watch) = (Callable::Script { digest: &digest, script }, Rc::new(UntilShutdown(store.clone())));
        let run = ScriptRun { callable, keys, args, seed: 0, watch };
        let mut host = ReplayHost { worker, database, databases: store.layout.databases };
        let ended = with_engine(&store.scripting, Engines::Scripts, |engine| {
            Ok(engine.run(&run, &mut host, &mut Reply::default()))
        });
        ended.map_err(|error| error.to_string())?.map_err(|fault| String::from_utf8_lossy(&fault.text).into_owned())
    }
}

/// The server as a replayed script sees it: data, and no clients.
struct ReplayHost<'a> {
    worker: &'a mut LoadWorker,
    database: u32,
    databases: usize,
}

impl Host for ReplayHost<'_> {
    fn memory_max(&self) -> usize {
        self.worker.context.live.config.script_memory_max
    }

    fn call(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        let Lookup::Found(command) =
            self.worker.context.live.settings.renames().lookup_recorded(args.at(0), args.get(1))
        else {
            return Err("ERR Unknown Redis command called from script".into());
        };
        check_arity(command.spec(), args.len())
            .map_err(|_| "ERR Wrong number of args calling Redis command from script")?;
        let name = command.spec().name;
        let Command::Data(command) = command else { return self.call_without_keys(name, args, reply) };
        let start = reply.len();
        self.worker.execute(command, args, self.database, None, reply);
        if UNORDERED.contains(&name) {
            sort(reply, start);
        }
        Ok(())
    }

    fn log(&mut self, _level: LogLevel, text: &[u8]) {
        tracing::debug!("replayed script: {}", text.escape_ascii());
    }
}

impl ReplayHost<'_> {
    fn call_without_keys(&mut self, name: &str, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        match (name, args.get(1)) {
            ("select", Some(number)) => {
                let database = parse_i64(number).and_then(|number| u32::try_from(number).ok());
                let database = database.filter(|&database| (database as usize) < self.databases);
                self.database = database.ok_or("ERR DB index is out of range")?;
                reply.ok();
            }
            ("publish", _) => reply.integer(0),
            ("ping" | "echo", Some(text)) => reply.bulk(text),
            ("ping", None) => reply.simple("PONG"),
            ("time", _) => {
                let now_us = time::wall_us();
                reply.array(2);
                reply.bulk_integer(now_us / 1_000_000);
                reply.bulk_integer(now_us % 1_000_000);
            }
            _ => return Err(CallError::Refused(format!("ERR '{name}' cannot be called while data is loaded"))),
        }
        Ok(())
    }
}

/// Sorts the reply at `start` if it is an array of strings, which has the form of a record.
fn sort(reply: &mut Reply, start: usize) {
    let (bytes, mut ranges) = (reply.bytes()[start..].to_vec(), Vec::new());
    if let Parsed::Complete { .. } = record::parse(&bytes, &RecordLimits::default(), &mut ranges) {
        let mut words: Vec<&[u8]> = Args::new(&bytes, &ranges).from(0).collect();
        words.sort_unstable();
        reply.truncate(start);
        record::encode(reply.buffer(), words);
    }
}

/// Lets SHUTDOWN end a script that does not end.
struct UntilShutdown(Arc<Store>);

impl Watchdog for UntilShutdown {
    fn is_killed(&self) -> bool {
        self.0.shutdown.is_asked()
    }

    fn clock_seconds(&self) -> f64 {
        time::monotonic_ns() as f64 / 1e9
    }
}
