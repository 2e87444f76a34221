//! What one evaluation may read and make.

use crate::budget::BYTES_PER_UNIT;
use crate::error::{Result, invalid};

const READ_MAX: usize = 256 << 20;
const MADE_MAX: usize = 64 << 20;

/// Counts what one evaluation has read and made, and ends it at fixed limits.
#[derive(Debug, Default)]
pub(crate) struct Allowance {
    read: usize,
    made: usize,
}

impl Allowance {
    /// Counts one operation on `bytes`.
    pub(super) fn read(&mut self, bytes: usize) -> Result<()> {
        self.read = self.read.saturating_add(bytes).saturating_add(BYTES_PER_UNIT);
        if self.read > READ_MAX {
            return Err(invalid!("The expression reads more than {READ_MAX} bytes for one row"));
        }
        Ok(())
    }

    /// Must be called before `bytes` are allocated.
    pub(super) fn make(&mut self, bytes: usize) -> Result<()> {
        self.made = self.made.saturating_add(bytes);
        if self.made > MADE_MAX {
            return Err(invalid!("The expression makes more than {MADE_MAX} bytes for one row"));
        }
        Ok(())
    }

    /// The units of work so far.
    pub(crate) fn work(&self) -> usize {
        (self.read + self.made) / BYTES_PER_UNIT
    }
}
