//! How a script gets the shard of a key that it has not named.
//!
//! An idle shard is taken. Otherwise a script without visible effects restarts with all shards, and its later runs
//! start that way. A script with effects keeps its shards and waits. It borrows the shards of jobs queued behind it
//! (see the kernel's mailbox), and all other holders finish without waiting. The gate admits one such script at a time,
//! which prevents deadlock. Read-only scripts can always restart, and scripts with all shards never need another.

use crate::execution::script::host::ScriptHost;
use simurgh_kernel::fiber;
use simurgh_kernel::rehearsal::{Mistake, Point, has, reached};
use simurgh_protocol::ShardSet;
use simurgh_scripting::CallError;

impl ScriptHost<'_> {
    /// Gets `lacking`, or ends the script.
    #[cold]
    pub(super) fn reach(&mut self, lacking: ShardSet) -> Result<(), CallError> {
        if self.shards.try_take(lacking, false) {
            return self.reached();
        }
        if !self.has_acted || has(Mistake::RepeatedScript) {
            reached(Point::ScriptAgain);
            self.restarts = true;
            return Err(CallError::Ends);
        }
        while !self.shards.try_take(lacking, true) {
            reached(Point::ScriptWait);
            if !fiber::is_inside() {
                return Err(
                    "ERR a key that the script has not declared is in use, and there is no memory to wait".into()
                );
            }
            self.watcher.note_held(self.shards.held());
            self.watcher.take_turns();
        }
        self.reached()
    }

    /// A planted mistake: releases the shards in the middle of the script.
    #[cold]
    pub(super) fn let_others_in(&mut self) {
        let held = self.shards.held();
        self.shards.try_take(ShardSet::EMPTY, false);
        self.watcher.take_turns();
        while !self.shards.try_take(held, false) {
            self.watcher.take_turns();
        }
    }

    fn reached(&mut self) -> Result<(), CallError> {
        if !self.shards.borrowed().is_empty() {
            reached(Point::ScriptBorrows);
        }
        self.watcher.note_held(self.shards.held());
        self.client.notice_trackers();
        Ok(())
    }
}
