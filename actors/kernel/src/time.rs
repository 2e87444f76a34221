//! Clocks and sleeping. The monotonic clock measures durations and never steps. The wall clock decides expiry and may
//! step. The pure crates get both as plain numbers. In the simulator both are virtual.

use std::time::Duration;

#[cfg(madsim)]
mod timer;

pub use source::{lease_ns, monotonic_ns, stand_still, thread_cpu_ns, ticks, ticks_to_ns, wall_us};
#[cfg(madsim)]
pub use timer::{sleep, timeout};
#[cfg(not(madsim))]
pub use tokio::time::sleep;

/// Whole seconds since a reading of the monotonic clock.
#[must_use]
pub fn seconds_since(then_ns: u64) -> u64 {
    monotonic_ns().saturating_sub(then_ns) / 1_000_000_000
}

/// The monotonic clock in milliseconds.
#[must_use]
pub fn monotonic_ms() -> i64 {
    (monotonic_ns() / 1_000_000) as i64
}

/// What [`monotonic_ns`] will read in `milliseconds`; its present reading for a negative number.
pub fn monotonic_in(milliseconds: i64) -> u64 {
    monotonic_ns().saturating_add(u64::try_from(milliseconds).unwrap_or(0).saturating_mul(1_000_000))
}

/// Milliseconds since the Unix epoch: the unit of every expiry.
pub fn wall_ms() -> i64 {
    wall_us() / 1000
}

/// Sleeps until [`monotonic_ns`] reads at least `deadline_ns`; returns at once when it already does.
pub async fn sleep_until(deadline_ns: u64) {
    let now = monotonic_ns();
    if deadline_ns > now {
        sleep(Duration::from_nanos(deadline_ns - now)).await;
    }
}

/// Blocks the thread for tens of microseconds, below the timer's resolution. Use it only on a thread without other tasks.
pub async fn moment() {
    const MOMENT: Duration = Duration::from_micros(20);
    #[cfg(not(madsim))]
    #[expect(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]
    std::thread::sleep(MOMENT);
    #[cfg(madsim)]
    sleep(MOMENT).await;
}

/// The future did not finish in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("deadline passed")]
pub struct Elapsed;

/// Waits for `future`, at most for `limit`.
#[cfg(not(madsim))]
pub async fn timeout<F: Future>(limit: Duration, future: F) -> Result<F::Output, Elapsed> {
    tokio::time::timeout(limit, future).await.map_err(|_| Elapsed)
}

/// Waits for `future`, at most until [`monotonic_ns`] reads the deadline, if there is one.
pub async fn until_deadline(deadline_ns: Option<u64>, future: impl Future<Output = ()>) {
    match deadline_ns.map(|deadline_ns| Duration::from_nanos(deadline_ns.saturating_sub(monotonic_ns()))) {
        Some(left) => _ = Box::pin(timeout(left, future)).await,
        None => future.await,
    }
}

/// Prepares the clocks, so that the first reading is not slower than the others (calibrating the cycle counter takes some
/// milliseconds). Call once when the process starts.
pub fn prepare() {
    let start = ticks();
    let _ = (ticks_to_ns(start, ticks()), monotonic_ns());
}

#[cfg(not(madsim))]
mod source {
    //! The operating system's clocks.
    #![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

    use nix::time::ClockId;
    use std::sync::LazyLock;
    use std::time::Duration;

    static START: LazyLock<u64> = LazyLock::new(|| clock_ns(ClockId::CLOCK_MONOTONIC));
    static COUNTER: LazyLock<CycleCounter> = LazyLock::new(|| {
        let clock = quanta::Clock::new();
        CycleCounter { tick_ns: clock.delta_as_nanos(0, 1 << 32), clock }
    });

    struct CycleCounter {
        clock: quanta::Clock,
        /// Nanoseconds of one tick, with 32 bits behind the point.
        tick_ns: u64,
    }

    /// Nanoseconds since the process (or the simulation) began. Never goes backwards.
    pub fn monotonic_ns() -> u64 {
        let start = *START;
        clock_ns(ClockId::CLOCK_MONOTONIC).saturating_sub(start)
    }

