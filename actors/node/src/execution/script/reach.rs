//! How a script gets the shard of a key that it has not named.
//!
//! An idle shard is taken. Otherwise a script without visible effects restarts with all shards, and its later runs
//! start that way. A script with effects keeps its shards and waits, ahead of the whole queue. Two such scripts could wait
//! for each other, so a script that may come to this takes the script lock before it begins.

use crate::client::Client;
use crate::client::state::{ScriptAttempt, ScriptRules};
use crate::client::wait::uninterrupted;
use crate::execution::script::host::ScriptHost;
use simurgh_kernel::fiber;
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_scripting::{CallError, Callable, KeyReach};

const CANNOT_WAIT: &str = "ERR a key that the script has not declared is in use, and the script cannot wait for it";

/// Whether a script that begins with the `held` shards may need another shard after its first effect.
pub(super) fn may_roam(client: &Client, held: ShardSet, reach: KeyReach, rules: ScriptRules) -> bool {
    let is_confined = match reach {
        KeyReach::Declared => true,
        KeyReach::Named => {
            rules.has_one_slot && client.live().config.cluster.as_ref().is_some_and(|it| !it.allows_cross_slot)
        }
        KeyReach::Any => false,
    };
    // The proof knows commands by their original names.
    let is_proven = is_confined && client.node.configuration.renames.is_empty();
    !is_proven && !rules.reads_only && !held.covers(client.node.locks.all())
}

/// A query takes all shards, and keeps them until the indexes have caught up. So a script that may have one waits for that first,
/// with no shard held. Returns whether it has begun that wait.
#[cold]
pub(super) fn awaits_indexes(client: &mut Client, callable: Callable<'_>, args: &[&[u8]]) -> bool {
    let source = match callable {
        Callable::Script { script, .. } => &script.source,
        Callable::Function { library, .. } => &library.source,
    };
    let is_search = |name: &[u8]| name.get(..3).is_some_and(|start| start.eq_ignore_ascii_case(b"FT."));
    let waits = client.script.attempt == ScriptAttempt::First
        && !client.session.rules.is_nested
        && !client.session.rules.is_relayed
        && callable.reach() == KeyReach::Any
        && source.windows(3).chain(args.iter().copied()).any(is_search);
    if waits {
        let indexes = client.node.store.indexes().clone();
        client.pending.wait_and_repeat(|_| Box::pin(uninterrupted(async move { indexes.drain().await })));
    }
    waits
}

impl ScriptHost<'_> {
    /// Gets `lacking`, or ends the script.
    #[cold]
    pub(super) fn reach(&mut self, lacking: ShardSet) -> Result<(), CallError> {
        if !self.shards.try_take(lacking) {
            if !self.has_acted {
                sometimes!(ScriptAgain);
                self.restarts = true;
                return Err(CallError::Ends);
            }
            self.wait_for(lacking)?;
        }
        self.watcher.note_held(self.shards.held());
        self.client.notice_trackers();
        Ok(())
    }

    fn wait_for(&mut self, lacking: ShardSet) -> Result<(), CallError> {
        // A script has no fiber if there was no memory for a stack.
        if !fiber::is_inside() || !self.shards.try_take(ShardSet::SCRIPT_LOCK) {
            return Err(CANNOT_WAIT.into());
        }
        while !self.shards.try_overtake(lacking) {
            sometimes!(ScriptWait);
            self.watcher.note_held(self.shards.held());
            self.watcher.wait_for_shards();
        }
        Ok(())
    }
}
