//! Exponential backoff, counted in turns.

/// The number of turns to skip. Each failure doubles it, up to `MOST`.
#[derive(Debug, Default)]
pub(crate) struct Backoff<const MOST: u32> {
    left: u32,
    /// What the last failure has cost, or 0 after a success.
    last: u32,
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
        self.last = (self.last * 2).clamp(1, MOST);
        self.left = self.last;
    }

    /// Notes a successful attempt.
    pub fn succeed(&mut self) {
        *self = Self::default();
    }
}
