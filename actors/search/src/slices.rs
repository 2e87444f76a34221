//! Runs a query in a fiber on its client's core, half a millisecond at a time.
//!
//! The long queries of one core take turns, and the core serves its other connections between any two slices. So a query that turns
//! out to be long loses no work, and fifty of them delay a GET no more than one does.

use simurgh_kernel::fiber::{self, Fiber, Turn};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::knobs::Knob;
use simurgh_search::{Budget, Request};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// A budget asks about every 80 µs.
const QUESTIONS_PER_SLICE: usize = 6;
const SLICE: Duration = Duration::from_micros(500);
/// With `search-on-timeout return`, a query has this long after its limit to make an answer of the hits so far.
const LATE_NS: u64 = 1_000_000_000;

/// What the fiber and its task tell each other.
#[derive(Default)]
struct Signals {
    /// The fiber has suspended because its slice is over.
    has_used_slice: AtomicBool,
    /// The task is being dropped, so the fiber must end without suspending.
    is_abandoned: AtomicBool,
}

/// A query's hold on time.
pub(crate) struct Pace {
    client: Arc<ClientShared>,
    /// `None` in a transaction or script, which cannot take turns.
    signals: Option<Arc<Signals>>,
    began_ns: u64,
    deadline_ns: Cell<u64>,
    questions: Cell<usize>,
}

impl Pace {
    /// For a query that runs in one piece.
    pub fn unsliced(client: Arc<ClientShared>) -> Self {
        let (deadline_ns, questions) = (Cell::new(u64::MAX), Cell::new(0));
        Self { client, signals: None, began_ns: time::monotonic_ns(), deadline_ns, questions }
    }

    /// Counts from the query's beginning. 0 is no limit.
    pub fn set_limit_ms(&self, limit_ms: u64) {
        let limit_ns = if limit_ms == 0 { u64::MAX } else { limit_ms.saturating_mul(1_000_000) };
        self.deadline_ns.set(self.began_ns.saturating_add(limit_ns));
    }

    pub fn is_abandoned(&self) -> bool {
        self.signals.as_ref().is_some_and(|signals| signals.is_abandoned.load(Relaxed))
    }

    fn elapsed_ns(&self) -> u64 {
        if self.is_abandoned() { 0 } else { time::monotonic_ns() - self.began_ns }
    }

    /// Whether the time is up, or nobody waits for the answer.
    fn is_over(&self, deadline_ns: u64) -> bool {
        self.is_abandoned() || self.client.close_asap.load(Relaxed) || time::monotonic_ns() >= deadline_ns
    }

    fn late_deadline_ns(&self) -> u64 {
        self.deadline_ns.get().saturating_add(LATE_NS)
    }

    /// Lets the core serve others if the slice is used up.
    pub fn give_way(&self) {
        let questions = self.questions.get() + 1;
        let signals = self.signals.as_ref().filter(|_| questions >= Knob::DocumentBatch.or(QUESTIONS_PER_SLICE));
        self.questions.set(if signals.is_some() { 0 } else { questions });
        if let Some(signals) = signals.filter(|_| !self.is_abandoned()) {
            signals.has_used_slice.store(true, Relaxed);
            fiber::suspend();
        }
    }

    /// The answer to a budget's question.
    fn may_go_on(&self) -> bool {
        self.give_way();
        !self.is_over(self.deadline_ns.get())
    }

    /// Runs the phases of `request` within one budget.
    pub fn with_budget<R>(&self, request: &Request, run: impl FnOnce(&mut Budget<'_>) -> R) -> R {
        let (mut may_go_on, clock) = (|| self.may_go_on(), || self.elapsed_ns());
        let must_end = || self.is_over(self.late_deadline_ns());
        let budget = Budget::new(&mut may_go_on).with_clock(&clock).with_last_limit(&must_end);
        run(&mut budget.allowing_partial(request.allows_partial_answer()))
    }

    /// Awaits `work`. Returns `None` if the query is over first.
    pub fn wait<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.wait_until(self.deadline_ns.get(), work)
    }

    /// The same for the work on a partial answer.
    pub fn wait_late<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.wait_until(self.late_deadline_ns(), work)
    }

    fn wait_until<T: Send + 'static>(
        &self,
        deadline_ns: u64,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let client = self.client.clone();
        let limited = async move { while_wanted(&client, deadline_ns, work).await };
        self.signals.as_ref().filter(|_| !self.is_abandoned()).and_then(|_| fiber::wait_for(limited)).flatten()
    }
}

/// Awaits `work`. Returns `None` if the deadline comes or the client is gone first.
pub(crate) async fn while_wanted<T>(
    client: &ClientShared,
    deadline_ns: u64,
    work: impl Future<Output = T>,
) -> Option<T> {
    let left = Duration::from_nanos(deadline_ns.saturating_sub(time::monotonic_ns()));
    unless(client.until_killed(), time::timeout(left, work)).await?.ok()
}

/// A suspended fiber would leak its frames, so dropping this lets it end.
struct Suspended<R: Send + 'static> {
    fiber: Option<Fiber<R>>,
    signals: Arc<Signals>,
}

impl<R: Send + 'static> Drop for Suspended<R> {
    fn drop(&mut self) {
        self.signals.is_abandoned.store(true, Relaxed);
        self.fiber.take().filter(|_| !std::thread::panicking()).into_iter().for_each(|fiber| drop(fiber.resume()));
    }
}

/// Runs `query` to its end.
pub(crate) async fn run<R: Send + 'static>(
    node: &Node,
    client: Arc<ClientShared>,
    query: impl FnOnce(&Pace) -> R + Send + 'static,
) -> R {
    let (turns, signals) = (&node.store().indexes().turns[client.core()], Arc::<Signals>::default());
    let pace = Pace { signals: Some(signals.clone()), ..Pace::unsliced(client) };
    let mut turn = fiber::start(move || query(&pace));
    let (mut suspended, mut transient) = (Suspended { fiber: None, signals }, None);
    loop {
        match turn {
            Turn::Ended(result) => return result,
            Turn::Suspended(fiber) => suspended.fiber.insert(fiber).ready().await,
        }
        let mut right = None;
        if suspended.signals.has_used_slice.swap(false, Relaxed) {
            // What a long query holds is soon given back, and must evict no key.
            transient.get_or_insert_with(|| node.store().memory().transient.add_copy());
            right = Some(turns.lock().await);
            core::rest_after(SLICE).await;
        }
        turn = suspended.fiber.take().expect("it was stored above").resume();
        drop(right);
    }
}
