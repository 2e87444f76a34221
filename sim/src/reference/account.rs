//! What the reference knows of one story: the commands that were sent, the order in which a node has run them, and the data after each.
//!
//! A *position* is the number of a state of the story's keys. A promise names the lowest position that a copy may have.

use std::ops::Range;
use std::sync::Arc;

use simurgh_kernel::time;
use simurgh_protocol::command::{Command, CommandFlags, Origin};
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_protocol::resp::decode::Value;
use simurgh_system::facts::Executed;

use super::keyspace::{Call, Outcome, PlainKeyspace, whole_reply};
use super::replies::{agree, same_effect};
use super::tenure::{Tenure, owner_of};
use crate::audit::Contents;
use crate::client::{is_redirect, is_refusal};
use crate::request::{self, Request};
use crate::tally;
use crate::verdict::{Verdict, require};
use crate::world::SimWorld;

/// What may keep a request waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weather {
    /// Nothing.
    Calm,
    /// An event that pauses writes for a moment.
    Eventful,
    /// A fault.
    Stormy,
}

impl Weather {
    /// A waiting command may miss a value that was there only for so long.
    fn serving_ms_max(self) -> Option<i64> {
        match self {
            // It may have to come back for its shards.
            Self::Calm => Some(15),
            // The value may also have come to a node whose clock differs.
            Self::Eventful => Some(300),
            Self::Stormy => None,
        }
    }
}

/// How much a node has promised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Level {
    /// A reply has shown the position.
    Acknowledged,
    /// It is on the primary's disk.
    Synced,
    /// The primary's replicas have it.
    Replicated,
}

/// The number of a command that was sent.
pub type Ticket = usize;

/// The state in which a client has begun to watch the keys.
#[derive(Debug, Clone, Copy)]
pub struct Watch {
    position: usize,
    now_ms: i64,
}

struct State {
    /// How many calls lead to it.
    calls: usize,
    contents: Contents,
    /// False in the middle of a transaction or script.
    is_whole: bool,
    since_ms: i64,
    /// The end of its record in a primary's log.
    recorded: Option<(Tenure, u64)>,
}

enum Fate {
    Unrun,
    Waits { call: Call, position: usize, deadline_ms: Option<i64> },
    Ran { reply: Value, position: usize, has_changed: bool },
    Answered,
}

struct Sent {
    words: Request,
    /// The commands that take effect together with it.
    unit: Range<Ticket>,
    watch: Option<Watch>,
    /// It goes to a replica, which had this position then.
    copied: Option<usize>,
    fate: Fate,
}

/// The reference of one story.
pub struct Account {
    world: SimWorld,
    prefix: String,
    keyspace: PlainKeyspace,
    calls: Vec<Call>,
    states: Vec<State>,
    /// The states that a permitted loss has undone. A copy that was away may still have one.
    undone: Vec<Contents>,
    sent: Vec<Sent>,
    promised: [usize; 3],
    /// The position after the last command such as FLUSHDB that has changed the keys.
    flushed: Option<usize>,
    /// The first ticket of the unit of several commands that has run last, and whether the stream has an atom of it.
    running: Option<(Ticket, bool)>,
    tenure: Option<Tenure>,
    /// Its keys were copied or loaded since its first command.
    has_moved: bool,
    is_dumped: bool,
    opened_ns: u64,
    /// When its keys were last seen to be in the latest state.
    seen_ns: u64,
    /// Something has happened to its keys that the reference cannot follow, so nothing more is judged.
    is_void: bool,
    /// A node has other expired keys or fields than the reference, which a reply could show.
    is_inexact: bool,
}

impl Account {
    pub(super) fn new(world: &SimWorld, prefix: &str) -> Self {
        Self {
            world: world.clone(),
            prefix: prefix.to_owned(),
            keyspace: PlainKeyspace::after([]),
            calls: Vec::new(),
            states: vec![State {
                calls: 0,
                contents: Contents::default(),
                is_whole: true,
                since_ms: 0,
                recorded: None,
            }],
            undone: Vec::new(),
            sent: Vec::new(),
            promised: [0; _],
            flushed: None,
            running: None,
            tenure: None,
            has_moved: false,
            is_dumped: false,
            opened_ns: time::monotonic_ns(),
            seen_ns: time::monotonic_ns(),
            is_void: false,
            is_inexact: false,
        }
    }

