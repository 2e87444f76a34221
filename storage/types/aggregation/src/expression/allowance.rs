//! What one evaluation may read and make.

use crate::budget::BYTES_PER_UNIT;
use crate::error::{Result, invalid};
use simurgh_protocol::meter::Meter;

const READ_MAX: usize = 256 << 20;
const MADE_MAX: usize = 64 << 20;

/// The two limits of one evaluation, in bytes.
#[derive(Debug)]
pub(crate) struct Allowance {
    read: Meter,
    made: Meter,
}

impl Default for Allowance {
    fn default() -> Self {
        Self { read: Meter::new(READ_MAX), made: Meter::new(MADE_MAX) }
    }
}

impl Allowance {
    /// Counts one operation on `bytes`.
    pub(super) fn read(&mut self, bytes: usize) -> Result<()> {
        let bytes = bytes.saturating_add(BYTES_PER_UNIT);
        self.read.take(bytes).map_err(|_| invalid!("The expression reads more than {READ_MAX} bytes for one row"))
    }

    /// Must be called before `bytes` are allocated.
    pub(super) fn make(&mut self, bytes: usize) -> Result<()> {
        self.made.take(bytes).map_err(|_| invalid!("The expression makes more than {MADE_MAX} bytes for one row"))
    }

    /// The units of work so far.
    pub(crate) fn work(&self) -> usize {
        (self.read.used() + self.made.used()) / BYTES_PER_UNIT
    }
}
