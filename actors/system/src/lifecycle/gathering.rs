//! Decides on how many cores the active connections gather.
//!
//! If other programs use some of the processors, such as the clients themselves, the cores take the rest from each other. Fewer
//! cores then do the same work with fewer wake-ups and larger writes to the log. On a machine with processors to spare no core
//! waits, and all stay in use.

use simurgh_kernel::core::Core;
use simurgh_kernel::processors::{self, ThreadTimes};

/// Below this many processors of load, nothing is to be gained.
const LOAD_MIN: f64 = 0.4;
/// Cores compete for processors if they wait for this share of the time that they run.
const COMPETING: f64 = 0.1;
/// Gathered cores that wait for this share compete with other programs. More threads get more of the processors then.
const DISPLACED: f64 = 0.35;
/// The processors that gathering is expected to save.
const SAVING: f64 = 0.3;
/// With this many idle processors, a further core can run.
const IDLE_MIN: f64 = 0.5;
/// The connections of a round's move are still on their way in the next round.
const SETTLING_ROUNDS: u32 = 1;
/// Rounds without gathering, after it has turned out wrong. The pause doubles each time.
const PAUSE_ROUNDS_MIN: u32 = 5;
const PAUSE_ROUNDS_MAX: u32 = 320;

/// One round's averages, in processors.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    running: f64,
    waiting: f64,
    idle: f64,
}

impl Usage {
    fn is_short_of_processors(self) -> bool {
        self.running >= LOAD_MIN && self.idle < IDLE_MIN && self.waiting >= self.running * COMPETING
    }
}

#[derive(Debug, Default)]
pub(super) struct Gathering {
    /// Whether the cores competed for processors in the last round.
    pub is_short_of_processors: bool,
    /// The number of cores in use, if that is not all.
    gathered_on: Option<usize>,
    /// Rounds until the next decision.
    rounds_to_wait: u32,
    pause_rounds: u32,
    last_times: Option<ThreadTimes>,
    last_idle_ns: Option<u64>,
}

impl Gathering {
    /// Ends a round of `round_ns`, and returns how many of the cores should serve the active connections.
    pub fn cores_in_use(&mut self, cores: &[Core], round_ns: u64) -> usize {
        let usage = self.measure(cores, round_ns).unwrap_or_default();
        self.is_short_of_processors = usage.is_short_of_processors();
        self.decide(cores.len(), usage)
    }

    fn measure(&mut self, cores: &[Core], round_ns: u64) -> Option<Usage> {
        let times_before = self.last_times.take();
        let idle_before = self.last_idle_ns.take();
        let mut times = ThreadTimes::default();
        for core in cores {
            let of_core = core.times()?;
            times.running_ns += of_core.running_ns;
            times.waiting_ns += of_core.waiting_ns;
        }
        self.last_times = Some(times);
        let average = |now: u64, before: u64| now.saturating_sub(before) as f64 / round_ns as f64;
        let running = average(times.running_ns, times_before?.running_ns);
        // This reading is slow on a large machine, so a server at rest does without it.
        if running >= LOAD_MIN / 8.0 {
            self.last_idle_ns = processors::idle_ns();
        }
        Some(Usage {
            running,
            waiting: average(times.waiting_ns, times_before?.waiting_ns),
            // Without the figure, the cores must not gather.
            idle: self.last_idle_ns.zip(idle_before).map_or(f64::INFINITY, |(now, before)| average(now, before)),
        })
    }

    fn decide(&mut self, cores: usize, usage: Usage) -> usize {
        if usage.running < LOAD_MIN {
            self.gathered_on = None;
            self.rounds_to_wait = 0;
            self.pause_rounds = 0;
        } else if self.rounds_to_wait > 0 {
            self.rounds_to_wait -= 1;
        } else if self.gathered_on.is_none() {
            let needed = (usage.running - SAVING).ceil() as usize;
            if needed < cores && usage.is_short_of_processors() {
                self.gathered_on = Some(needed);
                self.rounds_to_wait = SETTLING_ROUNDS;
            }
        } else if usage.idle >= IDLE_MIN || usage.waiting >= usage.running * DISPLACED {
            self.gathered_on = None;
            self.pause_rounds = (self.pause_rounds * 2).clamp(PAUSE_ROUNDS_MIN, PAUSE_ROUNDS_MAX);
            self.rounds_to_wait = self.pause_rounds;
        }
        self.gathered_on.unwrap_or(cores)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Usage = Usage { running: 1.0, waiting: 0.3, idle: 0.2 };

    #[test]
    fn connections_gather_only_if_cores_compete_and_fewer_can_do_their_work() {
        let first_decision = |cores, usage| Gathering::default().decide(cores, usage);
        assert_eq!(first_decision(2, SHORT), 1);
        assert_eq!(first_decision(2, Usage { waiting: 0.02, ..SHORT }), 2);
        assert_eq!(first_decision(2, Usage { running: 1.5, ..SHORT }), 2);
        assert_eq!(first_decision(2, Usage { idle: 0.8, ..SHORT }), 2);
        assert_eq!(first_decision(16, Usage { running: 5.6, waiting: 4.0, idle: 0.0 }), 6);
    }

    #[test]
    fn an_idle_processor_another_program_or_the_end_of_the_load_ends_it() {
        for change in [Usage { idle: 0.8, ..SHORT }, Usage { waiting: 0.5, ..SHORT }, Usage::default()] {
            let mut gathering = Gathering::default();
            assert!((0..10).all(|_| gathering.decide(2, SHORT) == 1));
            assert_eq!(gathering.decide(2, change), 2);
        }
    }

    #[test]
    fn attempts_that_fail_become_rare() {
        let mut gathering = Gathering::default();
        let gathered = (0..1000).filter(|_| gathering.decide(2, Usage { waiting: 0.5, ..SHORT }) == 1);
        assert!(gathered.count() < 20);
    }
}
