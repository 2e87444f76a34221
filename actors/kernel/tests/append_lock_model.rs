//! Model check of the log's lock: threads append with and without the mutex, while a writer takes the buffer away.
//!
//! `tests/model/run` runs it.
#![cfg(feature = "model-check")]

mod schedules;

use shuttle::rand::{Rng, thread_rng};
use shuttle::sync::Arc;
use shuttle::thread;
use simurgh_kernel::append_lock::{AppendLock, Appendable, Offer};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const THREADS: u8 = 3;
const RECORDS: u8 = 4;

/// The appends without the mutex, in all schedules.
static UNLOCKED: AtomicU64 = AtomicU64::new(0);

/// A byte of a record is odd or even, as the tag that it was appended with.
#[derive(Default)]
struct ModelLog {
    file: Vec<u8>,
    buffer: Vec<u8>,
    tag: u8,
    appends: u64,
}

impl ModelLog {
    fn end(&self) -> u64 {
        (self.file.len() + self.buffer.len()) as u64
    }

    fn write(&mut self) {
        let next = Vec::with_capacity(thread_rng().gen_range(0..16));
        self.file.extend(std::mem::replace(&mut self.buffer, next));
    }
}

impl Appendable for ModelLog {
    fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.buffer
    }

    fn offer(&self) -> Option<Offer> {
        Some(Offer { tag: self.tag.into(), position: self.end() })
    }

    fn note_appended(&mut self, bytes: usize, appends: u64) {
        assert!(self.buffer.iter().rev().take(bytes).all(|byte| byte % 2 == self.tag), "a record has another tag");
        self.appends += appends;
        UNLOCKED.fetch_add(appends, Relaxed);
    }
}

/// Returns the record with the position after it.
fn append(log: &AppendLock<ModelLog>, number: u8) -> (u64, Vec<u8>) {
    let tag = u8::from(thread_rng().gen_bool(0.2));
    let record = vec![2 * number + tag; thread_rng().gen_range(1..4)];
    let position = log.try_append(tag.into(), &record).unwrap_or_else(|| {
        let mut log = log.lock();
        log.buffer.extend(&record);
        log.tag = tag;
        log.appends += 1;
        log.end()
    });
    (position, record)
}

fn scenario() {
    let log = Arc::new(AppendLock::new(ModelLog::default()));
    let start = |sender| {
        let log = log.clone();
        thread::spawn(move || Vec::from_iter((0..RECORDS).map(|number| append(&log, sender * RECORDS + number))))
    };
    let threads: Vec<_> = (0..THREADS).map(start).collect();
    (0..4).for_each(|_| log.lock().write());
    let appended: Vec<_> = threads.into_iter().map(|thread| thread.join().expect("a thread ends")).collect();
    assert!(appended.iter().all(|records| records.is_sorted()));
    let mut records = appended.concat();
    records.sort();
    let mut expected = Vec::new();
    for (position, record) in records {
        expected.extend(record);
        assert_eq!(expected.len() as u64, position);
    }
    let mut log = log.lock();
    log.write();
    assert_eq!((&log.file, log.appends), (&expected, u64::from(THREADS * RECORDS)));
}

#[test]
fn every_record_is_written_once_and_ends_at_its_position() {
    shuttle::check_random_with_seed(scenario, schedules::seed(), schedules::count());
    assert!(UNLOCKED.load(Relaxed) > 0, "no append went without the mutex");
}
