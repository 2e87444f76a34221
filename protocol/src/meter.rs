//! Counts what a request uses against a limit, because a short request can ask for any amount of work or memory.
//!
//! The caller chooses the unit, such as steps or bytes, and the error that its client sees.

/// Is told the steps since its last call, and returns whether the work may go on. A step takes some tens of nanoseconds.
pub type Work<'a> = &'a mut dyn FnMut(usize) -> bool;

/// A [`Meter`] has fewer units left than were asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverLimit;

/// The units that a request may still use. A copy counts on its own, which suits memory that is soon freed.
#[derive(Clone, Copy, Debug)]
pub struct Meter {
    left: usize,
    limit: usize,
}

impl Meter {
    /// For a request of a file or a primary, which has run before and must not fail now.
    pub const UNLIMITED: Self = Self::new(usize::MAX);

    /// A meter of which nothing is used.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self { left: limit, limit }
    }

    /// Uses `units`. A refusal uses nothing.
    #[inline]
    pub fn take(&mut self, units: usize) -> Result<(), OverLimit> {
        self.left = self.left.checked_sub(units).ok_or(OverLimit)?;
        Ok(())
    }

    /// Fails if [`Self::take`] would.
    #[inline]
    pub fn check(&self, units: usize) -> Result<(), OverLimit> {
        if units > self.left { Err(OverLimit) } else { Ok(()) }
    }

    /// Takes back units that were used, such as the bytes of a row that is dropped.
    #[inline]
    pub fn give_back(&mut self, units: usize) {
        self.left += units.min(self.used());
    }

    /// Raises the limit, for work that may grow with the data that it meets.
    #[inline]
    pub fn raise(&mut self, units: usize) {
        self.left = self.left.saturating_add(units);
        self.limit = self.limit.saturating_add(units);
    }

    /// The units that may still be taken.
    #[must_use]
    pub fn left(&self) -> usize {
        self.left
    }

    /// The units that were taken and not given back.
    #[must_use]
    #[inline]
    pub fn used(&self) -> usize {
        self.limit - self.left
    }

    /// The most units that may be in use.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_can_be_reached_but_not_passed() {
        let mut meter = Meter::new(10);
        assert_eq!(meter.take(11), Err(OverLimit));
        assert_eq!(meter.take(10), Ok(()));
        assert_eq!(meter.check(1), Err(OverLimit));
        meter.raise(5);
        assert_eq!((meter.used(), meter.left()), (10, 5));
        meter.give_back(usize::MAX);
        assert_eq!((meter.used(), meter.left()), (0, 15));
    }
}
