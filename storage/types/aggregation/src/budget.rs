//! The work and the memory that a running pipeline may use.

use crate::error::{Error, Result};
use simurgh_protocol::meter::{Meter, Work};

/// Reading or copying this many bytes counts as one unit of work.
pub(crate) const BYTES_PER_UNIT: usize = 64;

/// What the steps charge during one call.
pub(crate) struct Budget<'a> {
    pub(crate) memory: &'a mut Meter,
    pub(crate) work: Work<'a>,
}

impl Budget<'_> {
    pub(crate) fn spend(&mut self, units: usize) -> Result<()> {
        if (self.work)(units) { Ok(()) } else { Err(Error::Stopped) }
    }

    /// Fails if `bytes` more would pass the limit.
    pub(crate) fn check(&self, bytes: usize) -> Result<()> {
        self.memory.check(bytes).map_err(|_| Error::Memory(self.memory.limit()))
    }

    pub(crate) fn keep(&mut self, bytes: usize) -> Result<()> {
        self.memory.take(bytes).map_err(|_| Error::Memory(self.memory.limit()))?;
        self.spend(1 + bytes / BYTES_PER_UNIT)
    }

    pub(crate) fn release(&mut self, bytes: usize) {
        self.memory.give_back(bytes);
    }
}
