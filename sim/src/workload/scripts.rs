//! Bank transfers by scripts and functions that declare two, one or no accounts, and sometimes run for several slices.
//! The accounts must sum to zero after any kill, crash or shutdown. Scripts also store times and random numbers, so
//! logging a script instead of its effects fails the final replay check.
//!
//! Each client also loads numbered versions of a library. A promised version must not vanish or go back.

use std::io;

use simurgh_kernel::sim_hooks::SLICE;
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, is_refusal, number};
use crate::world::{Finding, SimWorld};
use crate::{habits, tally};

/// They start empty and may be overdrawn.
const ACCOUNTS: [&str; 4] = ["{a}account:a", "{a}account:b", "{a}account:c", "{a}account:d"];

/// Both a script and the body of a function, whose arguments are bound to the same names.
const TRANSFER: &str = "for _ = 1, tonumber(ARGV[4]) do end \
     redis.call('DECRBY', ARGV[1], ARGV[3]) \
     for _ = 1, tonumber(ARGV[5]) do end \
     redis.call('INCRBY', ARGV[2], ARGV[3]) \
     if ARGV[6] ~= '' then local now = redis.call('TIME') \
     redis.call('SET', ARGV[6], now[1] .. ' ' .. now[2] .. ' ' .. math.random()) end";

/// How a script may end otherwise: killed, refused, unknown after a restart.
const USUAL_ERRORS: [&str; 6] = ["Script killed", "MISCONF", "NOSCRIPT", "Function not found", "LOADING", "EXECABORT"];

/// Times through a loop of one instruction: less than a slice, or several.
const THOUGHTS: [u32; 3] = [SLICE * 3 / 5, SLICE * 5 / 2, SLICE * 6];

/// A library that was sent.
#[derive(Debug, Clone, Copy)]
struct LibraryLoad {
    number: i64,
    sent_ns: u64,
    acknowledged_ns: Option<u64>,
}

struct Teller {
    worker: Worker,
    /// The script's digest, once it is loaded.
    digest: Option<Vec<u8>>,
    /// A library whose fate is unknown may come late; then another is taken.
    generation: u64,
    loads: Vec<LibraryLoad>,
    next_number: i64,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let worker = Worker::new(&world, format!("teller-{index}"), world.strict_client());
    let mut teller = Teller { worker, digest: None, generation: 0, loads: Vec::new(), next_number: 1 };
    while !world.is_stopping() {
        let done = teller.turn().await;
        teller.worker.end_turn(done).await;
    }
}

/// Reads all accounts and judges their sum.
pub async fn audit(world: &SimWorld, name: &str, client: &mut SimClient) -> io::Result<()> {
    let reply = client.ask(&format!("MGET {}", ACCOUNTS.join(" "))).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    let sum = |balances: &[Value]| balances.iter().filter_map(number).sum::<i64>();
    if !matches!(&reply, Value::Array(balances) if sum(balances) == 0) {
        world.find(Finding::Broken, format!("{name} finds `{}` and the other accounts at {reply:?}", ACCOUNTS[0]));
    }
    Ok(())
}

impl Teller {
    async fn turn(&mut self) -> io::Result<()> {
        if !self.worker.client.is_connected() {
            return self.worker.client.connect().await;
        }
        match habits::choose("calls of a teller", 16, &mut self.worker.random) {
            0..3 => audit(&self.worker.world, &self.worker.name, &mut self.worker.client).await,
            3 => self.kill().await,
            4 => self.load().await,
            5..9 => self.call_function().await,
            9..11 => self.call_digest().await,
            11 => self.call_in_transaction().await,
            _ => {
                let words = self.transfer(&[b"EVAL", format!("{TRANSFER} return 1").as_bytes()]);
                let reply = self.ask(&words).await?;
                self.expect_one(&reply);
                Ok(())
            }
        }
    }

    /// The words of a call that begins so.
    fn transfer(&mut self, call: &[&[u8]]) -> Vec<Vec<u8>> {
        let random = &mut self.worker.random;
        let from = random.index(ACCOUNTS.len());
        let to = (from + 1 + random.index(ACCOUNTS.len() - 1)) % ACCOUNTS.len();
        let (from, to) = (ACCOUNTS[from].as_bytes(), ACCOUNTS[to].as_bytes());
        let both = [from, to];
        let keys = &both[random.pick(&[0..2, 0..1, 1..2, 0..0]).clone()];
        let mut words: Vec<Vec<u8>> = call.iter().map(|word| word.to_vec()).collect();
        words.push(keys.len().to_string().into_bytes());
        words.extend(keys.iter().map(|key| key.to_vec()));
        words.extend([from.to_vec(), to.to_vec(), random.between(1, 100).to_string().into_bytes()]);
        for _ in 0..2 {
            let thoughts = if random.chance(6) { *random.pick(&THOUGHTS) } else { 0 };
            words.push(thoughts.to_string().into_bytes());
        }
        words.push(if random.chance(4) { format!("stamp:{}", self.worker.name).into_bytes() } else { Vec::new() });
        words
    }

    async fn ask(&mut self, words: &[Vec<u8>]) -> io::Result<Value> {
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let reply = self.worker.client.call(&words).await?;
        self.worker.note(format_args!("{:?} {reply:?}", words.get(2..)));
        self.look_at_error(&reply);
        Ok(reply)
    }

