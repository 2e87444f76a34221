//! A *solo* is a long story without nodes: one plain keyspace runs the commands, and another gets their records or a dump. A command
//! costs a fiftieth of what it costs on nodes, so solos reach the states that need five or ten certain commands in a row.

use std::sync::Arc;

use simurgh_grammar::{StoryGenerator, StorySubject};
use simurgh_protocol::command::{CommandFlags, Origin};
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::{Effects, HandlerSettings, WatchFlag};

use super::premise::is_fit;
use crate::audit::Contents;
use crate::random::SeededRandom;
use crate::reference::keyspace::{Call, Outcome, PlainKeyspace};
use crate::reference::replies::agree;
use crate::request::{self, Request};
use crate::tally;
use crate::verdict::{Verdict, require};

/// The solos of a timeline for each family of commands.
const SOLOS: usize = 6;
/// The most commands of a solo, behind those that make its value.
const COMMANDS_MAX: u64 = 60;
/// The commands that a failure shows.
const SHOWN: usize = 12;
const START_MS: i64 = 1_700_000_000_000;

struct Solo {
    generator: StoryGenerator,
    settings: Arc<HandlerSettings>,
    source: PlainKeyspace,
    copy: PlainKeyspace,
    contents: Contents,
    /// One for each key.
    watches: Vec<WatchFlag>,
    now_ms: i64,
    /// How much later the copy replays the records.
    lag_ms: i64,
    /// The commands so far.
    calls: Vec<Call>,
}

/// Plays the solos of a seed.
pub fn play_all(seed: u64, settings: &Arc<HandlerSettings>) -> Verdict {
    let mut random = SeededRandom::of(seed, "solos");
    for subject in StorySubject::all().flat_map(|subject| [subject; SOLOS]) {
        let subject = subject.with_type(random.index(StorySubject::types()));
        let mut solo = Solo {
            generator: StoryGenerator::new(random.bits(), subject, "solo:", 1 + random.index(2)),
            settings: settings.clone(),
            source: PlainKeyspace::after([]),
            copy: PlainKeyspace::after([]),
            contents: Contents::default(),
            watches: vec![WatchFlag::default(), WatchFlag::default()],
            now_ms: START_MS,
            lag_ms: *random.pick(&[0, 30, 3_600_000]),
            calls: Vec::new(),
        };
        solo.play(&mut random).map_err(|what| format!("{what}, after{}", solo.last_commands()))?;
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
        value.into_iter().try_for_each(|request| self.run(request))?;
        let (own_one_in, pause_ms_max) = (*random.pick(&[1, 2, 4]), *random.pick(&[1, 3, 20]));
        for _ in 0..random.between(COMMANDS_MAX / 4, COMMANDS_MAX) {
            self.now_ms += random.below(pause_ms_max) as i64;
            self.generator.set_time(self.now_ms);
            let request = if random.chance(own_one_in) { self.generator.of_family() } else { self.generator.any() };
            self.run(request)?;
            if random.chance(12) {
                self.dump()?;
            }
        }
        Ok(())
    }

    fn call(&self, request: Request) -> Option<Call> {
        Call::of(request, 0, self.now_ms, &self.settings)
    }

    fn run(&mut self, request: Request) -> Verdict {
        let Some(call) = self.call(request).filter(|call| is_fit(&call.words, self.generator.keys())) else {
            return Ok(());
        };
        if call.depends_on_encoding(|| PlainKeyspace::after(&self.calls)) {
            return Ok(());
        }
        for (key, flag) in self.generator.keys().iter().zip(&mut self.watches) {
            if flag.is_set() || self.calls.is_empty() {
                *flag = WatchFlag::default();
                self.source.watch(0, key, flag);
            }
        }
        let is_read = request::spec(&call.words).is_some_and(|spec| spec.flags.contains(CommandFlags::READONLY));
        let at_replica = is_read.then(|| self.source.run(&Call { keeps_expired: true, ..call.clone() }));
        let mut effects = Effects::new(true);
        let outcome = self.source.run_with(&call, &mut effects);
        let words = call.words.clone();
        self.calls.push(call);
        if let (Some(Outcome::Answered { reply: got, .. }), Outcome::Answered { reply, .. }) = (at_replica, outcome) {
            require(agree(&words, &reply, &got), || {
                format!("P1: a read gives {got:?} where expired data stays, and otherwise {reply:?}")
            })?;
        }
        tally::referenced();
        let before = std::mem::replace(&mut self.contents, self.source.contents());
        self.judge_watches(&before)?;
        if !effects.has_records() {
            let change = before.difference(&self.contents, Some(self.now_ms));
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
        if self.calls.iter().any(|call| call.words[0] == b"TS.CREATERULE") {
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

    fn judge_watches(&self, before: &Contents) -> Verdict {
        let is_unnoticed = |(_, flag): &(&Vec<u8>, &WatchFlag)| !flag.is_set();
        let is_judged = self.calls.last().is_some_and(Call::concerns_watch);
        for (key, _) in self.generator.keys().iter().zip(&self.watches).filter(is_unnoticed).filter(|_| is_judged) {
            let [before, after] = [before, &self.contents].map(|it| it.of_prefix(key).watched(0, self.now_ms));
            before.difference(&after, None).map_or(Ok(()), |it| Err(format!("P4: a WATCH misses that {it}")))?;
        }
        Ok(())
    }

    fn last_commands(&self) -> String {
        let line = |call: &Call| format!("\n{:>9} ms  {}", call.now_ms - START_MS, request::text(&call.words));
        self.calls[self.calls.len().saturating_sub(SHOWN)..].iter().map(line).collect()
    }
}