    /// Nanoseconds of a clock that goes on while the machine is suspended. Only differences mean anything.
    #[inline]
    pub fn lease_ns() -> u64 {
        clock_ns(crate::os::figures::SUSPENSION_CLOCK)
    }

    /// Asks the C library, because rustix finds no vDSO in a static binary and would make a system call each time.
    fn read_clock(clock: ClockId) -> libc::timespec {
        *clock.now().expect("every system has these clocks").as_ref()
    }

    fn clock_ns(clock: ClockId) -> u64 {
        let now = read_clock(clock);
        now.tv_sec.cast_unsigned() * 1_000_000_000 + now.tv_nsec.cast_unsigned()
    }

    /// The processor time of the calling thread in nanoseconds. Reading it is a system call.
    pub fn thread_cpu_ns() -> u64 {
        clock_ns(ClockId::CLOCK_THREAD_CPUTIME_ID)
    }

    /// Microseconds since the Unix epoch.
    pub fn wall_us() -> i64 {
        let now = read_clock(ClockId::CLOCK_REALTIME);
        now.tv_sec.saturating_mul(1_000_000).saturating_add(now.tv_nsec / 1000).max(0)
    }

    /// Blocks the thread for DEBUG SLEEP. Returns false in the simulator, where all nodes share one thread; the caller then
    /// sleeps instead.
    #[must_use]
    pub fn stand_still(duration: Duration) -> bool {
        std::thread::sleep(duration);
        true
    }

    /// The processor's cycle counter: a few nanoseconds to read, for timing single commands. Only differences mean anything,
    /// and only after [`ticks_to_ns`].
    #[inline]
    pub fn ticks() -> u64 {
        COUNTER.clock.raw()
    }

    /// How many nanoseconds lie between two readings of [`ticks`].
    #[inline]
    pub fn ticks_to_ns(start: u64, end: u64) -> u64 {
        ((u128::from(end.saturating_sub(start)) * u128::from(COUNTER.tick_ns)) >> 32) as u64
    }
}

#[cfg(madsim)]
mod source {
    //! Virtual time. Each machine has its own wall clock, which may be offset, drift or step.
    #![allow(missing_docs, reason = "the real clocks document these")]

    use std::cell::RefCell;
    use std::collections::BTreeMap;
    use std::time::{Duration, UNIX_EPOCH};

    use madsim::task::NodeId;
    use madsim::time::TimeHandle;
    use simurgh_protocol::planted;

    /// How a machine's wall clock differs from the true time.
    #[derive(Clone, Copy)]
    struct Clock {
        offset_us: i64,
        /// Microseconds gained in each second.
        drift_ppm: i64,
        /// When the clock was last set.
        set_ns: u64,
    }

    impl Clock {
        fn error_us(self, now_ns: u64) -> i64 {
            let since_ms = i64::try_from((now_ns - self.set_ns) / 1_000_000).unwrap_or(i64::MAX);
            self.offset_us + since_ms * self.drift_ppm / 1000
        }
    }

    /// How long a machine has been paused.
    #[derive(Clone, Copy, Default)]
    struct Pauses {
        ended_ns: u64,
        /// When the present one began.
        since_ns: Option<u64>,
    }

    impl Pauses {
        fn total_ns(self) -> u64 {
            self.ended_ns + self.since_ns.map_or(0, |since_ns| monotonic_ns() - since_ns)
        }
    }

    thread_local! {
        static PAUSES: RefCell<BTreeMap<NodeId, Pauses>> = const { RefCell::new(BTreeMap::new()) };
        static CLOCKS: RefCell<BTreeMap<NodeId, Clock>> = const { RefCell::new(BTreeMap::new()) };
        /// The nanoseconds that each machine's clock for leases gains in a microsecond.
        static LEASE_GAINS: RefCell<BTreeMap<NodeId, i64>> = const { RefCell::new(BTreeMap::new()) };
    }

    pub fn monotonic_ns() -> u64 {
        u64::try_from(TimeHandle::current().elapsed().as_nanos()).expect("a simulation is short")
    }

    pub fn lease_ns() -> u64 {
        lease_ns_of(madsim::plugin::node())
    }

