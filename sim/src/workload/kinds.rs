//! Private keys of every type: list, hash with expiring fields, set, sorted set, string and stream. As in `ledger`,
//! each read must show a prefix of the client's changes that includes all promised ones. A change of all keys is one
//! transaction.

use std::borrow::Cow;
use std::io;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::number;
use crate::judge::model::{self, ALL, COUNT, ModelChange, ModelKeys, SentChange, WriteFate};
use crate::trouble::TroubleKind;
use crate::world::{Finding, SimWorld};

/// The longest pipeline.
const PIPELINE_MAX: u64 = 6;

/// The longest time that a field lives, in milliseconds.
const FIELD_LIFE_MS_MAX: u64 = 5000;

const KEYS: [&str; 6] = ["list", "hash", "set", "zset", "string", "stream"];
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

struct Kinds {
    worker: Worker,
    next_number: i64,
    /// Part of the key names. The client moves to new keys when their state is uncertain: after a refused change that a
    /// crash may decide, an ambiguous read, or requests that may still run.
    generation: u64,
    /// A confirmed state. `steps` were sent after it.
    before: ModelKeys,
    steps: Vec<SentChange>,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let worker = Worker::new(&world, format!("kinds-{index}"), world.strict_client_in(world.options.database + index));
    let mut kinds = Kinds { worker, next_number: 1, generation: 0, before: ModelKeys::default(), steps: Vec::new() };
    while !world.is_stopping() {
        let may_write = kinds.worker.client.is_connected() && !kinds.worker.random.chance(20);
        let done = if may_write { kinds.write().await } else { kinds.look().await };
        kinds.worker.end_turn(done).await;
    }
    while world.findings().is_empty()
        && let Err(error) = kinds.look().await
    {
        world.connection_failed(&kinds.worker.name, &error);
    }
}

impl Kinds {
    fn keys(&self) -> [String; 6] {
        KEYS.map(|key| format!("{{b}}{}:{}:{key}", self.worker.name, self.generation))
    }

    fn draw(&mut self) -> ModelChange {
        let number = self.next_number;
        self.next_number += 1;
        let name = *self.worker.random.pick(&NAMES);
        match self.worker.random.below(21) {
            0 => ModelChange::Append(number),
            1 => ModelChange::Prepend(number),
            2 => ModelChange::TakeFirst,
            3 => ModelChange::TakeLast,
            4 => ModelChange::SetField(name, number),
            5..7 => {
                let life_ms = *self.worker.random.pick(&[10, 300, FIELD_LIFE_MS_MAX]);
                let life_ms = i64::try_from(self.worker.random.below(life_ms)).unwrap_or(0);
                ModelChange::SetMortalField(name, number, self.worker.world.server_clock().ms + life_ms)
            }
            7 => ModelChange::RemoveField(name),
            8 => ModelChange::Count(number),
            9 => ModelChange::AddMember(name),
            10 => ModelChange::RemoveMember(name),
            11 => ModelChange::Rank(name, number % 7),
            12 => ModelChange::AddToRank(name, number % 3),
            13 => ModelChange::RemoveRanked(name),
            14 => ModelChange::TakeLowest,
            15 if self.worker.random.chance(4) => ModelChange::Clear,
            18 => ModelChange::AddEntry(number),
            19 => ModelChange::RemoveEntry(
                number - i64::try_from(self.worker.random.between(1, 20)).unwrap_or(1).min(number),
            ),
            20 => ModelChange::Trim(self.worker.random.index(6)),
            _ => ModelChange::All(number),
        }
    }

    async fn write(&mut self) -> io::Result<()> {
        let first = self.steps.len();
        let mut requests = Vec::new();
        let mut last_replies = Vec::new();
        for _ in 0..self.worker.random.between(1, PIPELINE_MAX) {
            let change = self.draw();
            requests.extend(requests_of(&change, &self.keys()));
            last_replies.push(requests.len());
            self.steps.push(SentChange { change, sent_ns: time::monotonic_ns(), fate: WriteFate::Unknown });
        }
        self.worker.note(format_args!("sends {:?}", &self.steps[first..]));
        let words: Vec<Vec<&[u8]>> =
            requests.iter().map(|words| words.iter().map(String::as_bytes).collect()).collect();
        let slices: Vec<&[&[u8]]> = words.iter().map(Vec::as_slice).collect();
        self.worker.client.send(&slices).await?;
        let (mut received, mut is_refused) = (0, false);
        for (place, last) in last_replies.into_iter().enumerate() {
            let mut reply = Value::Null;
            while received < last {
                reply = self.worker.client.receive().await?;
                received += 1;
            }
            self.worker.note(format_args!("{reply:?}"));
            let has_error = match &reply {
                Value::Error(_) => true,
                Value::Array(replies) => replies.iter().any(|reply| matches!(reply, Value::Error(_))),
                _ => false,
            };
            is_refused |= has_error;
            self.steps[first + place].fate =
                if has_error { WriteFate::Refused } else { WriteFate::Acknowledged(time::monotonic_ns()) };
        }
        // Read now, because each refused change doubles the possible states.
        if is_refused { self.look().await } else { Ok(()) }
    }

