//! Model check of the queued locks as the server uses them: commands, pipelines of scripts that overtake and turn others away,
//! waiting commands that take more shards, long commands, and tasks that wait in the queue or give up.
//!
//! `tests/model/run` runs it; `SIMURGH_SCHEDULES` sets the number of schedules of all tests together.
#![cfg(feature = "model-check")]

mod schedules;

use shuttle::future::block_on;
use shuttle::rand::{Rng, thread_rng};
use shuttle::scheduler::PctScheduler;
use shuttle::sync::{Arc, mpsc};
use shuttle::thread;
use simurgh_kernel::queued_lock::{Detached, Entered, Held, Job, QueuedLocks, Tuning};
use simurgh_protocol::ShardSet;
use std::pin::pin;
use std::task::{Context, Waker};

const SHARDS: usize = 4;
const ALL: ShardSet = ShardSet::of_bits((1 << SHARDS) - 1);
/// Jobs of each thread.
const JOBS: usize = 3;

type Locks = QueuedLocks<ModelShard, Work>;
type ModelHold<'a> = Held<'a, ModelShard, Work>;
/// A thread, and the number of one of its jobs.
type JobId = (usize, usize);

#[derive(Default)]
struct ModelShard {
    /// The job that is in the middle of a change.
    inside: Option<JobId>,
    /// The jobs that have changed this shard, in order.
    seen: Vec<JobId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ThreadRole {
    /// Changes the shards that it has named.
    Command,
    /// Then takes more if they are idle, to serve a waiting command.
    Waker,
    /// Visits other shards beforehand, and then slides on to those of later requests.
    Pipeline,
    /// Two scripts in one hold. Each wants more shards after its first change, and turns waiting jobs away between slices.
    Scripts,
    /// Takes its hold to its own thread, and lets waiters give way.
    Long,
    /// A task that waits for all shards, or waits for some and borrows more.
    Snapshot,
    /// A task that joins the queue and gives up, as after a time-out.
    Impatient,
    /// Turns jobs away and calls holds long without holding anything, which the safe interface permits.
    Outsider,
    /// Shares some shards, and changes nothing.
    Reader,
}

struct Work {
    id: JobId,
    role: ThreadRole,
    named: ShardSet,
    back: mpsc::Sender<HoldOutcome>,
}

/// How a queued job returns to its thread.
enum HoldOutcome {
    /// With the shards that it changed; none if it was turned away.
    Done(ShardSet),
    /// With its hold, because it may have to wait and the releasing thread must not.
    HandedOver(Box<Work>, Detached),
}

fn indices(set: ShardSet) -> impl Iterator<Item = usize> {
    (0..SHARDS).filter(move |index| set.has(*index))
}

fn some_shards() -> ShardSet {
    ShardSet::of_bits(thread_rng().gen_range(1..1 << SHARDS))
}

fn turn_away(locks: &Locks, set: ShardSet) {
    for work in locks.turn_away(set, |_| thread_rng().gen_bool(0.5)) {
        work.back.send(HoldOutcome::Done(ShardSet::EMPTY)).expect("its thread waits");
    }
}

impl Work {
    /// Begins to change these shards, and lets other threads run.
    fn begin(&self, set: ShardSet, held: &mut ModelHold<'_>) -> ShardSet {
        for index in indices(set) {
            let before = held.get(index).inside.replace(self.id);
            assert!(before.is_none_or(|id| id == self.id), "two holders of one shard");
        }
        thread::yield_now();
        set
    }

    fn finish(&self, set: ShardSet, held: &mut ModelHold<'_>) -> ShardSet {
        for index in indices(set) {
            let state = held.get(index);
            assert_eq!(state.inside.take(), Some(self.id), "two holders of one shard");
            state.seen.push(self.id);
        }
        set
    }

    fn command(&self, held: &mut ModelHold<'_>) -> ShardSet {
        let mut changed = self.begin(self.named, held);
        let more = some_shards();
        if self.role == ThreadRole::Waker && held.try_extend(more) {
            changed |= self.begin(more, held);
        }
        if self.role == ThreadRole::Pipeline {
            return self.slide(changed, more, held);
        }
        self.finish(changed, held)
    }

