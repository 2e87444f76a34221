//! Transactions that append to shared lists and read them, by MULTI and EXEC, by a script, or as a single command: each
//! element is appended once in the whole timeline, so that reads reveal the order of the transactions. Lists are
//! replaced often, so that they stay short.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::SimClient;
use crate::judge::append::{ListStep, ListTransaction, TransactionOutcome};
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// So many lists are in use at a time,
const LISTS: u64 = 3;
/// until they have so many elements together.
const ELEMENTS_MAX: u64 = 60;

/// Carries out steps: `a` appends the argument that follows, `r` reads. The first line makes a replica refuse it as a whole.
const SCRIPT: &[u8] = b"#!lua\nlocal replies = {} \
for place, key in ipairs(KEYS) do \
  if ARGV[2 * place - 1] == 'a' then replies[place] = redis.call('RPUSH', key, ARGV[2 * place]) \
  else replies[place] = redis.call('LRANGE', key, 0, -1) end \
end \
return replies";

/// Records the transactions of all clients.
#[derive(Debug, Clone, Default)]
pub struct AppendRecorder(Arc<Mutex<Pages>>);

#[derive(Debug, Default)]
struct Pages {
    history: Vec<ListTransaction>,
    elements: u64,
}

impl AppendRecorder {
    /// Everything, in the order sent.
    pub fn history(&self) -> Vec<ListTransaction> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).history.clone()
    }

    /// Draws a transaction's steps and notes that it begins.
    fn begin(&self, random: &mut SeededRandom, count: u64) -> (usize, Vec<ListStep>) {
        let mut pages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut steps = Vec::new();
        for _ in 0..count {
            let key = pages.elements / ELEMENTS_MAX * LISTS + random.below(LISTS);
            steps.push(if random.chance(2) {
                pages.elements += 1;
                ListStep::Append { key, element: pages.elements, length: None }
            } else {
                ListStep::Read { key, list: None }
            });
        }
        (pages.push(steps.clone()), steps)
    }

    /// Notes that all lists are about to be read.
    fn begin_last(&self) -> (usize, Vec<ListStep>) {
        let mut pages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let keys = 0..(pages.elements / ELEMENTS_MAX + 1) * LISTS;
        let steps: Vec<ListStep> = keys.map(|key| ListStep::Read { key, list: None }).collect();
        (pages.push(steps.clone()), steps)
    }

    fn end(&self, index: usize, outcome: TransactionOutcome, steps: Vec<ListStep>) {
        let mut pages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let one = &mut pages.history[index];
        (one.outcome, one.steps) = (outcome, steps);
        one.completed_ns = Some(time::monotonic_ns());
    }
}

impl Pages {
    fn push(&mut self, steps: Vec<ListStep>) -> usize {
        let invoked_ns = time::monotonic_ns();
        self.history.push(ListTransaction {
            steps,
            outcome: TransactionOutcome::Unknown,
            invoked_ns,
            completed_ns: None,
        });
        self.history.len() - 1
    }
}

/// How a transaction is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransactionForm {
    /// MULTI and EXEC.
    Queued,
    /// MULTI and DISCARD.
    Discarded,
    /// MULTI and EXEC with an unknown command in between.
    Spoilt,
    /// EVAL.
    Script,
    /// The one step as it is.
    Plain,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, book: AppendRecorder, index: u64) {
    let mut worker = Worker::new(&world, format!("append-{index}"), world.client());
    while worker.begin_turn().await {
        let way = *worker.random.pick(&[
            TransactionForm::Queued,
            TransactionForm::Queued,
            TransactionForm::Script,
            TransactionForm::Script,
            TransactionForm::Plain,
            TransactionForm::Discarded,
            TransactionForm::Spoilt,
        ]);
        let count = if way == TransactionForm::Plain { 1 } else { worker.random.between(1, 4) };
        let (place, steps) = book.begin(&mut worker.random, count);
        let done = transact(&world, &book, &worker.name, &mut worker.client, (place, way, steps)).await;
        worker.end_turn(done).await;
    }
}

/// Reads all lists, as the last transaction.
pub async fn look(world: &SimWorld, book: &AppendRecorder, client: &mut SimClient) -> io::Result<()> {
    let (place, steps) = book.begin_last();
    transact(world, book, "last look", client, (place, TransactionForm::Queued, steps)).await
}