    /// Reads all keys atomically and checks them.
    async fn look(&mut self) -> io::Result<()> {
        if !self.worker.client.is_connected() {
            self.worker.client.connect().await?;
        }
        let keys = self.keys();
        let [list, hash, set, ranked, string, stream] = keys.each_ref().map(|key| key.as_bytes());
        let mut expiries: Vec<&[u8]> = vec![b"HPEXPIRETIME", hash, b"FIELDS", b"6"];
        expiries.extend(NAMES.iter().chain(&[COUNT, ALL]).map(|name| name.as_bytes()));
        let sent = self.worker.world.server_clock();
        self.worker
            .client
            .send(&[
                &[b"MULTI"],
                &[b"LRANGE", list, b"0", b"-1"],
                &[b"HGETALL", hash],
                &expiries,
                &[b"SMEMBERS", set],
                &[b"ZRANGE", ranked, b"0", b"-1", b"WITHSCORES"],
                &[b"GET", string],
                &[b"XRANGE", stream, b"-", b"+"],
                &[b"EXEC"],
            ])
            .await?;
        let mut reply = Value::Null;
        for _ in 0..9 {
            reply = self.worker.client.receive().await?;
        }
        // A field may be gone if its moment was ever there; it may be there if the moment is still to come.
        let clock = self.worker.world.server_clock();
        // A clock that was stepped meanwhile may have shown an earlier time than at either end of the read.
        let from_ms = if clock.steps == sent.steps { sent.ms } else { i64::MIN };
        let to_ms = clock.latest_ms;
        self.worker.note(format_args!("finds {reply:?}"));
        match found(&reply) {
            Some(found) => self.judge(&found, from_ms, to_ms),
            None => self.worker.world.find(Finding::Broken, format!("{} reads {reply:?}", self.worker.name)),
        }
        Ok(())
    }

    /// The steps, with unanswered ones treated as refused if the disk can refuse writes. Any subset of those may have run.
    fn refusable(&self) -> Cow<'_, [SentChange]> {
        if !self.worker.world.options.may_refuse_writes() {
            return Cow::Borrowed(&self.steps);
        }
        let refuse = |step: &SentChange| SentChange {
            fate: if step.fate == WriteFate::Unknown { WriteFate::Refused } else { step.fate },
            ..step.clone()
        };
        self.steps.iter().map(refuse).collect()
    }

    fn judge(&mut self, found: &ModelKeys, from_ms: i64, to_ms: i64) {
        let is_promised = |step: &SentChange| match step.fate {
            WriteFate::Acknowledged(ns) => self.worker.world.must_survive(step.sent_ns, ns),
            WriteFate::Unknown | WriteFate::Refused => false,
        };
        let least = self.steps.iter().rposition(is_promised).map_or(0, |last| last + 1);
        // A clock that steps back shows fields again that were past their time.
        let may_go_back =
            self.worker.world.nodes.len() > 1 || self.worker.world.options.trouble.kinds.contains(&TroubleKind::Step);
        let gone_ms = if may_go_back { i64::MIN } else { from_ms };
        let is_found = |state: &ModelKeys| state.is(found, from_ms, to_ms);
        let judged = model::judge(&self.before, &self.refusable(), least, gone_ms, is_found);
        let Some(held) = judged else {
            let what = format!(
                "{} holds {found:?}, which is no state from {least} on: {:?} after {:?}",
                self.worker.name, self.steps, self.before
            );
            self.worker.world.find(Finding::Broken, what);
            return;
        };
        let may_change = held.pending(&self.steps).any(|step| self.worker.world.may_still_come(step.sent_ns))
            || (self.steps.len() > held.done && self.worker.world.may_undo_loss());
        let is_certain = held.is_certain && !may_change;
        self.steps.truncate(held.done);
        let is_settled = is_certain && !self.refusable().iter().any(|step| step.fate == WriteFate::Refused);
        if is_certain && self.worker.world.options.nothing_may_be_lost() {
            (self.before, self.steps) = (held.state, Vec::new());
        } else if !is_settled {
            self.generation += 1;
            (self.before, self.steps) = (ModelKeys::default(), Vec::new());
        }
    }
}

