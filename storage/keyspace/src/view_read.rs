//! A read that has taken a view of its value, and does its work later, with no shard held.

use simurgh_protocol::{Args, CommandError, Reply};
use std::fmt::Debug;

/// A cheap copy of what one request reads. Later changes of the key leave it alone.
pub trait ViewRead: Debug + Send + Sync {
    /// Does the work of the request that has taken the view, and replies.
    fn answer(&self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CommandError>;

    /// Ends the view. Returns what may take long to free, because the key has gone meanwhile.
    fn release(self: Box<Self>) -> Option<Box<dyn Send>>;
}
