//! Chooses a story's requests. Most requests of the grammar fail or change nothing, so each is tried on a plain keyspace first.

use std::sync::Arc;

use simurgh_grammar::StoryGenerator;
use simurgh_protocol::command::{Categories, CommandFlags};
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::HandlerSettings;

use super::premise::{Expiry, Form, Framing, Premise, is_fit};
use crate::random::SeededRandom;
use crate::reference::keyspace::{Call, Outcome, PlainKeyspace};
use crate::reference::{self, Level, Weather};
use crate::request::{self, Request};
use crate::tally;
use crate::world::SimWorld;

/// How many requests are tried for one that has an effect.
const TRIES: usize = 16;
/// How many are drawn for one with a certain name.
const DRAWS_MAX: usize = 3000;
/// A time that no clock of a timeline reaches.
const LATE_MS: i64 = 9_000_000_000_123;
/// The time that a story gives its first commands, before their key expires.
const FIRST_COMMANDS_MS: i64 = 10;

/// They must not disturb the transaction that they stand in.
const BYSTANDERS: [&str; 8] =
    ["RANDOMKEY", "SCAN 0", "KEYS none", "DBSIZE", "PUBLISH channel text", "UNWATCH", "WAIT 0 0", "EVAL return 0"];

/// How the commands of a turn are wrapped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Frame {
    Plain,
    Transaction,
    Script,
    ScriptInTransaction,
    /// No commands, but a WATCH of all keys.
    Watch,
}

/// What one client sends at once.
#[derive(Debug, Clone)]
pub struct Turn {
    pub client: usize,
    pub frame: Frame,
    pub commands: Vec<Request>,
    /// The server's time before which it is not sent.
    pub at_ms: i64,
    /// The step of the event before which it is not sent.
    pub at_step: Option<u64>,
    /// A command without keys, which a transaction has behind its first command.
    pub bystander: Option<&'static str>,
    /// Only the EXEC of a transaction waits for that step.
    pub queues_early: bool,
    /// With this, it has a connection of its own, and the next turn follows after so many milliseconds.
    pub head_start_ms: Option<u64>,
    /// The promise that it asks for behind its commands.
    pub awaits: Option<Level>,
}

impl Turn {
    fn of(frame: Frame, commands: Vec<Request>) -> Self {
        Self {
            client: 0,
            frame,
            commands,
            at_ms: 0,
            at_step: None,
            bystander: None,
            queues_early: false,
            head_start_ms: None,
            awaits: None,
        }
    }
}

/// One story.
pub struct Plot {
    /// The number of its account.
    pub account: usize,
    pub database: usize,
    pub premise: Premise,
    pub random: SeededRandom,
    generator: StoryGenerator,
    settings: Arc<HandlerSettings>,
    /// The requests of the present turns. No two are equal, so the reference knows which one a node runs.
    taken: Vec<Request>,
    expires_ms: i64,
    /// The next request should be one that waits.
    wants_waiter: bool,
}

impl Plot {
    /// A story whose keys have the hash tag `tag`.
    pub fn new(world: &SimWorld, premise: Premise, tag: &str, settings: Arc<HandlerSettings>) -> Self {
        tally::story();
        let (account, prefix) = reference::open(world, tag);
        let mut random = SeededRandom::of(world.options.seed, &prefix);
        // The commits of two clients have one order only within a shard.
        let key_count = if premise.framing == Framing::Race || random.chance(3) { 1 } else { 2 };
        let generator = StoryGenerator::new(random.bits(), premise.subject, &prefix, key_count);
        let database = *random.pick(&[0, 0, 1, 2]);
        Self {
            account,
            database,
            premise,
            random,
            generator,
            settings,
            taken: Vec::new(),
            expires_ms: 0,
            wants_waiter: false,
        }
    }

    pub fn keys(&self) -> &[Vec<u8>] {
        self.generator.keys()
    }

    /// Whether its commands must begin at the time that [`Self::value`] was given.
    pub fn is_timed(&self) -> bool {
        self.premise.expiry >= Expiry::Before
    }

    fn rehearse(&mut self, now_ms: i64) -> PlainKeyspace {
        self.taken.clear();
        self.generator.set_time(now_ms);
        reference::with(self.account, |account| account.rehearsal())
    }

