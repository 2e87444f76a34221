//! Bounds what a command copies where a short request can name one value many times.

use crate::context::Context;
use simurgh_protocol::CommandError;

/// A command may always copy so many bytes, however small `maxmemory` is.
const BYTES_MIN: u64 = 1 << 20;

/// The bytes that the running command may still copy. `None` once it has asked for too many.
pub(crate) struct WorkBudget(Option<u64>);

impl WorkBudget {
    /// `maxmemory`. A command of a file or a primary has no limit, because it has run before.
    pub fn of(cx: &Context<'_>) -> Self {
        let most = cx.settings.memory_max;
        Self(Some(if most == 0 || cx.is_repeating() { u64::MAX } else { most.max(BYTES_MIN) }))
    }

    /// Fails once the budget is spent.
    pub fn take(&mut self, bytes: usize) -> Result<(), CommandError> {
        self.0 = self.0.and_then(|left| left.checked_sub(bytes as u64));
        self.0.map(drop).ok_or(CommandError::Text("OOM the command would copy more than 'maxmemory'"))
    }
}
