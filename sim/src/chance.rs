//! What happens by chance inside a sound server: cores are preempted, commands take time, and rare outcomes come true.

use crate::random::SeededRandom;

/// The chances of one timeline. Each is off at 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Chances {
    /// A core is preempted at one in so many takes and releases of shards.
    pub preemption_one_in: u64,
    /// The same where it hands something to another thread.
    pub handover_one_in: u64,
    /// The time of one step of a command's effort. It is far above the real time, because simulated values are small.
    pub step_ns: u64,
    /// How often each rare outcome may be injected. The bound lets the judges demand progress all the same.
    pub rare_outcomes_max: u64,
}

impl Chances {
    /// Draws each independently.
    pub fn draw(seed: u64) -> Self {
        let mut random = SeededRandom::of(seed, "chances");
        Self {
            preemption_one_in: *random.pick(&[0, 0, 0, 0, 16, 128]),
            step_ns: *random.pick(&[0, 0, 0, 0, 10_000, 100_000]),
            rare_outcomes_max: *random.pick(&[0, 0, 2, 8]),
            handover_one_in: *random.pick(&[0, 0, 0, 0, 32, 256]),
        }
    }

    /// Applies them to all nodes. Each rare outcome gets a rate of its own, so that none always hides another.
    #[cfg(madsim)]
    pub fn put_in_force(self, seed: u64) {
        use simurgh_kernel::simulation::preemption::Preemption;
        use simurgh_protocol::marks::Mark;

        Preemption {
            at_shards_one_in: self.preemption_one_in,
            at_locks_one_in: self.handover_one_in,
            step_ns: self.step_ns,
        }
        .put_in_force();
        let mut outcomes = std::collections::BTreeMap::new();
        Mark::inject_by(move |mark| {
            let (one_in, left, random) = outcomes.entry(mark).or_insert_with(|| {
                let mut random = SeededRandom::of(seed, &format!("{mark:?}"));
                (*random.pick(&[0, 3, 10, 50]), self.rare_outcomes_max, random)
            });
            let is_injected = *left > 0 && random.chance(*one_in);
            *left -= u64::from(is_injected);
            is_injected
        });
    }
}