    /// Goes on to the `later` shards. Some steps keep the earlier ones, as a hold with records does.
    fn slide(&self, mut changed: ShardSet, later: ShardSet, held: &mut ModelHold<'_>) -> ShardSet {
        self.finish(changed, held);
        for index in indices(later - changed) {
            if !held.try_take_very_soon(index) {
                break;
            }
            if let Some(done) = indices(held.set()).find(|done| *done != index && thread_rng().gen_bool(0.7)) {
                held.try_release(done);
            }
            self.begin(ShardSet::one(index), held);
            changed |= self.finish(ShardSet::one(index), held);
        }
        changed
    }

    fn scripts(&self, locks: &Locks, held: &mut ModelHold<'_>) -> ShardSet {
        let end_slice = |held: &mut ModelHold<'_>| {
            let (set, detached) = (held.set_with_script_lock(), held.detach());
            locks.note_long(set);
            turn_away(locks, set);
            thread::yield_now();
            held.absorb(detached);
        };
        let mut changed = self.begin(self.named, held);
        for more in [some_shards(), some_shards()] {
            if !held.try_borrow(more) {
                while !held.try_overtake(more) {
                    end_slice(held);
                    block_on(locks.until_overtaken());
                }
            }
            changed |= self.begin(more, held);
            end_slice(held);
        }
        self.finish(changed, held)
    }

    fn at_home(&self, locks: &Locks, held: &mut ModelHold<'_>) -> ShardSet {
        if self.role == ThreadRole::Scripts {
            return self.scripts(locks, held);
        }
        if self.role == ThreadRole::Long {
            locks.note_long(held.set());
        }
        self.command(held)
    }

    fn snapshot(&self, locks: &Locks) -> ShardSet {
        let wanted = if thread_rng().gen_bool(0.5) { ALL } else { self.named };
        let mut held = block_on(locks.claim(wanted));
        self.begin(wanted, &mut held);
        held.try_borrow(some_shards());
        let changed = self.begin(held.set(), &mut held);
        self.finish(changed, &mut held)
    }
}

impl Job<ModelShard> for Work {
    fn run(self: Box<Self>, held: &mut ModelHold<'_>) {
        let back = self.back.clone();
        let outcome = if matches!(self.role, ThreadRole::Scripts | ThreadRole::Long) {
            HoldOutcome::HandedOver(self, held.detach())
        } else {
            HoldOutcome::Done(self.command(held))
        };
        back.send(outcome).expect("its thread waits");
    }
}

/// Reads some shards in any order, as a prefetch does. None of them may be in the middle of a change.
fn prefetch(locks: &Locks) {
    let (mut held, first) = (locks.hold_nothing(), thread_rng().gen_range(0..SHARDS));
    held.try_take_soon(first);
    held.try_take((first + 1) % SHARDS);
    thread::yield_now();
    let state = held.states();
    assert!((0..SHARDS).filter_map(state).all(|state| state.inside.is_none()), "a prefetch beside a change");
}

/// No shared shard may change or be in the middle of a change, even if two threads ask for one slot.
fn read(locks: &Locks, wanted: ShardSet) {
    locks.await_sharing(some_shards());
    let Some(share) = locks.share(thread_rng().gen_range(0..2), wanted) else { return };
    let look = || {
        let states = (0..SHARDS).filter_map(|index| share.get(index));
        Vec::from_iter(states.map(|state| (state.inside, state.seen.len())))
    };
    let before = look();
    assert!(before.iter().all(|(inside, _)| inside.is_none()), "a read beside a change");
    for _ in 0..8 {
        thread::yield_now();
        assert_eq!(look(), before, "a change beside a read");
    }
}

/// Runs one job to its end, as a connection does. Returns the shards that it changed.
fn perform(locks: &Locks, id: JobId, role: ThreadRole) -> ShardSet {
    let (back, outcomes) = mpsc::channel();
    let named =
        if role == ThreadRole::Scripts { ShardSet::one(thread_rng().gen_range(0..SHARDS)) } else { some_shards() };
    let work = Box::new(Work { id, role, named, back });
    let wanted = match role {
        ThreadRole::Command | ThreadRole::Waker | ThreadRole::Long => named,
        ThreadRole::Pipeline => {
            prefetch(locks);
            named
        }
        ThreadRole::Scripts => named | ShardSet::SCRIPT_LOCK,
        ThreadRole::Snapshot => return work.snapshot(locks),
        ThreadRole::Impatient => {
            let mut claim = pin!(locks.claim(named));
            drop(claim.as_mut().poll(&mut Context::from_waker(Waker::noop())));
            thread::yield_now();
            return ShardSet::EMPTY;
        }
        ThreadRole::Reader => {
            read(locks, named);
            return ShardSet::EMPTY;
        }
        ThreadRole::Outsider => {
            locks.note_long(named);
            turn_away(locks, ShardSet::SCRIPT_LOCK | ALL);
            return ShardSet::EMPTY;
        }
    };
    if let Entered::Here(mut held, work) = locks.enter(wanted, work) {
        return work.at_home(locks, &mut held);
    }
    match outcomes.recv().expect("a queued job is never dropped") {
        HoldOutcome::Done(changed) => changed,
        HoldOutcome::HandedOver(work, detached) => work.at_home(locks, &mut locks.attach(detached)),
    }
}