    /// Runs a request, unless a story cannot have it.
    fn try_out(&self, keyspace: &mut PlainKeyspace, request: &Request, now_ms: i64) -> Option<Outcome> {
        // A waiting command runs again with other arguments, so only its name tells it from another.
        let is_blocking = request::spec(request)?.flags.contains(CommandFlags::BLOCKING);
        let is_taken = self.taken.iter().any(|other| other == request || is_blocking && other[0] == request[0]);
        (is_fit(request, self.keys()) && !is_taken).then_some(())?;
        Some(keyspace.run(&Call::of(request.clone(), self.database, now_ms, &self.settings)?))
    }

    /// Takes one of the requests that `draw` makes, if possible one with an effect. Returns whether it waits.
    fn take(
        &mut self,
        keyspace: &mut PlainKeyspace,
        now_ms: i64,
        reads_one_in: u64,
        mut draw: impl FnMut(&mut StoryGenerator) -> Option<Request>,
    ) -> Option<bool> {
        let wants_waiter = std::mem::take(&mut self.wants_waiter);
        for attempt in 1..=TRIES {
            let Some(request) = draw(&mut self.generator) else { continue };
            let Some(outcome) = self.try_out(keyspace, &request, now_ms) else { continue };
            let is_read = request::spec(&request)?.flags.contains(CommandFlags::READONLY);
            let one_in = match &outcome {
                // The rehearsal cannot take a change back.
                Outcome::Answered { has_changed: false, .. } if wants_waiter => 100,
                Outcome::Waits(_) | Outcome::Answered { has_changed: true, .. } => 1,
                Outcome::Answered { reply: Value::Error(_), .. } => 40,
                Outcome::Answered { .. } if is_read => reads_one_in,
                Outcome::Answered { .. } => 10,
            };
            if attempt == TRIES || self.random.chance(one_in) {
                self.taken.push(request);
                return Some(matches!(outcome, Outcome::Waits(_)));
            }
        }
        None
    }

    /// The turn that makes the value, for commands that begin at `start_ms`.
    pub fn value(&mut self, now_ms: i64, start_ms: i64) -> Vec<Turn> {
        let mut keyspace = self.rehearse(now_ms);
        if self.premise.form == Form::Absent {
            return Vec::new();
        }
        let fillings = (0..self.random.between(2, 5)).map(|_| self.generator.filling());
        let mut requests: Vec<Request> = fillings.collect();
        if self.premise.form == Form::Large {
            requests.extend(self.generator.padding());
        }
        if self.premise.waits || !self.random.chance(4) {
            requests.extend(self.generator.parts());
        }
        for request in requests {
            self.taken.extend(self.try_out(&mut keyspace, &request, now_ms).map(|_| request));
        }
        let stays = |request: &Request| {
            request::spec(request)
                .is_some_and(|it| !it.categories.intersects(Categories::KEYSPACE | Categories::BLOCKING))
        };
        for _ in 0..self.random.below(4) {
            self.take(&mut keyspace, now_ms, u64::MAX, |generator| Some(generator.any()).filter(stays));
        }
        let mut requests = self.taken.clone();
        requests.extend(self.expiry(start_ms));
        vec![Turn::of(Frame::Plain, requests)]
    }

    fn expiry(&mut self, start_ms: i64) -> Option<Request> {
        self.expires_ms = match self.premise.expiry {
            Expiry::Never => return None,
            Expiry::Late => LATE_MS,
            Expiry::Before => start_ms - 1,
            Expiry::Between => start_ms + FIRST_COMMANDS_MS,
            Expiry::After => start_ms + self.random.between(2, 40) as i64,
        };
        Some(if self.premise.subject.has_fields() && self.random.chance(2) {
            self.generator.field_expiry(self.expires_ms)
        } else {
            vec![b"PEXPIREAT".to_vec(), self.keys()[0].clone(), self.expires_ms.to_string().into_bytes()]
        })
    }

