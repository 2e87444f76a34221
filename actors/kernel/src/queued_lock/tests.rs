//! The order of the queue, step by step on one thread.

use super::*;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

/// A job that writes its name into the state of each of its locks.
struct Named(char);

impl Job<String> for Named {
    fn run(self: Box<Self>, held: &mut Held<'_, String, Self>) {
        held.set().iter().for_each(|index| held.get(index).push(self.0));
    }
}

type Locks = QueuedLocks<String, Named>;

fn three_locks() -> Locks {
    QueuedLocks::new(vec![String::new(); 3], Tuning { readers: 1, spins: 0, wide: 3 })
}

fn hold(locks: &Locks, bits: u64) -> Held<'_, String, Named> {
    locks.try_hold(ShardSet::of_bits(bits)).expect("they are idle")
}

fn hold_for_long(locks: &Locks, bits: u64) -> Held<'_, String, Named> {
    let held = hold(locks, bits);
    locks.note_long(held.set());
    held
}

fn queue(locks: &Locks, bits: u64, name: char) {
    assert!(matches!(locks.enter(ShardSet::of_bits(bits), Box::new(Named(name))), Entered::Queued));
}

fn poll<F: Future + Unpin>(future: &mut F) -> Poll<F::Output> {
    Pin::new(future).poll(&mut Context::from_waker(Waker::noop()))
}

fn histories(locks: &Locks) -> [String; 3] {
    let mut held = hold(locks, 0b111);
    [0, 1, 2].map(|index| held.get(index).clone())
}

#[test]
fn jobs_and_tasks_are_served_in_the_order_of_their_arrival() {
    let locks = three_locks();
    let first = hold(&locks, 0b001);
    queue(&locks, 0b011, 'a');
    let mut task = locks.claim(locks.all());
    assert!(poll(&mut task).is_pending());
    queue(&locks, 0b100, 'b');
    queue(&locks, 0b111, 'c');
    drop(first);
    let Poll::Ready(mut held) = poll(&mut task) else { panic!("the task is next") };
    Box::new(Named('t')).run(&mut held);
    drop(held);
    assert_eq!(histories(&locks), ["atc", "atc", "tbc"]);
}

#[test]
fn a_dropped_claim_passes_its_locks_on_whether_it_was_served_or_not() {
    for is_served in [false, true] {
        let locks = three_locks();
        let mut first = hold(&locks, 0b001);
        let mut task = locks.claim(locks.all());
        assert!(poll(&mut task).is_pending());
        queue(&locks, 0b110, 'a');
        if is_served {
            first.let_go();
        }
        drop((task, first));
        assert_eq!(histories(&locks), ["", "a", "a"]);
    }
}

#[test]
fn a_waiter_gives_way_to_a_long_hold_and_keeps_its_place() {
    let locks = three_locks();
    let long = hold(&locks, 0b010);
    queue(&locks, 0b111, 'a');
    queue(&locks, 0b001, 'b');
    queue(&locks, 0b110, 'c');
    locks.note_long(long.set());
    drop(hold(&locks, 0b101));
    drop(long);
    assert_eq!(histories(&locks), ["ba", "ac", "ac"]);
    assert_eq!(locks.held_for_long(), ShardSet::EMPTY);
}

#[test]
fn long_holds_that_overlap_do_not_starve_a_waiter() {
    let locks = three_locks();
    let mut long = hold_for_long(&locks, 0b001);
    queue(&locks, 0b111, 'a');
    for bits in [0b010, 0b001, 0b010, 0b001] {
        drop(std::mem::replace(&mut long, hold_for_long(&locks, bits)));
    }
    assert!(locks.try_hold_one(1).is_none(), "the waiter has given way often enough");
    queue(&locks, 0b110, 'b');
    assert!(locks.try_hold_one(2).is_some(), "a lock without long holds stays in service");
    drop(long);
    assert_eq!(histories(&locks), ["a", "ab", "ab"]);
}

#[test]
fn the_holder_of_the_script_lock_overtakes_all_waiters() {
    let locks = three_locks();
    let mut script = locks.try_hold(ShardSet::SCRIPT_LOCK | ShardSet::one(1)).unwrap();
    let reader = hold(&locks, 0b100);
    queue(&locks, 0b100, 'a');
    queue(&locks, 0b011, 'b');
    assert!(!script.try_overtake(locks.all()), "the reader has lock 2");
    drop(reader);
    assert!(script.try_overtake(locks.all()));
    Box::new(Named('s')).run(&mut script);
    drop(script);
    assert_eq!(histories(&locks), ["sb", "sb", "sa"]);
}

#[test]
fn a_job_that_is_turned_away_releases_only_what_nobody_has_borrowed() {
    let locks = three_locks();
    let mut script = hold(&locks, 0b010);
    queue(&locks, 0b111, 'a');
    assert!(script.try_borrow(ShardSet::one(0)));
    assert_eq!(locks.turn_away(ShardSet::one(1), |_| true).len(), 1);
    assert!(locks.try_hold_one(0).is_none(), "a second holder of lock 0");
    assert!(locks.try_hold_one(2).is_some());
}

#[test]
fn wide_holds_leave_the_lanes_alone_until_a_narrow_one_comes() {
    let locks = three_locks();
    assert!(poll(&mut locks.claim(locks.all())).is_ready());
    drop(hold(&locks, 0b010));
    assert_eq!([0, 1, 2].map(|index| locks.lane(index).is_watched()), [true, false, true]);
    assert!(poll(&mut locks.claim(locks.all())).is_ready());
}

#[test]
#[should_panic(expected = "what is attached is of these locks")]
fn a_hold_of_dropped_locks_does_not_fit_their_successor() {
    let detached = hold(&three_locks(), 0b001).detach();
    drop(three_locks().attach(detached));
}

/// The model check's schedules are too short for a waiter to lose its patience.
#[test]
fn every_claim_is_served_in_long_random_histories() {
    for seed in 1..=300_u64 {
        let mut state = seed;
        let mut draw = |below: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % below
        };
        let locks = Locks::new(vec![String::new(); 6], Tuning { readers: 1, spins: 0, wide: 2 + draw(6) });
        let mut claims = Vec::new();
        let mut holds: Vec<Held<'_, String, Named>> = Vec::new();
        for step in 0..700 {
            let some = ShardSet::of_bits(draw(64) as u64);
            let place = draw(holds.len().max(1));
            match if step < 600 { draw(20) } else { 19 } {
                0..2 if claims.len() < 12 => claims.push(locks.claim(some)),
                2..11 if claims.len() < 12 => claims.push(locks.claim(ShardSet::one(draw(6)))),
                11 if !claims.is_empty() && draw(4) == 0 => drop(claims.remove(draw(claims.len()))),
                12 if !holds.is_empty() => _ = holds[place].try_borrow(some),
                13.. if !holds.is_empty() => drop(holds.remove(place)),
                _ => {}
            }
            let mut index = 0;
            while index < claims.len() {
                let Poll::Ready(held) = poll(&mut claims[index]) else {
                    index += 1;
                    continue;
                };
                assert!(holds.iter().all(|other| !other.set().meets(held.set())), "seed {seed}: two holders");
                if draw(4) > 0 {
                    locks.note_long(held.set());
                }
                holds.push(held);
                drop(claims.remove(index));
                index = 0;
            }
            assert!(claims.is_empty() || !holds.is_empty(), "seed {seed}: a claim waits for nobody");
        }
        assert!(locks.held_for_long().is_empty() && locks.try_hold(locks.all()).is_some(), "seed {seed}");
    }
}