/// One thread for each role. In the end each shard has seen exactly the jobs that report a change, in their order.
fn scenario(roles: &[ThreadRole], spins: u32) {
    let tuning = Tuning { spins, readers: 2, wide: thread_rng().gen_range(2..=SHARDS + 2) };
    let locks = Arc::new(Locks::new((0..SHARDS).map(|_| ModelShard::default()).collect(), tuning));
    let start = |(sender, &role): (usize, &ThreadRole)| {
        let locks = locks.clone();
        thread::spawn(move || std::array::from_fn(|number| perform(&locks, (sender, number), role)))
    };
    let threads: Vec<_> = roles.iter().enumerate().map(start).collect();
    let changed: Vec<[ShardSet; JOBS]> =
        threads.into_iter().map(|thread| thread.join().expect("a thread ends")).collect();
    let mut held = locks.try_hold(ShardSet::SCRIPT_LOCK | ALL).expect("all shards are idle");
    for index in 0..SHARDS {
        for (sender, changed) in changed.iter().enumerate() {
            let seen = held.get(index).seen.iter().filter(|id| id.0 == sender).map(|id| id.1);
            assert!(seen.eq((0..JOBS).filter(|number| changed[*number].has(index))));
        }
    }
}

fn explore(roles: &'static [ThreadRole], spins: u32) {
    shuttle::check_random_with_seed(move || scenario(roles, spins), schedules::seed(), schedules::count());
}

#[test]
fn every_job_runs_once_alone_and_in_order() {
    explore(&[ThreadRole::Command; 3], 1);
    let by_priority = PctScheduler::new_from_seed(schedules::seed(), 3, schedules::count());
    shuttle::Runner::new(by_priority, shuttle::Config::default())
        .run(|| scenario(&[ThreadRole::Command, ThreadRole::Command, ThreadRole::Waker], 0));
}

#[test]
fn pipelines_visit_and_slide_beside_other_holders() {
    explore(&[ThreadRole::Pipeline, ThreadRole::Pipeline, ThreadRole::Command], 1);
    explore(&[ThreadRole::Pipeline, ThreadRole::Scripts, ThreadRole::Snapshot], 1);
}

#[test]
fn a_task_that_gives_up_loses_no_shard() {
    explore(&[ThreadRole::Impatient, ThreadRole::Command, ThreadRole::Snapshot, ThreadRole::Scripts], 1);
}

#[test]
fn waiters_that_give_way_are_served() {
    explore(&[ThreadRole::Long, ThreadRole::Long, ThreadRole::Command, ThreadRole::Snapshot], 1);
    explore(&[ThreadRole::Long, ThreadRole::Scripts, ThreadRole::Pipeline, ThreadRole::Impatient], 0);
}

#[test]
fn scripts_keep_what_they_borrow_while_others_are_turned_away() {
    explore(&[ThreadRole::Scripts, ThreadRole::Command, ThreadRole::Command], 0);
    explore(&[ThreadRole::Scripts, ThreadRole::Scripts, ThreadRole::Command, ThreadRole::Waker], 0);
}

#[test]
fn snapshots_and_scripts_never_wait_for_each_other() {
    explore(&[ThreadRole::Snapshot, ThreadRole::Scripts, ThreadRole::Waker], 0);
}

#[test]
fn turning_away_is_safe_from_any_thread() {
    explore(&[ThreadRole::Outsider, ThreadRole::Command, ThreadRole::Command], 0);
    explore(&[ThreadRole::Outsider, ThreadRole::Scripts, ThreadRole::Command, ThreadRole::Command], 0);
}

#[test]
fn readers_share_shards_with_each_other_alone() {
    explore(&[ThreadRole::Reader, ThreadRole::Reader, ThreadRole::Command, ThreadRole::Pipeline], 1);
    explore(&[ThreadRole::Reader, ThreadRole::Scripts, ThreadRole::Snapshot, ThreadRole::Long], 0);
}