    /// The latest position.
    pub fn position(&self) -> usize {
        self.states.len() - 1
    }

    /// The highest position with this promise.
    pub fn promised(&self, level: Level) -> usize {
        self.promised[level as usize]
    }

    /// Notes a promise.
    pub fn promise(&mut self, level: Level, position: usize) {
        self.promised[level as usize] = self.promised(level).max(position.min(self.position()));
    }

    /// Whether the replicas have the latest state.
    pub fn is_replicated(&self) -> bool {
        self.promised(Level::Replicated) == self.position()
    }

    /// A keyspace in the latest state, for trying commands out.
    pub fn rehearsal(&self) -> PlainKeyspace {
        PlainKeyspace::after(&self.calls)
    }

    /// The node that takes its writes.
    pub fn owner(&self) -> Option<usize> {
        owner_of(&self.world, self.prefix.as_bytes())
    }

    /// Whether the node has had its keys without a break since the last command.
    pub fn is_held_by(&self, node: usize) -> bool {
        self.tenure.is_some() && self.tenure == Tenure::of(&self.world, node, self.prefix.as_bytes())
    }

    /// Whether the replies of this node can be predicted.
    pub fn may_go_on_at(&mut self, node: usize) -> bool {
        !self.is_inexact && self.follows(node)
    }

    /// Whether the node must be in the latest state. Another primary must, if that state was acknowledged and no loss was permitted.
    fn follows(&mut self, node: usize) -> bool {
        self.is_void |= self.may_have_changed_on_way();
        let tenure = Tenure::of(&self.world, node, self.prefix.as_bytes());
        if self.is_void || tenure.is_none() || tenure == self.tenure {
            return !self.is_void && tenure.is_some();
        }
        let has_crashed = self.world.crashes().last().is_some_and(|crash| crash.ns >= self.seen_ns);
        let may_have_lost = self.world.losses_ns().last().is_some_and(|ns| *ns >= self.seen_ns)
            || (has_crashed && !self.world.options.has_groups());
        if self.tenure.is_some() && (may_have_lost || self.promised(Level::Acknowledged) < self.position()) {
            return false;
        }
        if self.tenure.is_some() {
            tally::reach("a story went on at another primary");
        }
        self.enter(tenure);
        true
    }

    fn enter(&mut self, tenure: Option<Tenure>) {
        self.has_moved |= self.tenure.is_some() && self.tenure != tenure;
        self.tenure = tenure;
    }

    /// Notes the keys as a WATCH has found them.
    pub fn watch(&self, now_ms: i64) -> Watch {
        Watch { position: self.position(), now_ms }
    }

    /// Commands are about to be sent, and take effect together.
    pub fn expect(&mut self, commands: &[Request], watch: Option<Watch>, is_for_replica: bool) -> Range<Ticket> {
        let unit = self.sent.len()..self.sent.len() + commands.len();
        let copied = is_for_replica.then(|| self.position());
        let sent =
            |words: &Request| Sent { words: words.clone(), unit: unit.clone(), watch, copied, fate: Fate::Unrun };
        self.sent.extend(commands.iter().map(sent));
        unit
    }

    /// Whether a node has run any of these commands.
    pub fn has_run(&self, tickets: Range<Ticket>) -> bool {
        self.sent[tickets].iter().any(|sent| !matches!(sent.fate, Fate::Unrun))
    }

    /// A command that waits runs again with other arguments, and a read may be repeated.
    fn ticket_of(&self, executed: &Executed) -> Option<Ticket> {
        let is_same = |sent: &Sent| sent.words == executed.words;
        let has_changed = |sent: &Sent| matches!(sent.fate, Fate::Ran { has_changed: true, .. });
        let is_harmless = |sent: &Sent| {
            matches!(sent.fate, Fate::Ran { .. }) && !self.sent[sent.unit.clone()].iter().any(has_changed)
        };
        let is_waiter =
            |sent: &Sent| matches!(&sent.fate, Fate::Waits { call, .. } if call.command == executed.command);
        let find = |fits: &dyn Fn(&Sent) -> bool| self.sent.iter().rposition(fits);
        find(&|sent| is_same(sent) && matches!(sent.fate, Fate::Unrun))
            .or_else(|| find(&|sent| is_waiter(sent) && executed.origin == Origin::Client))
            .or_else(|| find(&|sent| is_same(sent) && is_harmless(sent)))
    }

