//! The writes to one key and the reads of it: no acknowledged write is lost, and none is invented.
//!
//! A client records a request before it sends it, and a reply after it has come. So the order of the records is an order in
//! real time, and a read is judged by what was known when it was asked. A write without a reply may have happened or not.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The value of a register that has none.
pub const ABSENT: &str = "-";

/// What a read of the key must show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyRule {
    /// Each write adds a value of its own, once. A value stays at the position that its reply or a read has given.
    List,
    /// Each write adds a value of its own. Order and repetitions do not matter.
    Set,
    /// One client replaces the only value. That is the value of its last acknowledged write, or of a later one.
    Register,
    /// Each write adds one to the only value.
    Counter {
        /// The value before the first write.
        start: u64,
    },
}

/// A way in which a read is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteFault {
    /// It lacks an acknowledged write.
    Lost,
    /// It lacks what an earlier read has shown.
    Withdrawn,
    /// It shows a value that nobody has sent.
    Invented,
    /// It shows a write that was refused.
    Refused,
    /// It shows a write twice.
    Repeated,
}

/// One wrong part of a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteFinding {
    /// How the read is wrong.
    pub fault: WriteFault,
    /// The number of the write, if one write is concerned.
    pub write: Option<usize>,
    /// The value that is missing, or too much.
    pub value: String,
}

impl fmt::Display for WriteFinding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault = match self.fault {
            WriteFault::Lost => "lost write",
            WriteFault::Withdrawn => "read, and later gone",
            WriteFault::Invented => "never written",
            WriteFault::Refused => "refused, yet stored",
            WriteFault::Repeated => "stored twice",
        };
        write!(out, "{fault}: {}", self.value)
    }
}

#[derive(Debug)]
struct RecordedWrite {
    value: String,
    acknowledged_at: Option<u64>,
    position: Option<usize>,
    is_refused: bool,
}

impl RecordedWrite {
    fn is_due_at(&self, moment: u64) -> bool {
        self.acknowledged_at.is_some_and(|acknowledged| acknowledged < moment)
    }
}

/// What was known when a read was asked.
#[derive(Debug, Clone, Copy)]
struct Question {
    moment: u64,
    acknowledged: u64,
    highest_count: u64,
}

/// The history of one key. Writes are numbered from 0 in the order of [`Self::send`], and reads in that of [`Self::ask`].
#[derive(Debug)]
pub struct WriteHistory {
    rule: KeyRule,
    moment: u64,
    writes: Vec<RecordedWrite>,
    last_write_of: BTreeMap<String, usize>,
    /// For each position in a list and each write that has stood there, the moment since which that is known.
    placed: BTreeMap<(usize, usize), u64>,
    questions: Vec<Question>,
    acknowledged: u64,
    refused: u64,
    /// The most that a read of a counter has shown.
    highest_count: u64,
}

impl WriteHistory {
    /// The history of a key that has no writes yet.
    pub fn new(rule: KeyRule) -> Self {
        Self {
            rule,
            moment: 0,
            writes: Vec::new(),
            last_write_of: BTreeMap::new(),
            placed: BTreeMap::new(),
            questions: Vec::new(),
            acknowledged: 0,
            refused: 0,
            highest_count: 0,
        }
    }

    /// Records a write, and returns its number. A counter ignores the value.
    pub fn send(&mut self, value: &str) -> usize {
        let write = self.writes.len();
        self.writes.push(RecordedWrite {
            value: value.into(),
            acknowledged_at: None,
            position: None,
            is_refused: false,
        });
        self.last_write_of.insert(value.into(), write);
        write
    }

    /// Records that the write was acknowledged. `position` is its index in a list, if the reply says that.
    pub fn acknowledge(&mut self, write: usize, position: Option<usize>) {
        let moment = self.next_moment();
        if self.writes[write].acknowledged_at.replace(moment).is_none() {
            self.acknowledged += 1;
        }
        self.writes[write].position = position;
        if let Some(position) = position {
            self.placed.entry((position, write)).or_insert(moment);
        }
    }

    /// Records that the server has not run the write.
    pub fn refuse(&mut self, write: usize) {
        if !std::mem::replace(&mut self.writes[write].is_refused, true) {
            self.refused += 1;
        }
    }

    /// Allows the loss of a write from now on, as a restore or a weaker mode of durability does.
    pub fn doubt(&mut self, write: usize) {
        if self.writes[write].acknowledged_at.take().is_some() {
            self.acknowledged -= 1;
        }
        self.placed.retain(|&(_, placed), _| placed != write);
    }

