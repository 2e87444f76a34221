//! Ever fewer tries of what keeps being in vain.

/// How many turns go without a try: each try in vain doubles them, up to `MOST`.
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
    /// Whether this turn is one for a try.
    pub fn is_over(&self) -> bool {
        self.left == 0
    }

    /// A turn has gone without a try.
    pub fn pass(&mut self) {
        self.left = self.left.saturating_sub(1);
    }

    /// A try was in vain.
    pub fn fail(&mut self) {
        (self.left, self.next) = (self.next, (self.next * 2).min(MOST));
    }

    /// It has paid.
    pub fn succeed(&mut self) {
        *self = Self::default();
    }
}