    /// A node has run a command on the story's keys.
    pub(super) fn run(&mut self, node: usize, executed: &Executed) -> Verdict {
        if executed.words[0].eq_ignore_ascii_case(b"RESTORE-ASKING") && self.is_dumped {
            return Ok(());
        }
        let ticket = self.ticket_of(executed);
        let unit = ticket.map(|ticket| self.sent[ticket].unit.clone()).filter(|unit| unit.len() > 1);
        self.running = unit.map(|unit| (unit.start, self.running == Some((unit.start, true))));
        let copied = ticket.and_then(|ticket| self.sent[ticket].copied);
        if copied.is_some_and(|position| position != self.position()) {
            return Ok(());
        }
        let is_replica =
            self.world.nodes[node].server().is_some_and(|server| server.store().replication().is_replica());
        let writes = Command::Data(executed.command).spec().flags.contains(CommandFlags::WRITE);
        let request = request::text(&executed.words);
        require(!(is_replica && writes), || {
            format!("P1: node {node} is a replica, and runs {request} on `{}1`", self.prefix)
        })?;
        // A frozen primary runs what it had received, although the story has gone on elsewhere.
        self.is_void |= copied.is_none() && self.owner() != Some(node) && !self.is_held_by(node);
        self.is_void |= copied.is_none() && !(executed.is_recorded && self.follows(node));
        self.is_void |= call_of(executed).depends_on_encoding(&mut self.keyspace);
        // An inexact trim of a stream stops between two blocks, and each copy has cut its own.
        self.is_void |= self.has_moved && executed.words.iter().any(|word| word == b"~");
        let got = executed.reply.as_deref().map(whole_reply);
        // The reference has no index, and other clients may have made the one that a story names.
        let name = Command::Data(executed.command).spec().name.to_ascii_lowercase();
        self.is_void |= name.starts_with("ft.") && !name.starts_with("ft.sug") && !matches!(got, Some(Value::Error(_)));
        // A pattern that names no key leaves a set in the order of the node's own hash.
        let is_unsorted = |pair: &[Vec<u8>]| pair[0].eq_ignore_ascii_case(b"BY") && !pair[1].contains(&b'*');
        self.is_void |= name.starts_with("sort") && executed.words.windows(2).any(is_unsorted);
        if self.is_void || got.as_ref().is_some_and(is_refusal) {
            return Ok(());
        }
        let key = request::keys_of(&executed.words)[0].escape_ascii().to_string();
        let ticket =
            ticket.ok_or_else(|| format!("P1: node {node} runs {request} on `{key}` once more than it was sent"))?;
        self.judge_watch(ticket, executed)?;
        let call = call_of(executed);
        let outcome = self.apply(&call, got.as_ref())?;
        let is_last = ticket + 1 == self.sent[ticket].unit.end;
        let is_new = self.note_state(call.now_ms, is_last);
        let position = self.position();
        tally::referenced();
        self.sent[ticket].fate = match (outcome, executed.has_blocked) {
            (Outcome::Waits(deadline_ms), true) => Fate::Waits { call, position, deadline_ms },
            (Outcome::Answered { reply, has_changed }, false)
                if got.as_ref().is_none_or(|got| agree(&call.words, &reply, got)) =>
            {
                if matches!(self.sent[ticket].fate, Fate::Waits { .. }) {
                    tally::reach("a waiting command of a story was served");
                }
                Fate::Ran { reply: got.unwrap_or(reply), position, has_changed: has_changed && is_new }
            }
            (outcome, _) => {
                return Err(format!(
                    "P1: node {node} answers {request} on `{key}` with {got:?}, and the reference {outcome:?}"
                ));
            }
        };
        Ok(())
    }

    /// The node has recorded an atom that ends at `log_position` or before. Without `has_write` it only deletes, as any client may
    /// who meets an expired key.
    ///
    /// P7: a transaction or script is one atom of the stream, so that no copy can end in its middle.
    pub(super) fn record_atom(&mut self, node: usize, key: &[u8], log_position: u64, has_write: bool) -> Verdict {
        let Some(tenure) = self.tenure.filter(|_| self.is_held_by(node)) else { return Ok(()) };
        if !has_write && self.running.is_none() {
            self.forget_expired(key);
        }
        let unrecorded = self.states[1..].iter_mut().rev().take_while(|state| state.recorded.is_none());
        unrecorded.for_each(|state| state.recorded = Some((tenure, log_position)));
        let is_second =
            has_write && self.running.as_mut().is_some_and(|(_, has_atom)| std::mem::replace(has_atom, true));
        require(!is_second || self.is_dumped, || {
            format!("P7: a transaction or script on `{}1` is recorded in parts", self.prefix)
        })
    }

