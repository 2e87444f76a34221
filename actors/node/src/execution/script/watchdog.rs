//! Watches a running script: ends its slices, and ends the script on SCRIPT KILL or a shutdown.

use crate::client::Client;
use crate::client::state::NodeHandle;
use crate::execution::execute::suspension::note_wait;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{fiber, time};
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_script_registry::running::{FunctionCall, LongScript, ScriptFate};
use simurgh_scripting::Watchdog;
use std::cell::{Cell, OnceCell};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A script that waits for a shard still notices a slow script and a stop.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Lets an engine yield the core and learn that its script is killed.
pub(crate) struct ScriptWatchdog {
    pub(super) node: NodeHandle,
    client: u64,
    call: Cell<Option<FunctionCall>>,
    held: Cell<ShardSet>,
    started_ns: u64,
    slow_after_ns: u64,
    has_written: Cell<bool>,
    /// Set once the first slice is over.
    long: OnceCell<Arc<LongScript>>,
}

impl ScriptWatchdog {
    /// Starts timing a script of `client` that holds these shards.
    pub fn new(client: &mut Client, call: Option<FunctionCall>, held: ShardSet) -> Self {
        let slow_after_ms = client.live().config.busy_reply_threshold_ms;
        Self {
            node: client.script.handle_of(&client.node),
            client: client.shared.id,
            call: Cell::new(call),
            held: Cell::new(held),
            started_ns: time::monotonic_ns(),
            slow_after_ns: if slow_after_ms == 0 { u64::MAX } else { slow_after_ms.saturating_mul(1_000_000) },
            has_written: Cell::new(false),
            long: OnceCell::new(),
        }
    }

    /// Names the call that FUNCTION STATS shows. Only the name from before the first turn counts.
    pub fn name_call(&self, call: impl FnOnce() -> FunctionCall) {
        if self.long.get().is_none() {
            self.call.set(Some(call()));
        }
    }

    /// The script is about to change data. Returns false if it must not, because it has been killed.
    #[must_use]
    pub fn note_write(&self) -> bool {
        let may_write = self.long.get().is_none_or(|long| long.decide(ScriptFate::Writes));
        self.has_written.set(may_write);
        may_write
    }

    /// Records that the script has taken more shards.
    pub fn note_held(&self, held: ShardSet) {
        self.held.set(held);
        if let Some(long) = self.long.get() {
            *long.held.lock() = held;
        }
    }

    /// Ends a slice and yields the core. On return, the script's running time has been checked.
    pub fn take_turns(&self) -> &LongScript {
        let long = self.register();
        sometimes!(ScriptTurn);
        note_wait(self.held.get());
        if !fiber::suspend() {
            self.node.scripting.running.look(long);
        }
        long
    }

    /// Yields the core until the shards that the script has asked for have come, or its running time is to be checked.
    pub fn wait_for_shards(&self) {
        let (long, began_ns) = (self.register(), time::monotonic_ns());
        note_wait(self.held.get());
        let locks = self.node.locks.clone();
        fiber::wait_for(async move { time::timeout(CHECK_INTERVAL, locks.until_overtaken()).await });
        // Behind a slow script the wait counts, so that the clients of this one's shards get BUSY too.
        if !self.node.scripting.running.is_busy() {
            long.excuse_since(began_ns);
        }
    }

    fn register(&self) -> &LongScript {
        self.long.get_or_init(|| {
            let long = Arc::new(LongScript {
                client: self.client,
                call: self.call.take(),
                started_ns: self.started_ns,
                excused_ns: 0.into(),
                slow_after_ns: self.slow_after_ns,
                held: Lock::new(self.held.get()),
                fate: if self.has_written.get() { ScriptFate::Writes.into() } else { OnceLock::new() },
                is_killed: AtomicBool::new(false),
                is_slow: AtomicBool::new(false),
            });
            self.node.scripting.running.begin(&long);
            long
        })
    }
}

impl Drop for ScriptWatchdog {
    fn drop(&mut self) {
        if let Some(long) = self.long.get() {
            self.node.scripting.running.end(long);
        }
    }
}

impl Watchdog for ScriptWatchdog {
    fn is_killed(&self) -> bool {
        let script = self.take_turns();
        // A node that stops waits for no script. One that has changed data is left suspended instead (`hold/fibers.rs`).
        script.is_killed.load(Ordering::Acquire)
            || (self.node.store.shutdown().is_asked() && script.decide(ScriptFate::Killed))
    }

    fn clock_seconds(&self) -> f64 {
        time::monotonic_ns() as f64 / 1e9
    }
}