    fn look_at_error(&self, reply: &Value) {
        let Value::Error(text) = reply else { return };
        let text = String::from_utf8_lossy(text);
        let is_refused = self.worker.world.nodes.len() > 1 && is_refusal(reply);
        if !is_refused && !USUAL_ERRORS.iter().any(|usual| text.contains(usual)) {
            self.worker.world.find(Finding::Broken, format!("{}'s script ends with {text}", self.worker.name));
        }
        if text.contains("Script killed") {
            tally::reach("a script was killed");
        }
    }

    fn expect_one(&self, reply: &Value) {
        match reply {
            Value::Integer(1) | Value::Error(_) => {}
            other => {
                self.worker.world.find(Finding::Broken, format!("{} gets {other:?} from a script", self.worker.name))
            }
        }
    }

    async fn call_digest(&mut self) -> io::Result<()> {
        let Some(digest) = self.digest.clone() else {
            let script = format!("{TRANSFER} return 1");
            if let Value::Bulk(digest) = self.worker.client.call(&[b"SCRIPT", b"LOAD", script.as_bytes()]).await? {
                self.digest = Some(digest);
            }
            return Ok(());
        };
        let words = self.transfer(&[b"EVALSHA", &digest]);
        let reply = self.ask(&words).await?;
        self.expect_one(&reply);
        if matches!(reply, Value::Error(_)) {
            self.digest = None;
        }
        Ok(())
    }

    async fn call_in_transaction(&mut self) -> io::Result<()> {
        let script = format!("{TRANSFER} return 1");
        let transfers = [(); 2].map(|()| self.transfer(&[b"EVAL", script.as_bytes()]));
        let [one, two] = transfers.each_ref().map(|words| words.iter().map(Vec::as_slice).collect::<Vec<&[u8]>>());
        self.worker.client.send(&[&[b"MULTI"], &one, &two, &[b"EXEC"]]).await?;
        let mut reply = Value::Null;
        for _ in 0..4 {
            reply = self.worker.client.receive().await?;
        }
        self.worker.note(format_args!("EXEC of two scripts {reply:?}"));
        self.look_at_error(&reply);
        match &reply {
            Value::Array(replies) => replies.iter().for_each(|reply| {
                self.look_at_error(reply);
                self.expect_one(reply);
            }),
            other => self.expect_one(other),
        }
        Ok(())
    }

    /// Tries to kill whatever script or function runs.
    async fn kill(&mut self) -> io::Result<()> {
        let kind: [&[u8]; 2] = [b"SCRIPT", b"FUNCTION"];
        let kind = kind[self.worker.random.index(2)];
        let reply = self.worker.client.call(&[kind, b"KILL"]).await?;
        self.worker.note(format_args!("KILL {reply:?}"));
        match &reply {
            Value::Simple(text) if text == b"OK" => {}
            Value::Error(text) if text.starts_with(b"NOTBUSY") || text.starts_with(b"UNKILLABLE") => {}
            other => self.worker.world.find(Finding::Broken, format!("{} gets {other:?} from KILL", self.worker.name)),
        }
        Ok(())
    }

    fn function(&self) -> String {
        format!("transfer_{}_{}", self.worker.name.replace('-', "_"), self.generation)
    }

    /// Loads the library with the next number.
    async fn load(&mut self) -> io::Result<()> {
        let (number, function) = (self.next_number, self.function());
        self.next_number += 1;
        let text = format!(
            "#!lua name={function}\nredis.register_function('{function}', function(keys, ARGV) {TRANSFER} return {number} end)"
        );
        self.loads.push(LibraryLoad { number, sent_ns: time::monotonic_ns(), acknowledged_ns: None });
        let reply = self.worker.client.call(&[b"FUNCTION", b"LOAD", b"REPLACE", text.as_bytes()]).await;
        self.worker.note(format_args!("FUNCTION LOAD of number {number} {reply:?}"));
        match reply? {
            Value::Bulk(name) if name == function.as_bytes() => {
                if let Some(load) = self.loads.last_mut() {
                    load.acknowledged_ns = Some(time::monotonic_ns());
                }
            }
            Value::Error(_) => {}
            other => self
                .worker
                .world
                .find(Finding::Broken, format!("{} gets {other:?} from FUNCTION LOAD", self.worker.name)),
        }
        Ok(())
    }

    async fn call_function(&mut self) -> io::Result<()> {
        if self.loads.last().is_none_or(|load| load.acknowledged_ns.is_none()) {
            self.loads.clear();
            self.generation += 1;
            return self.load().await;
        }
        let function = self.function();
        let words = self.transfer(&[b"FCALL", function.as_bytes()]);
        let reply = self.ask(&words).await?;
        let survives = |load: &&LibraryLoad| {
            load.acknowledged_ns
                .is_some_and(|acknowledged_ns| self.worker.world.must_survive(load.sent_ns, acknowledged_ns))
        };
        let least = self.loads.iter().rfind(survives).map_or(0, |load| load.number);
        let is_right = match &reply {
            Value::Integer(number) => *number >= least && self.loads.iter().any(|load| load.number == *number),
            Value::Error(text) => least == 0 || !text.ends_with(b"Function not found"),
            _ => false,
        };
        if !is_right {
            let what =
                format!("{} gets {reply:?} from a function of which number {least} was promised", self.worker.name);
            self.worker.world.find(Finding::Broken, what);
        }
        Ok(())
    }
}
