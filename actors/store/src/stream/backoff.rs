//! Exponential backoff, counted in turns.

/// The number of turns to skip. Each failure doubles it, up to `MOST`.
#[derive(Debug)]
pub(crate) struct Backoff<const MOST: u32> {
    left: u32,
    next: u32,
}

impl<const MOST: u32> Default for Backoff<MOST> {
    fn default() -> Self {
        Self { left: 0, next: 1 }
    }
}

impl<const MOST: u32> Backoff<MOST> {
    /// Whether the next attempt is due.
    pub fn is_over(&self) -> bool {
        self.left == 0
    }

    /// Skips a turn.
    pub fn pass(&mut self) {
        self.left = self.left.saturating_sub(1);
    }

    /// Notes a failed attempt.
    pub fn fail(&mut self) {
        (self.left, self.next) = (self.next, (self.next * 2).min(MOST));
    }

    /// Notes a successful attempt.
    pub fn succeed(&mut self) {
        *self = Self::default();
    }
}