async fn transact(
    world: &SimWorld,
    book: &AppendRecorder,
    name: &str,
    client: &mut SimClient,
    (place, way, steps): (usize, TransactionForm, Vec<ListStep>),
) -> io::Result<()> {
    world.trace.note(name, format_args!("{way:?} {steps:?}"));
    let requests = requests(way, &steps, if world.options.groups > 1 { tagged_name_of } else { name_of });
    client.send_all(&requests).await?;
    let mut reply = Value::Null;
    for _ in 0..requests.len() {
        reply = client.receive().await?;
    }
    world.trace.note(name, format_args!("{reply:?}"));
    let replies = match (way, reply) {
        (TransactionForm::Discarded, Value::Simple(_)) => {
            book.end(place, TransactionOutcome::Aborted, steps);
            return Ok(());
        }
        (TransactionForm::Spoilt, Value::Error(text)) if text.starts_with(b"EXECABORT") => {
            book.end(place, TransactionOutcome::Aborted, steps);
            return Ok(());
        }
        (TransactionForm::Queued | TransactionForm::Script, Value::Array(replies)) => replies,
        (TransactionForm::Plain, reply) => vec![reply],
        // It may have been refused, or have failed in the middle.
        (_, Value::Error(_)) => return Ok(()),
        (_, other) => {
            world.find(Finding::Broken, format!("{name} gets {other:?} for {way:?}"));
            return Ok(());
        }
    };
    if replies.iter().any(|reply| matches!(reply, Value::Error(_))) {
        return Ok(());
    }
    match told(&steps, &replies) {
        Some(told) => {
            tally::serialized(told.len());
            book.end(place, TransactionOutcome::Committed, told);
        }
        None => world.find(Finding::Broken, format!("{name} gets {replies:?} for {steps:?}")),
    }
    Ok(())
}

fn requests(way: TransactionForm, steps: &[ListStep], name_of: fn(u64) -> String) -> Vec<Vec<Vec<u8>>> {
    let words = |words: &[&str]| words.iter().map(|word| word.as_bytes().to_vec()).collect::<Vec<_>>();
    let commands = steps.iter().map(|step| match step {
        ListStep::Append { key, element, .. } => words(&["RPUSH", &name_of(*key), &element.to_string()]),
        ListStep::Read { key, .. } => words(&["LRANGE", &name_of(*key), "0", "-1"]),
    });
    match way {
        TransactionForm::Plain => commands.collect(),
        TransactionForm::Queued => [words(&["MULTI"])].into_iter().chain(commands).chain([words(&["EXEC"])]).collect(),
        TransactionForm::Discarded => {
            [words(&["MULTI"])].into_iter().chain(commands).chain([words(&["DISCARD"])]).collect()
        }
        TransactionForm::Spoilt => {
            let spoils = [words(&["SPOIL", "it"]), words(&["EXEC"])];
            [words(&["MULTI"])].into_iter().chain(commands).chain(spoils).collect()
        }
        TransactionForm::Script => {
            let mut request = vec![b"EVAL".to_vec(), SCRIPT.to_vec(), steps.len().to_string().into_bytes()];
            request.extend(steps.iter().map(|step| match step {
                ListStep::Append { key, .. } | ListStep::Read { key, .. } => name_of(*key).into_bytes(),
            }));
            for step in steps {
                request.extend(match step {
                    ListStep::Append { element, .. } => words(&["a", &element.to_string()]),
                    ListStep::Read { .. } => words(&["r", ""]),
                });
            }
            vec![request]
        }
    }
}

/// The key of a list.
pub fn name_of(key: u64) -> String {
    format!("append:{key}")
}

/// The key of a list where there are several groups. A transaction's lists must lie in one.
fn tagged_name_of(key: u64) -> String {
    format!("{{append}}:{key}")
}

/// The steps with their results filled in, if the replies have the right types.
fn told(steps: &[ListStep], replies: &[Value]) -> Option<Vec<ListStep>> {
    if steps.len() != replies.len() {
        return None;
    }
    let told = steps.iter().zip(replies).map(|(step, reply)| match (step, reply) {
        (ListStep::Append { key, element, .. }, Value::Integer(length)) => {
            Some(ListStep::Append { key: *key, element: *element, length: Some(u64::try_from(*length).ok()?) })
        }
        (ListStep::Read { key, .. }, Value::Array(elements)) => {
            let list = elements.iter().map(|element| match element {
                Value::Bulk(text) => std::str::from_utf8(text).ok()?.parse().ok(),
                _ => None,
            });
            Some(ListStep::Read { key: *key, list: Some(list.collect::<Option<_>>()?) })
        }
        _ => None,
    });
    told.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_of_every_kind_are_understood_and_others_are_not() {
        let steps = [ListStep::Append { key: 1, element: 5, length: None }, ListStep::Read { key: 1, list: None }];
        let list = Value::Array(vec![Value::Bulk(b"5".to_vec())]);
        let told_steps = vec![
            ListStep::Append { key: 1, element: 5, length: Some(1) },
            ListStep::Read { key: 1, list: Some(vec![5]) },
        ];
        assert_eq!(told(&steps, &[Value::Integer(1), list.clone()]), Some(told_steps));
        assert_eq!(told(&steps, &[Value::Integer(1)]), None);
        assert_eq!(told(&steps, &[list, Value::Integer(1)]), None);
    }

    #[test]
    fn every_way_names_every_step() {
        let steps = [ListStep::Append { key: 1, element: 5, length: None }, ListStep::Read { key: 2, list: None }];
        for (way, count) in [
            (TransactionForm::Queued, 4),
            (TransactionForm::Discarded, 4),
            (TransactionForm::Spoilt, 5),
            (TransactionForm::Script, 1),
            (TransactionForm::Plain, 2),
        ] {
            let requests = requests(way, &steps, name_of);
            assert_eq!(requests.len(), count);
            let words = requests.concat();
            for word in ["append:1", "append:2", "5"] {
                assert!(words.iter().any(|found| found == word.as_bytes()), "{way:?} {word}");
            }
        }
    }
}