/// The requests of a change, as words.
fn requests_of(change: &ModelChange, keys: &[String; 6]) -> Vec<Vec<String>> {
    let [list, hash, set, ranked, string, stream] = keys.each_ref().map(String::as_str);
    let line = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
    let text = |number: i64| number.to_string();
    match *change {
        ModelChange::Append(value) => vec![line(&["RPUSH", list, &text(value)])],
        ModelChange::Prepend(value) => vec![line(&["LPUSH", list, &text(value)])],
        ModelChange::TakeFirst => vec![line(&["LPOP", list])],
        ModelChange::TakeLast => vec![line(&["RPOP", list])],
        ModelChange::SetField(field, value) => vec![line(&["HSET", hash, field, &text(value)])],
        ModelChange::SetMortalField(field, value, at_ms) => vec![
            line(&["MULTI"]),
            line(&["HSET", hash, field, &text(value)]),
            line(&["HPEXPIREAT", hash, &text(at_ms), "FIELDS", "1", field]),
            line(&["EXEC"]),
        ],
        ModelChange::RemoveField(field) => vec![line(&["HDEL", hash, field])],
        ModelChange::Count(amount) => vec![line(&["HINCRBY", hash, COUNT, &text(amount)])],
        ModelChange::AddMember(member) => vec![line(&["SADD", set, member])],
        ModelChange::RemoveMember(member) => vec![line(&["SREM", set, member])],
        ModelChange::Rank(member, score) => vec![line(&["ZADD", ranked, &text(score), member])],
        ModelChange::AddToRank(member, amount) => vec![line(&["ZINCRBY", ranked, &text(amount), member])],
        ModelChange::RemoveRanked(member) => vec![line(&["ZREM", ranked, member])],
        ModelChange::TakeLowest => vec![line(&["ZPOPMIN", ranked])],
        ModelChange::AddEntry(id) => vec![line(&["XADD", stream, &format!("{id}-1"), "v", &text(id)])],
        ModelChange::RemoveEntry(id) => vec![line(&["XDEL", stream, &format!("{id}-1")])],
        ModelChange::Trim(length) => vec![line(&["XTRIM", stream, "MAXLEN", "=", &length.to_string()])],
        ModelChange::Clear => vec![line(&["DEL", list, hash, set, ranked, string, stream])],
        ModelChange::All(value) => vec![
            line(&["MULTI"]),
            line(&["RPUSH", list, &text(value)]),
            line(&["HSET", hash, ALL, &text(value)]),
            line(&["SADD", set, &text(value)]),
            line(&["ZADD", ranked, &text(value), ALL]),
            line(&["SET", string, &text(value)]),
            line(&["XADD", stream, &format!("{value}-1"), "v", &text(value)]),
            line(&["EXEC"]),
        ],
    }
}

fn number_text(number: i64) -> Vec<u8> {
    number.to_string().into_bytes()
}

/// Parses the reply to a read of all keys.
fn found(reply: &Value) -> Option<ModelKeys> {
    let Value::Array(replies) = reply else { return None };
    let [
        Value::Array(list),
        Value::Array(pairs),
        Value::Array(expiries),
        Value::Array(set),
        Value::Array(ranked),
        string,
        Value::Array(stream),
    ] = replies.as_slice()
    else {
        return None;
    };
    let text = |value: &Value| {
        if let Value::Bulk(text) = value { String::from_utf8(text.clone()).ok() } else { None }
    };
    let mut state = ModelKeys { string: number(string), ..ModelKeys::default() };
    for value in list {
        state.list.push(number(value)?);
    }
    for [name, value] in pairs.as_chunks().0 {
        state.hash.insert(text(name)?, (number(value)?, None));
    }
    for (name, at) in NAMES.iter().chain(&[COUNT, ALL]).zip(expiries) {
        if let Some(held) = state.hash.get_mut(*name) {
            held.1 = number(at).filter(|at| *at >= 0);
        }
    }
    for entry in stream {
        let Value::Array(entry) = entry else { return None };
        let id = text(entry.first()?)?;
        let number = id.strip_suffix("-1")?.parse().ok()?;
        if entry.get(1) != Some(&Value::Array(vec![Value::Bulk(b"v".to_vec()), Value::Bulk(number_text(number))])) {
            return None;
        }
        state.stream.push(number);
    }
    for member in set {
        state.set.insert(text(member)?);
    }
    for [member, score] in ranked.as_chunks().0 {
        state.ranked.insert(text(member)?, number(score)?);
    }
    Some(state)
}
