//! A *solo* is a long story without nodes: one plain keyspace runs the commands, and another gets their records or a dump. A command
//! costs a fiftieth of what it costs on nodes, so solos reach the states that need five or ten certain commands in a row.

use std::sync::Arc;

use simurgh_grammar::{StoryGenerator, StorySubject};
use simurgh_protocol::command::{CommandFlags, Origin};
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::eviction::Eviction;
use simurgh_storage::{Class, Effects, HandlerSettings, Shard, expiry, hash};

use super::listeners::Listeners;
use super::premise::is_fit;
use crate::audit::Contents;
use crate::random::SeededRandom;
use crate::reference::keyspace::{Call, LAYOUT, Outcome, PlainKeyspace};
use crate::reference::replies::agree;
use crate::request::{self, Request};
use crate::tally;
use crate::verdict::{Verdict, require};

/// The solos of a timeline for each family of commands.
const SOLOS: usize = 6;
/// The most steps of a solo, behind those that make its value.
const STEPS_MAX: u64 = 60;
/// The steps that a failure shows.
const SHOWN: usize = 12;
const START_MS: i64 = 1_700_000_000_000;
/// They change keys without naming them.
const UPHEAVALS: [&str; 5] = ["SWAPDB 0 1", "SWAPDB 1 0", "SWAPDB 0 1", "FLUSHDB", "FLUSHALL ASYNC"];

struct Solo {
    generator: StoryGenerator,
    settings: Arc<HandlerSettings>,
    source: PlainKeyspace,
    copy: PlainKeyspace,
    contents: Contents,
    listeners: Listeners,
    now_ms: i64,
    /// How much later the copy replays the records.
    lag_ms: i64,
    /// The steps so far, each with its time.
    steps: Vec<(i64, Request)>,
}

/// Plays the solos of a seed.
pub fn play_all(seed: u64, settings: &Arc<HandlerSettings>) -> Verdict {
    let mut random = SeededRandom::of(seed, "solos");
    for subject in StorySubject::all().flat_map(|subject| [subject; SOLOS]) {
        let subject = subject.with_type(random.index(StorySubject::types()));
        let generator = StoryGenerator::new(random.bits(), subject, "solo:", 1 + random.index(2));
        let mut solo = Solo {
            listeners: Listeners::of(generator.keys()),
            generator,
            settings: settings.clone(),
            source: PlainKeyspace::after([]),
            copy: PlainKeyspace::after([]),
            contents: Contents::default(),
            now_ms: START_MS,
            lag_ms: *random.pick(&[0, 30, 3_600_000]),
            steps: Vec::new(),
        };
        solo.play(&mut random).map_err(|what| format!("{what}, after{}", solo.last_steps()))?;
    }
    Ok(())
}

impl Solo {
    fn play(&mut self, random: &mut SeededRandom) -> Verdict {
        self.generator.set_time(self.now_ms);
        let mut value: Vec<Request> = (0..random.below(6)).map(|_| self.generator.filling()).collect();
        if random.chance(16) {
            value.extend(self.generator.padding());
        }
        value.extend(self.generator.parts());
        value.into_iter().try_for_each(|request| self.send(request))?;
        let (own_one_in, pause_ms_max) = (*random.pick(&[1, 2, 4]), *random.pick(&[1, 3, 20]));
        let lots = *random.pick(&[12, 30, 200]);
        for _ in 0..random.between(STEPS_MAX / 4, STEPS_MAX) {
            self.now_ms += random.below(pause_ms_max) as i64;
            self.generator.set_time(self.now_ms);
            let request = if random.chance(own_one_in) { self.generator.of_family() } else { self.generator.any() };
            match random.below(lots) {
                0 => self.run(request::parse(random.pick::<&str>(&UPHEAVALS)))?,
                1 => self.expire()?,
                2 => self.evict(random.index(self.generator.keys().len()))?,
                _ => self.send(request)?,
            }
            if random.chance(12) {
                self.dump()?;
            }
        }
        Ok(())
    }

    fn call(&self, request: Request) -> Option<Call> {
        Call::of(request, 0, self.now_ms, &self.settings)
    }

    fn send(&mut self, request: Request) -> Verdict {
        if is_fit(&request, self.generator.keys()) { self.run(request) } else { Ok(()) }
    }

    fn run(&mut self, request: Request) -> Verdict {
        let Some(call) = self.call(request).filter(|call| !call.depends_on_encoding(&mut self.source)) else {
            return Ok(());
        };
        let (_, effects) = self.execute(&call)?;
        let block = effects.block.clone();
        self.serve_waiter(&effects, call.concerns_waiters())?;
        block.into_iter().for_each(|block| self.listeners.wait(self.source.shard(), &call, block));
        Ok(())
    }

    fn execute(&mut self, call: &Call) -> Result<(Outcome, Effects), String> {
        let mut effects = self.begin(call.words.clone());
        let is_read = request::spec(&call.words).is_some_and(|spec| spec.flags.contains(CommandFlags::READONLY));
        let at_replica = is_read.then(|| self.source.run(&Call { keeps_expired: true, ..call.clone() }));
        let outcome = self.source.run_with(call, &mut effects);
        if let (Some(Outcome::Answered { reply: got, .. }), Outcome::Answered { reply, .. }) = (at_replica, &outcome) {
            require(agree(&call.words, reply, &got), || {
                format!("P1: a read gives {got:?} where expired data stays, and otherwise {reply:?}")
            })?;
        }
        tally::referenced();
        self.judge_step(&effects, call.concerns_watch())?;
        Ok((outcome, effects))
    }

