//! A second, independent check that one hold at a time uses a lock, in builds with debug assertions.
//!
//! A lock records the thread whose hold first touches its state, until that hold ends. If another hold touches the
//! state meanwhile, the node stops. Release builds have empty types here, and pay nothing.

pub(super) use mode::{Occupancy, Visits};

#[cfg(debug_assertions)]
mod mode {
    use crate::core::AbortOnUnwind;
    use simurgh_protocol::{SHARDS_MAX, ShardSet};
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    const VACANT: usize = 0;

    /// The thread that is using each lock. Relaxed, so that the check adds no ordering that could hide a fault.
    pub struct Occupancy([AtomicUsize; SHARDS_MAX]);

    /// The locks that one hold has touched.
    #[derive(Debug, Default)]
    pub struct Visits(ShardSet);

    /// A number that no other running thread has.
    fn this_thread() -> usize {
        thread_local!(static MARK: u8 = const { 0 });
        MARK.with(|mark| std::ptr::from_ref(mark).addr())
    }

    impl Occupancy {
        pub fn new() -> Self {
            Self([const { AtomicUsize::new(VACANT) }; SHARDS_MAX])
        }

        pub fn enter(&self, index: usize, visits: &mut Visits) {
            if let Err(other) = self.try_enter(index, visits) {
                let _stop = AbortOnUnwind::new();
                panic!("two holders of lock {index}: thread {:#x} entered beside thread {other:#x}", this_thread());
            }
        }

        fn try_enter(&self, index: usize, visits: &mut Visits) -> Result<(), usize> {
            if !visits.0.has(index) {
                self.0[index].compare_exchange(VACANT, this_thread(), Relaxed, Relaxed)?;
                visits.0.insert(index);
            }
            Ok(())
        }

        pub fn leave(&self, visits: &mut Visits) {
            std::mem::take(&mut visits.0).iter().for_each(|index| self.0[index].store(VACANT, Relaxed));
        }
    }

    impl Visits {
        pub fn absorb(&mut self, other: &mut Self) {
            self.0 |= std::mem::take(&mut other.0);
        }
    }

    #[test]
    fn a_second_hold_is_noticed_until_the_first_has_left() {
        let (occupancy, mut first, mut second) = (Occupancy::new(), Visits::default(), Visits::default());
        assert_eq!(occupancy.try_enter(3, &mut first), Ok(()));
        assert_eq!(occupancy.try_enter(3, &mut first), Ok(()));
        assert_eq!(occupancy.try_enter(3, &mut second), Err(this_thread()));
        occupancy.leave(&mut first);
        assert_eq!(occupancy.try_enter(3, &mut second), Ok(()));
    }
}

#[cfg(not(debug_assertions))]
mod mode {
    pub struct Occupancy {}

    #[derive(Debug, Default)]
    pub struct Visits {}

    impl Occupancy {
        pub fn new() -> Self {
            Self {}
        }

        #[inline(always)]
        pub fn enter(&self, _index: usize, _visits: &mut Visits) {}

        #[inline(always)]
        pub fn leave(&self, _visits: &mut Visits) {}
    }

    impl Visits {
        #[inline(always)]
        pub fn absorb(&mut self, _other: &mut Self) {}
    }
}