    pub fn lease_ns_of(machine: NodeId) -> u64 {
        let gain = LEASE_GAINS.with_borrow(|gains| gains.get(&machine).copied().unwrap_or(0));
        let now_ns = monotonic_ns();
        planted!(SuspendedClock, let now_ns = now_ns - pauses_of(machine).total_ns());
        now_ns / 1000 * (1000 + gain).cast_unsigned()
    }

    fn pauses_of(machine: NodeId) -> Pauses {
        PAUSES.with_borrow(|pauses| pauses.get(&machine).copied().unwrap_or_default())
    }

    pub fn set_paused(machine: NodeId, is_paused: bool) {
        let now = Pauses { ended_ns: pauses_of(machine).total_ns(), since_ns: is_paused.then(monotonic_ns) };
        PAUSES.with_borrow_mut(|pauses| pauses.insert(machine, now));
    }

    pub fn set_lease_gain(machine: NodeId, per_thousand: i64) {
        LEASE_GAINS.with_borrow_mut(|gains| gains.insert(machine, per_thousand));
    }

    /// Simulated work takes no time.
    pub fn thread_cpu_ns() -> u64 {
        0
    }

    pub fn wall_us() -> i64 {
        let leak_us = if crate::sim_hooks::leaks(crate::sim_hooks::Leak::Clock) { real_us() } else { 0 };
        wall_us_of(madsim::plugin::node()) + leak_us
    }

    /// The microseconds of the real clock, for a planted leak of real time.
    #[cold]
    fn real_us() -> i64 {
        let uptime = std::fs::read_to_string("/proc/uptime").unwrap_or_default();
        let hundredths = uptime.split(' ').next().and_then(|text| text.rsplit('.').next()?.parse::<i64>().ok());
        hundredths.unwrap_or(0) * 10_000
    }

    /// The wall clock of a machine.
    pub fn wall_us_of(machine: NodeId) -> i64 {
        let since_epoch = TimeHandle::current().now_time().duration_since(UNIX_EPOCH).unwrap_or_default();
        let true_us = i64::try_from(since_epoch.as_micros()).unwrap_or(i64::MAX);
        true_us + CLOCKS.with_borrow(|clocks| clocks.get(&machine).map_or(0, |clock| clock.error_us(monotonic_ns())))
    }

    /// Steps a machine's wall clock by so much, and lets it drift from then on.
    pub fn step_clock(machine: NodeId, step_us: i64, drift_ppm: i64) {
        let set_ns = monotonic_ns();
        CLOCKS.with_borrow_mut(|clocks| {
            let offset_us = clocks.get(&machine).map_or(0, |clock| clock.error_us(set_ns)) + step_us;
            clocks.insert(machine, Clock { offset_us, drift_ppm, set_ns });
        });
    }

    pub fn stand_still(_duration: Duration) -> bool {
        false
    }

    pub fn ticks() -> u64 {
        monotonic_ns()
    }

    pub fn ticks_to_ns(start: u64, end: u64) -> u64 {
        end.saturating_sub(start)
    }
}

#[cfg(madsim)]
pub(crate) use source::{lease_ns_of, set_lease_gain, set_paused, step_clock, wall_us_of};

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn ticks_agree_with_the_monotonic_clock() {
        prepare();
        // The thread can lose its processor between two readings, so the clock is read on both sides of the ticks.
        let read = || (monotonic_ns(), ticks(), monotonic_ns());
        let (before_start, start, after_start) = read();
        while monotonic_ns() - after_start < 20_000_000 {
            std::hint::spin_loop();
        }
        let (before_end, end, after_end) = read();
        let measured = ticks_to_ns(start, end);
        let allowed = (before_end - after_start) * 9 / 10..(after_end - before_start) * 11 / 10;
        assert!(allowed.contains(&measured), "{measured} ns by ticks, {allowed:?} ns by the clock");
    }

    #[test]
    fn wall_clock_is_in_milliseconds_of_this_century() {
        assert!(wall_ms() > 1_700_000_000_000 && wall_ms() < 4_100_000_000_000);
        assert!(wall_us() / 1000 - wall_ms() < 1000);
    }
}
