//! The work and the memory that a running pipeline may use.

use crate::error::{Error, Result};

/// Reading or copying this many bytes counts as one unit of work.
pub(crate) const BYTES_PER_UNIT: usize = 64;

/// Is told of each amount of work, and returns false to stop the pipeline. A unit takes some tens of nanoseconds.
pub type Work<'a> = &'a mut dyn FnMut(usize) -> bool;

/// The bytes that a pipeline keeps, and their limit.
#[derive(Debug)]
pub(crate) struct Memory {
    pub(crate) used: usize,
    pub(crate) limit: usize,
}

/// What the steps charge during one call.
pub(crate) struct Budget<'a> {
    pub(crate) memory: &'a mut Memory,
    pub(crate) work: Work<'a>,
}

impl Budget<'_> {
    pub(crate) fn spend(&mut self, units: usize) -> Result<()> {
        if (self.work)(units) { Ok(()) } else { Err(Error::Stopped) }
    }

    /// Fails if `bytes` more would pass the limit.
    pub(crate) fn check(&self, bytes: usize) -> Result<()> {
        if self.memory.used.saturating_add(bytes) > self.memory.limit {
            return Err(Error::Memory(self.memory.limit));
        }
        Ok(())
    }

    pub(crate) fn keep(&mut self, bytes: usize) -> Result<()> {
        self.check(bytes)?;
        self.memory.used = self.memory.used.saturating_add(bytes);
        self.spend(1 + bytes / BYTES_PER_UNIT)
    }

    pub(crate) fn release(&mut self, bytes: usize) {
        self.memory.used = self.memory.used.saturating_sub(bytes);
    }
}