    /// The turns with the story's commands.
    pub fn commands(&mut self, now_ms: i64, weather: Weather) -> Vec<Turn> {
        let mut keyspace = self.rehearse(now_ms);
        let Premise { command, framing, expiry, waits, .. } = self.premise;
        let least = if matches!(framing, Framing::Turns | Framing::Race) { 2 } else { 1 };
        let count = *self.random.pick(&[1, 1, 2, 2, 3, 3, 3]).max(&least);
        let focus = if waits { 0 } else { self.random.index(count) };
        self.wants_waiter = waits;
        // The commands from this one on come after the expiry.
        let late = if expiry == Expiry::Between { self.random.between(1, count as u64) as usize } else { count };
        let is_named =
            |request: &Request| command.is_none_or(|name| request::spec(request).is_some_and(|it| it.name == name));
        let mut turns = Vec::new();
        let mut has_waiter = false;
        for place in 0..count {
            let at_ms = if place >= late { self.expires_ms + 1 } else { now_ms };
            let waits = if place == focus {
                // Other families have the same command with other options.
                let make = if waits || self.random.chance(3) { StoryGenerator::any } else { StoryGenerator::of_family };
                let is_patient = waits && weather == Weather::Eventful;
                self.take(&mut keyspace, at_ms, 1, |it| {
                    let request = (0..DRAWS_MAX).map(|_| make(it)).find(is_named)?;
                    Some(if is_patient { StoryGenerator::with_long_wait(request) } else { request })
                })
            } else if has_waiter && !self.random.chance(3) {
                self.take(&mut keyspace, at_ms, 4, |generator| Some(generator.filling()))
            } else {
                self.take(&mut keyspace, at_ms, 4, |generator| Some(generator.any()))
            };
            let Some((waits, request)) = waits.zip(self.taken.last()) else { continue };
            has_waiter |= waits;
            let head_start_ms = if framing == Framing::Race { Some(0) } else { waits.then_some(4) };
            turns.push(Turn {
                client: place % 2,
                at_ms,
                head_start_ms,
                ..Turn::of(Frame::Plain, vec![request.clone()])
            });
        }
        let mut turns = self.framed(turns);
        // A wait in the middle would hold up the later turns, unless its turn has a connection of its own.
        let last = turns.len().saturating_sub(1);
        for (_, turn) in
            turns.iter_mut().enumerate().filter(|(place, turn)| *place == last || turn.head_start_ms.is_some())
        {
            turn.awaits = *self.random.pick(&[None, Some(Level::Synced), Some(Level::Synced), Some(Level::Replicated)]);
        }
        turns
    }

    /// Joins turns that have one command each.
    fn framed(&mut self, mut turns: Vec<Turn>) -> Vec<Turn> {
        let frame = match self.premise.framing {
            Framing::Turns | Framing::Race => return turns,
            Framing::Watched => {
                for turn in &mut turns {
                    turn.client = 1;
                }
                if let Some(last) = turns.last_mut() {
                    (last.client, last.frame, last.head_start_ms) = (0, Frame::Transaction, None);
                }
                return [Turn::of(Frame::Watch, Vec::new())].into_iter().chain(turns).collect();
            }
            Framing::Pipeline => Frame::Plain,
            Framing::Transaction => Frame::Transaction,
            Framing::Script => *self.random.pick(&[Frame::Script, Frame::Script, Frame::ScriptInTransaction]),
        };
        let bystander = (frame == Frame::Transaction && self.random.chance(2)).then(|| *self.random.pick(&BYSTANDERS));
        let join = |turns: &[Turn]| Turn {
            bystander,
            at_ms: turns[0].at_ms,
            ..Turn::of(frame, turns.iter().flat_map(|turn| turn.commands.clone()).collect())
        };
        turns.chunk_by(|one, next| one.at_ms == next.at_ms).map(join).collect()
    }

    /// A write and a read that meet what an event or a fault has left. They also show what no digest has.
    pub fn sequel(&mut self, now_ms: i64) -> Vec<Turn> {
        let mut keyspace = self.rehearse(now_ms);
        let is_brief =
            |request: &Request| request::spec(request).is_some_and(|it| !it.flags.contains(CommandFlags::BLOCKING));
        for reads_one_in in [8, 1] {
            self.take(&mut keyspace, now_ms, reads_one_in, |generator| Some(generator.any()).filter(is_brief));
        }
        vec![Turn::of(*self.random.pick(&[Frame::Plain, Frame::Plain, Frame::Transaction]), self.taken.clone())]
    }

    /// A read for a replica.
    pub fn read(&mut self, now_ms: i64) -> Option<Request> {
        let mut keyspace = self.rehearse(now_ms);
        let is_read = |request: &Request| {
            request::spec(request).is_some_and(|it| {
                it.flags.contains(CommandFlags::READONLY) && !it.flags.contains(CommandFlags::BLOCKING)
            })
        };
        self.take(&mut keyspace, now_ms, 1, |generator| Some(generator.any()).filter(is_read))?;
        self.taken.pop()
    }
}