    /// Records a read, and returns its number.
    pub fn ask(&mut self) -> usize {
        let moment = self.next_moment();
        self.questions.push(Question { moment, acknowledged: self.acknowledged, highest_count: self.highest_count });
        self.questions.len() - 1
    }

    /// Records the reply to a read, and judges it. The reply from a list has all values from the index `first` on.
    pub fn show(&mut self, read: usize, first: usize, values: &[&str]) -> Vec<WriteFinding> {
        let question = self.questions[read];
        let only_value = values.first().copied();
        match self.rule {
            KeyRule::List => self.judge_list(question.moment, first, values),
            KeyRule::Set => [self.missing(question.moment, values), self.unwritten(values)].concat(),
            KeyRule::Register => self.judge_register(question.moment, only_value.unwrap_or(ABSENT)),
            KeyRule::Counter { start } => self.judge_counter(question, start, only_value.unwrap_or("0")),
        }
    }

    /// Judges a read of the whole key that overlaps no write.
    pub fn read(&mut self, values: &[&str]) -> Vec<WriteFinding> {
        let read = self.ask();
        self.show(read, 0, values)
    }

    fn next_moment(&mut self) -> u64 {
        self.moment += 1;
        self.moment
    }

    fn finding(&self, fault: WriteFault, write: usize) -> WriteFinding {
        WriteFinding { fault, write: Some(write), value: self.writes[write].value.clone() }
    }

    /// The acknowledged writes without a position that are not among the values.
    fn missing(&self, asked: u64, values: &[&str]) -> Vec<WriteFinding> {
        let shown: BTreeSet<&str> = values.iter().copied().collect();
        let due =
            self.writes.iter().enumerate().filter(|(_, write)| write.is_due_at(asked) && write.position.is_none());
        let lost = due.filter(|(_, write)| !shown.contains(write.value.as_str()));
        lost.map(|(write, _)| self.finding(WriteFault::Lost, write)).collect()
    }

    /// The values that were never sent, or were refused.
    fn unwritten(&self, values: &[&str]) -> Vec<WriteFinding> {
        let judge = |value: &str| match self.last_write_of.get(value) {
            None => Some(WriteFinding { fault: WriteFault::Invented, write: None, value: value.into() }),
            Some(&write) => self.writes[write].is_refused.then(|| self.finding(WriteFault::Refused, write)),
        };
        values.iter().copied().filter_map(judge).collect()
    }

    fn judge_list(&mut self, asked: u64, first: usize, values: &[&str]) -> Vec<WriteFinding> {
        let mut findings = if first == 0 { self.missing(asked, values) } else { Vec::new() };
        for (&(position, write), &since) in self.placed.range((first, 0)..) {
            let recorded = &self.writes[write];
            if since < asked && values.get(position - first) != Some(&recorded.value.as_str()) {
                let fault = if recorded.position == Some(position) { WriteFault::Lost } else { WriteFault::Withdrawn };
                findings.push(self.finding(fault, write));
            }
        }
        findings.extend(self.unwritten(values));
        let moment = self.next_moment();
        let mut shown = BTreeSet::new();
        for (position, value) in (first..).zip(values) {
            let Some(&write) = self.last_write_of.get(*value) else { continue };
            self.placed.entry((position, write)).or_insert(moment);
            if !shown.insert(write) {
                findings.push(self.finding(WriteFault::Repeated, write));
            }
        }
        findings
    }

    fn judge_register(&self, asked: u64, value: &str) -> Vec<WriteFinding> {
        let last_due = self.writes.iter().rposition(|write| write.is_due_at(asked));
        let possible = &self.writes[last_due.unwrap_or(0)..];
        if possible.iter().any(|write| write.value == value && !write.is_refused) {
            return Vec::new();
        }
        let unwritten = if value == ABSENT { Vec::new() } else { self.unwritten(&[value]) };
        match last_due {
            Some(write) if unwritten.is_empty() => vec![self.finding(WriteFault::Lost, write)],
            _ => unwritten,
        }
    }

    fn judge_counter(&mut self, question: Question, start: u64, value: &str) -> Vec<WriteFinding> {
        let most = start + self.writes.len() as u64 - self.refused;
        let least = start + question.acknowledged;
        let finding = |fault, value| vec![WriteFinding { fault, write: None, value }];
        let Some(count) = value.parse::<u64>().ok().filter(|&count| count <= most) else {
            return finding(WriteFault::Invented, format!("the count {value}, after {most} were sent"));
        };
        self.highest_count = self.highest_count.max(count);
        if count < least {
            finding(WriteFault::Lost, format!("the count {least}, which is {count} now"))
        } else if count < question.highest_count {
            finding(WriteFault::Withdrawn, format!("the count {}, which is {count} now", question.highest_count))
        } else {
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests;
