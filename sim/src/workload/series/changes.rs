//! Draws changes of a source, as commands and as their effect on its samples.

use super::gauge::Gauge;
use crate::judge::series::Change;
use crate::random::SeededRandom;
use crate::request::{self, Request};

/// It declares only the source, and so has to get the shards of the destinations while it runs.
const SCRIPT: &str = "#!lua\nreturn redis.pcall(unpack(ARGV))";
/// How far behind the latest sample a late one may be.
const LATENESS_MAX: u64 = 70;

/// A request, and what it does to the source.
pub struct Command {
    pub request: Request,
    pub changes: Vec<Change>,
}

/// Draws the commands of one turn.
pub struct Draft<'a> {
    pub gauge: &'a Gauge,
    /// No sample that was ever sent is later.
    pub latest: &'a mut u64,
    pub random: &'a mut SeededRandom,
}

impl Draft<'_> {
    /// Commands that may run one by one.
    pub fn pipeline(&mut self) -> Vec<Command> {
        let source = self.gauge.source();
        let mut commands = self.changes(&source);
        if self.random.chance(5) {
            let call = [request::parse("EVAL"), vec![SCRIPT.into()], request::parse(&format!("1 {source}"))].concat();
            commands[0].request.splice(..0, call);
        }
        commands
    }

    /// Commands that must run together. One of the series may have another key meanwhile.
    pub fn transaction(&mut self) -> Vec<Command> {
        let (source, spare) = (self.gauge.source(), self.gauge.spare_key());
        let (renamed, written) = match self.random.below(4) {
            0 => (source, spare.clone()),
            1 => (self.random.pick(&self.gauge.destinations()).clone(), source),
            _ => return self.changes(&source),
        };
        let rename =
            |from, to| Command { request: request::parse(&format!("RENAME {from} {to}")), changes: Vec::new() };
        [rename(&renamed, &spare)].into_iter().chain(self.changes(&written)).chain([rename(&spare, &renamed)]).collect()
    }

    fn changes(&mut self, key: &str) -> Vec<Command> {
        (0..*self.random.pick(&[1, 1, 2, 3])).map(|_| self.change(key)).collect()
    }

    fn change(&mut self, key: &str) -> Command {
        let (line, changes) = match self.random.below(10) {
            0 => self.removal(key),
            1 | 2 => self.increment(key),
            3 | 4 => self.additions("TS.MADD", key, 3),
            _ => self.additions("TS.ADD", key, 1),
        };
        Command { request: request::parse(&line), changes }
    }

    fn later_time(&mut self) -> u64 {
        *self.latest += self.random.below(7);
        *self.latest
    }

    fn earlier_time(&mut self) -> u64 {
        self.latest.saturating_sub(self.random.below(LATENESS_MAX))
    }

    fn additions(&mut self, name: &str, key: &str, count: usize) -> (String, Vec<Change>) {
        let (mut line, mut changes) = (name.to_owned(), Vec::new());
        for _ in 0..count {
            let time = if self.random.chance(4) { self.earlier_time() } else { self.later_time() };
            let value = (self.random.below(4000) as f64 - 1000.0) / 4.0;
            line += &format!(" {key} {time} {value}");
            changes.push(Change::Put(time, value));
        }
        (line, changes)
    }

    fn increment(&mut self, key: &str) -> (String, Vec<Change>) {
        let (name, amount) = (*self.random.pick(&["TS.INCRBY", "TS.DECRBY"]), self.random.between(1, 9));
        let time = if self.random.chance(2) { *self.latest } else { self.later_time() };
        (format!("{name} {key} {amount} TIMESTAMP {time}"), vec![Change::Increment(time)])
    }

    /// Half of them reach the last sample, and so may open an earlier bucket again.
    fn removal(&mut self, key: &str) -> (String, Vec<Change>) {
        let to = if self.random.chance(2) { *self.latest } else { self.earlier_time() };
        let from = to.saturating_sub(self.random.below(20));
        (format!("TS.DEL {key} {from} {to}"), vec![Change::Remove(from, to)])
    }
}