    /// WATCH and commands without keys remove an expired key too. The clock of a later primary may be behind.
    fn forget_expired(&mut self, key: &[u8]) {
        let now_ms = time::wall_ms();
        let Some(last) = self.calls.last().filter(|_| self.states[self.position()].contents.has_expired(now_ms)) else {
            return;
        };
        if let Some(call) = Call::of(vec![b"EXISTS".to_vec(), key.to_vec()], last.database, now_ms, &last.settings) {
            self.keyspace.run(&call);
            self.calls.push(call);
            self.note_state(now_ms, true);
        }
    }

    /// Where the log of this node has the change that has led to a position.
    pub fn log_position(&self, node: usize, position: usize) -> Option<u64> {
        let (tenure, log_position) = self.states.get(position)?.recorded?;
        (Some(tenure) == Tenure::of(&self.world, node, self.prefix.as_bytes()) && !self.is_void).then_some(log_position)
    }

    /// Its keys are about to move by MIGRATE.
    pub fn expect_dumps(&mut self) {
        self.is_dumped = true;
    }

    /// MIGRATE sends the time that a key has left, and no rule of a series, as in Redis.
    fn may_have_changed_on_way(&self) -> bool {
        let is_fragile = || {
            self.states.iter().any(|state| state.contents.has_expired(i64::MAX))
                || self.calls.iter().any(|call| call.words[0] == b"TS.CREATERULE")
        };
        self.world.has_open_slot_since(self.opened_ns) || (self.is_dumped && is_fragile())
    }

    /// Runs a call. Of a random one, the node's choice counts.
    fn apply(&mut self, call: &Call, got: Option<&Value>) -> Result<Outcome, String> {
        let Some(words) = got.and_then(|got| same_effect(&call.words, got)) else {
            self.calls.push(call.clone());
            return Ok(self.keyspace.run(call));
        };
        let outcome = self.rehearsal().run(call);
        let count = words.len() as i64 - 2;
        let removal = Call { command: request::data_command(&words).expect("SREM is one"), words, ..call.clone() };
        let is_there =
            matches!(self.apply(&removal, None)?, Outcome::Answered { reply, .. } if reply == Value::Integer(count));
        require(is_there, || format!("P1: `{}` lacks a member of {got:?}", call.words[1].escape_ascii()))?;
        Ok(outcome)
    }

    /// Returns whether the keys are in a new state.
    fn note_state(&mut self, now_ms: i64, is_whole: bool) -> bool {
        let contents = self.keyspace.contents();
        let latest = self.states.last_mut().expect("the first state stays");
        let is_new = latest.contents.difference(&contents, None).is_some();
        if is_new {
            self.states.push(State { calls: self.calls.len(), contents, is_whole, since_ms: now_ms, recorded: None });
        } else {
            (latest.calls, latest.contents) = (self.calls.len(), contents);
            latest.is_whole |= is_whole;
        }
        is_new
    }

    /// P4: a transaction does not run if a key has changed since its WATCH.
    fn judge_watch(&self, ticket: Ticket, executed: &Executed) -> Verdict {
        let sent = &self.sent[ticket];
        let Some(watch) = sent.watch.filter(|_| ticket == sent.unit.start) else { return Ok(()) };
        if !self.calls.iter().all(Call::concerns_watch) {
            return Ok(());
        }
        let seen = self.states[watch.position].contents.watched(executed.database, watch.now_ms.min(executed.now_ms));
        let now = self.states[self.position()].contents.watched(executed.database, executed.now_ms);
        seen.difference(&now, None).map_or(Ok(()), |it| {
            Err(format!("P4: EXEC runs although a watched key has changed. At WATCH and at EXEC, {it}"))
        })
    }

    /// A node has run a command such as FLUSHDB.
    pub(super) fn run_on_all_keys(&mut self, node: usize, executed: &Executed) -> Verdict {
        if self.owner() != Some(node) && !self.is_held_by(node) {
            return Ok(());
        }
        self.is_void |= !self.follows(node);
        self.apply(&call_of(executed), None)?;
        self.flushed = self.note_state(executed.now_ms, true).then(|| self.position());
        Ok(())
    }