    fn serve_waiter(&mut self, effects: &Effects, should_wake: bool) -> Verdict {
        let Some((call, awaits)) = self.listeners.take_waiter(self.source.shard(), effects) else { return Ok(()) };
        let call = Call { now_ms: self.now_ms, ..call };
        // The waiter itself may be the first to meet an expired key.
        let should_wake = should_wake && !self.contents.has_expired(self.now_ms);
        match self.execute(&call)? {
            (Outcome::Answered { reply, .. }, _) => return self.listeners.judge_reply(awaits, &reply, should_wake),
            (_, effects) => {
                effects.block.into_iter().for_each(|it| self.listeners.wait(self.source.shard(), &call, it))
            }
        }
        Ok(())
    }

    /// The timer's work.
    fn expire(&mut self) -> Verdict {
        let now_ms = self.now_ms;
        self.remove("(expiry)", |shard, effects| {
            expiry::expire_cycle(shard, now_ms, 10, Class::NONE, effects);
            hash::expire_fields(shard, &LAYOUT.hasher, now_ms, 10, Class::NONE, effects);
        })
    }

    fn evict(&mut self, key: usize) -> Verdict {
        let (key, policy, access) =
            (self.generator.keys()[key].clone(), MaxMemoryPolicy::AllkeysRandom, self.settings.access);
        let (hasher, events) = (&LAYOUT.hasher, Class::NONE);
        let eviction = Eviction { policy, samples: 1, access, now_ms: self.now_ms, mercy: 0, hasher, events };
        self.remove("(eviction)", |shard, effects| _ = eviction.evict(shard, 0, &hasher.key(&key), effects))
    }

    fn remove(&mut self, name: &str, remove: impl FnOnce(&mut Shard, &mut Effects)) -> Verdict {
        let mut effects = self.begin(request::parse(name));
        remove(self.source.shard(), &mut effects);
        self.judge_step(&effects, true)?;
        self.serve_waiter(&effects, true)
    }

    fn begin(&mut self, step: Request) -> Effects {
        self.steps.push((self.now_ms, step));
        self.listeners.watch(self.source.shard());
        let mut effects = Effects::new(true);
        effects.watching = true;
        effects
    }

    fn judge_step(&mut self, effects: &Effects, concerns_watch: bool) -> Verdict {
        let before = std::mem::replace(&mut self.contents, self.source.contents());
        if concerns_watch {
            let is_swap = self.steps.last().is_some_and(|(_, words)| words[0] == b"SWAPDB");
            self.listeners.judge_change([&before, &self.contents], effects, self.now_ms, is_swap)?;
        }
        if !effects.has_records() {
            let change = before.difference(&self.contents, None);
            return change.map_or(Ok(()), |it| Err(format!("P2: a change has no record. Before and after, {it}")));
        }
        for (database, records) in effects.runs() {
            request::records(records).into_iter().try_for_each(|words| self.replay(database, words, self.lag_ms))?;
        }
        self.judge_copy("its records")
    }

    fn replay(&mut self, database: usize, words: Request, lag_ms: i64) -> Verdict {
        // MULTI and EXEC are no data commands.
        let Some(call) = Call::of(words, database, self.now_ms + lag_ms, &self.settings) else { return Ok(()) };
        let call = Call { origin: Origin::Replay, ..call };
        let outcome = self.copy.run(&call);
        require(!matches!(outcome, Outcome::Answered { reply: Value::Error(_), .. }), || {
            format!("P2: the record {} fails with {outcome:?}", request::text(&call.words))
        })
    }

    /// Replaces the copy's keys by what a snapshot would have. What that loses may show only with later commands.
    fn dump(&mut self) -> Verdict {
        // RESTORE drops the rules of a series, as in Redis.
        if self.steps.iter().any(|(_, words)| words[0] == b"TS.CREATERULE") {
            return Ok(());
        }
        for key in self.generator.keys().to_vec() {
            let mut ask = |name: &str| {
                let call = Call { keeps_expired: true, ..self.call(vec![name.into(), key.clone()])? };
                if let Outcome::Answered { reply, .. } = self.source.run(&call) { Some(reply) } else { None }
            };
            if let (Some(Value::Bulk(dump)), Some(Value::Integer(expires_ms))) = (ask("DUMP"), ask("PEXPIRETIME")) {
                let head = vec![b"RESTORE".to_vec(), key, expires_ms.max(0).to_string().into_bytes(), dump];
                self.replay(0, [head, request::parse("REPLACE ABSTTL")].concat(), 0)?;
            }
        }
        self.judge_copy("its dump")
    }

    fn judge_copy(&self, name: &str) -> Verdict {
        let difference = self.contents.difference(&self.copy.contents(), Some(self.now_ms));
        difference.map_or(Ok(()), |it| Err(format!("P2: a keyspace and {name} differ: {it}")))
    }

    fn last_steps(&self) -> String {
        let line = |(ms, words): &(i64, Request)| format!("\n{:>9} ms  {}", ms - START_MS, request::text(words));
        self.steps[self.steps.len().saturating_sub(SHOWN)..].iter().map(line).collect()
    }
}