    /// The last such command has its reply.
    pub fn acknowledge_flush(&mut self) {
        let position = self.flushed.take();
        self.promise(Level::Acknowledged, position.unwrap_or(0));
    }

    /// P5: a node removes by itself only what has expired, or what its policy may evict.
    pub(super) fn remove(
        &mut self,
        node: usize,
        database: usize,
        words: &Request,
        policy: Option<MaxMemoryPolicy>,
    ) -> Verdict {
        self.running = None;
        let Some(last) = self.calls.last().cloned() else { return Ok(()) };
        if self.owner() != Some(node) && !self.is_held_by(node) {
            // The director may not know yet that this node has taken over.
            self.is_void |= policy.is_some();
            return Ok(());
        }
        let now_ms = time::wall_ms();
        if !self.follows(node) {
            self.is_void |= policy.is_some();
            return Ok(());
        }
        let Some(call) = Call::of(words.clone(), database, now_ms, &last.settings) else { return Ok(()) };
        self.apply(&Call { origin: Origin::Replay, ..call }, None)?;
        let is_new = self.note_state(now_ms, true);
        let [.., before, after] = &self.states[..] else { return Ok(()) };
        let Some(loss) = before.contents.difference(&after.contents, Some(now_ms)).filter(|_| is_new) else {
            return Ok(());
        };
        tally::reach("a key of a story was evicted");
        let may_evict = |policy: MaxMemoryPolicy| {
            policy != MaxMemoryPolicy::NoEviction
                && (!policy.is_volatile() || before.contents.loses_only_expiring_keys_to(&after.contents))
        };
        require(policy.is_some_and(may_evict), || {
            format!("P5: node {node} removes data at {now_ms}. Before and after, {loss}")
        })
    }

    /// A client has the reply to a unit, so no more of it will run.
    pub fn end_unit(&mut self, unit: Range<Ticket>) {
        self.running = None;
        let position_of = |sent: &Sent| if let Fate::Ran { position, .. } = sent.fate { Some(position) } else { None };
        if let Some(state) = self.sent[unit].iter().filter_map(position_of).max().and_then(|it| self.states.get_mut(it))
        {
            state.is_whole = true;
        }
    }

    /// P1: a client gets the reply of the reference. Returns the position of a change that the reply acknowledges.
    ///
    /// Without `got`, the command was part of a script or of a refused transaction.
    pub fn answer(&mut self, ticket: Ticket, got: Option<&Value>, weather: Weather) -> Result<Option<usize>, String> {
        let fate = std::mem::replace(&mut self.sent[ticket].fate, Fate::Answered);
        let words = &self.sent[ticket].words;
        let name = || format!("{} on `{}`", request::text(words), request::keys_of(words)[0].escape_ascii());
        let is_error = matches!(got, Some(Value::Error(_)));
        match (fate, got) {
            _ if self.is_void => Ok(None),
            (Fate::Ran { has_changed: true, .. }, Some(Value::Error(error))) if is_redirect(error) => {
                Err(format!("P1: {} has run, and its client is told to send it again", name()))
            }
            (Fate::Ran { .. }, Some(got)) if is_refusal(got) => Ok(None),
            (Fate::Ran { reply, .. }, Some(got)) if !agree(words, &reply, got) => {
                Err(format!("P1: the client of {} gets {got:?}, and the reference has {reply:?}", name()))
            }
            (Fate::Ran { position, has_changed, .. }, _) => Ok(has_changed.then_some(position)),
            (Fate::Waits { call, position, deadline_ms }, Some(Value::Null))
                if self.calls.iter().all(Call::concerns_waiters) =>
            {
                let deadline_ms = deadline_ms.unwrap_or(i64::MAX);
                let missed = weather.serving_ms_max().and_then(|ms| self.chance_of(&call, position, deadline_ms, ms));
                missed.map_or(Ok(None), |reply| Err(format!("P6: {} times out, but could have had {reply:?}", name())))
            }
            (Fate::Unrun, Some(got))
                if !is_error && request::spec(words).is_some_and(|it| it.flags.contains(CommandFlags::WRITE)) =>
            {
                Err(format!("P1: {} has not run, and its client gets {got:?}", name()))
            }
            _ => Ok(None),
        }
    }

    /// The reply that a command which has waited from `position` on would have got in some state that lasted.
    fn chance_of(&self, call: &Call, position: usize, deadline_ms: i64, lasted_ms: i64) -> Option<Value> {
        (position + 1..self.states.len()).find_map(|position| {
            let state = &self.states[position];
            let end_ms = self.states.get(position + 1).map_or(deadline_ms, |next| next.since_ms.min(deadline_ms));
            let now_ms = Some(state.since_ms + lasted_ms).filter(|now_ms| state.is_whole && *now_ms < end_ms)?;
            match PlainKeyspace::after(&self.calls[..state.calls]).run(&Call { now_ms, ..call.clone() }) {
                Outcome::Answered { reply, .. } if !matches!(reply, Value::Error(_) | Value::Null) => Some(reply),
                _ => None,
            }
        })
    }

    /// P2, P3: a copy has the keys as they were at one position from `floor` on. Without a floor they may also be in a state that was
    /// undone. Returns that position, if it is known.
    pub fn locate(&self, name: &str, copy: &Contents, floor: Option<usize>) -> Result<Option<usize>, String> {
        if self.is_void || self.may_have_changed_on_way() {
            return Ok(None);
        }
        let own = copy.of_prefix(self.prefix.as_bytes());
        let now_ms = Some(self.world.server_clock().latest_ms.max(time::wall_ms()) + 1);
        let find = |from: usize, now_ms| {
            let is_equal = |state: &State| state.is_whole && state.contents.difference(&own, now_ms).is_none();
            (from..self.states.len()).rfind(|position| is_equal(&self.states[*position]))
        };
        let found = find(floor.unwrap_or(0), None).or_else(|| find(floor.unwrap_or(0), now_ms));
        if found.is_some() || (floor.is_none() && self.undone.iter().any(|it| it.difference(&own, now_ms).is_none())) {
            return Ok(found);
        }
        let (rule, position) = match find(0, now_ms) {
            Some(_) => ("P3: a promised write is missing", floor.unwrap_or(0)),
            None => ("P2: a state that the reference never had is", self.position()),
        };
        let difference = self.states[position].contents.difference(&own, now_ms);
        let difference = difference.unwrap_or_else(|| format!("`{}1` shows a part of a transaction", self.prefix));
        Err(format!("{rule} in {name}. In the reference and there, {difference}"))
    }

    /// P2: a snapshot shows nothing that has happened after its cut, which was at `position` or before.
    pub fn judge_cut(&self, name: &str, copy: &Contents, position: usize) -> Verdict {
        let Some(found) = self.locate(name, copy, None)?.filter(|found| *found > position) else { return Ok(()) };
        let now_ms = Some(self.world.server_clock().latest_ms.max(time::wall_ms()) + 1);
        let differences =
            self.states[..=position].iter().map(|it| it.contents.difference(&self.states[found].contents, now_ms));
        let last = differences.collect::<Option<Vec<_>>>().and_then(|mut all| all.pop());
        last.map_or(Ok(()), |it| Err(format!("P2: {name} has a change from after its cut. Then and there, {it}")))
    }

    /// Judges the primary's data as [`Self::locate`] does, and goes on from there.
    pub fn go_on_from(&mut self, node: usize, contents: &Contents, floor: Option<usize>) -> Verdict {
        self.running = None;
        let floor = if self.is_held_by(node) { Some(self.position()) } else { floor };
        let Some(position) = self.locate(&format!("node {node}"), contents, floor)? else {
            self.is_void = true;
            return Ok(());
        };
        if position < self.position() {
            tally::reach("a story lost a write that was not promised");
            self.undone.extend(self.states.drain(position + 1..).filter(|it| it.is_whole).map(|it| it.contents));
            self.calls.truncate(self.states[position].calls);
            self.keyspace = self.rehearsal();
            self.promised = self.promised.map(|promised| promised.min(position));
        }
        let own = contents.of_prefix(self.prefix.as_bytes());
        self.is_inexact = self.states[position].contents.difference(&own, None).is_some();
        self.enter(Tenure::of(&self.world, node, self.prefix.as_bytes()));
        (self.seen_ns, self.flushed) = (time::monotonic_ns() + 1, None);
        Ok(())
    }
}

fn call_of(executed: &Executed) -> Call {
    let &Executed { command, database, now_ms, origin, protocol, keeps_expired, .. } = executed;
    let (words, settings) = (executed.words.clone(), Arc::new(executed.settings.clone()));
    Call { command, words, database, now_ms, origin, protocol, keeps_expired, settings }
}
