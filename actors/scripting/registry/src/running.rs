//! The registry of scripts that outlast one slice: their shards, whether they have written, and whether they are killed.
//!
//! Shorter scripts are never registered.

use simurgh_kernel::lock::Lock;
use simurgh_kernel::time;
use simurgh_protocol::{CommandError, ShardSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

const BUSY_EVAL: &str = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
const BUSY_FUNCTION: &str = "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";

/// The command family that started a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptKind {
    /// EVAL and its variants; ended by SCRIPT KILL.
    Eval,
    /// FCALL and FCALL_RO; ended by FUNCTION KILL.
    Function,
}

/// A call of a function, for FUNCTION STATS.
#[derive(Clone, Debug)]
pub struct FunctionCall {
    /// The function's name.
    pub name: Box<str>,
    /// The words of the call.
    pub words: Box<[Box<[u8]>]>,
}

impl FunctionCall {
    /// Copies the request that calls `name`.
    pub fn new(name: &str, request: &[&[u8]]) -> Self {
        Self { name: name.into(), words: request.iter().map(|word| (*word).into()).collect() }
    }
}

/// A script either changes data or is killed, whichever comes first: half of a script must never stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptFate {
    Writes,
    Killed,
}

/// A script that has run for longer than a slice.
#[derive(Debug)]
pub struct LongScript {
    /// The id of the calling client.
    pub client: u64,
    /// The call, for a function.
    pub call: Option<FunctionCall>,
    pub started_ns: u64,
    /// For how long it has waited while others ran.
    pub excused_ns: AtomicU64,
    pub slow_after_ns: u64,
    /// The shards that it holds, and the script lock.
    pub held: Lock<ShardSet>,
    pub fate: OnceLock<ScriptFate>,
    pub is_killed: AtomicBool,
    /// The script has exceeded `busy-reply-threshold`.
    pub is_slow: AtomicBool,
}

impl LongScript {
    fn kind(&self) -> ScriptKind {
        if self.call.is_some() { ScriptKind::Function } else { ScriptKind::Eval }
    }

    /// The time since `began_ns` was not the script's own.
    pub fn excuse_since(&self, began_ns: u64) {
        self.excused_ns.fetch_add(time::monotonic_ns().saturating_sub(began_ns), Ordering::Relaxed);
    }

    /// For how long the script itself has run.
    pub fn own_ns(&self) -> u64 {
        time::monotonic_ns().saturating_sub(self.started_ns + self.excused_ns.load(Ordering::Relaxed))
    }

    /// The shards that it holds.
    pub fn held(&self) -> ShardSet {
        *self.held.lock()
    }

    /// Whether the script has changed data.
    pub fn has_written(&self) -> bool {
        self.fate.get() == Some(&ScriptFate::Writes)
    }

    /// Whether this is the script's fate; the first call decides.
    pub fn decide(&self, fate: ScriptFate) -> bool {
        *self.fate.get_or_init(|| fate) == fate
    }

    /// Whether the script causes BUSY replies.
    pub fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Acquire)
    }
}

/// All running long scripts.
#[derive(Debug, Default)]
pub struct LongScripts {
    scripts: Lock<Vec<Arc<LongScript>>>,
    /// One of them is slow.
    is_busy: AtomicBool,
}

/// Why no script was killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotKilled {
    /// None runs.
    NotBusy,
    /// The script has changed data, and there is no rollback.
    HasWritten,
    /// The script needs the other KILL command.
    OtherKind(ScriptKind),
}

impl LongScripts {
    pub fn begin(&self, script: &Arc<LongScript>) {
        self.scripts.lock().push(script.clone());
    }

    pub fn end(&self, script: &Arc<LongScript>) {
        let mut scripts = self.scripts.lock();
        scripts.retain(|other| !Arc::ptr_eq(other, script));
        self.note_busy(&scripts);
    }

    fn note_busy(&self, scripts: &[Arc<LongScript>]) {
        self.is_busy.store(scripts.iter().any(|script| script.is_slow()), Ordering::Release);
    }

    /// The script that `client` runs.
    pub fn of(&self, client: u64) -> Option<Arc<LongScript>> {
        self.scripts.lock().iter().find(|script| script.client == client).cloned()
    }

    /// Marks the script as slow if it has passed its threshold. Returns whether it is slow.
    pub fn look(&self, script: &LongScript) -> bool {
        if !script.is_slow() && script.own_ns() <= script.slow_after_ns {
            return false;
        }
        let scripts = self.scripts.lock();
        script.is_slow.store(true, Ordering::Release);
        self.note_busy(&scripts);
        true
    }

    /// The function that runs longest, and for how many milliseconds by now.
    ///
    /// # Errors
    /// A script of EVAL runs too long.
    pub fn function_call(&self) -> Result<Option<(FunctionCall, u64)>, CommandError> {
        let scripts = self.scripts.lock();
        let now_ns = time::monotonic_ns();
        let ms = |script: &LongScript| now_ns.saturating_sub(script.started_ns) / 1_000_000;
        if let Some(found) = scripts.iter().find_map(|script| Some((script.call.clone()?, ms(script)))) {
            return Ok(Some(found));
        }
        if scripts.iter().any(|script| script.is_slow()) { Err(CommandError::Text(BUSY_EVAL)) } else { Ok(None) }
    }

    /// Whether a script is slow.
    #[inline]
    pub fn is_busy(&self) -> bool {
        self.is_busy.load(Ordering::Acquire)
    }

    /// For how long the oldest script has run, or 0.
    pub fn longest_ms(&self) -> u64 {
        let started_ns = self.scripts.lock().iter().map(|script| script.started_ns).min();
        started_ns.map_or(0, |started_ns| time::monotonic_ns().saturating_sub(started_ns) / 1_000_000)
    }

    /// The shards of slow scripts.
    pub fn busy(&self) -> ShardSet {
        let scripts = self.scripts.lock();
        scripts.iter().filter(|script| script.is_slow()).fold(ShardSet::EMPTY, |set, script| set | script.held())
    }

    /// The BUSY error for a request that needs these shards.
    pub fn busy_error(&self, wanted: ShardSet) -> CommandError {
        let is_function = |script: &Arc<LongScript>| {
            script.is_slow()
                && (wanted.is_empty() || !(script.held() & wanted).is_empty())
                && script.kind() == ScriptKind::Function
        };
        CommandError::Text(if self.scripts.lock().iter().any(is_function) { BUSY_FUNCTION } else { BUSY_EVAL })
    }

    /// Kills all scripts of this kind that have not written.
    pub fn kill(&self, kind: ScriptKind) -> Result<(), NotKilled> {
        let scripts = self.scripts.lock();
        let mut failure = NotKilled::NotBusy;
        let mut has_killed = false;
        for script in scripts.iter() {
            if script.kind() != kind {
                if failure == NotKilled::NotBusy && script.is_slow() {
                    failure = NotKilled::OtherKind(script.kind());
                }
                continue;
            }
            if script.decide(ScriptFate::Killed) {
                script.is_killed.store(true, Ordering::Release);
                has_killed = true;
            } else {
                failure = NotKilled::HasWritten;
            }
        }
        if has_killed { Ok(()) } else { Err(failure) }
    }
}

impl NotKilled {
    /// The reply to the KILL command.
    pub fn error(self) -> CommandError {
        CommandError::Text(match self {
            Self::NotBusy => "NOTBUSY No scripts in execution right now.",
            Self::OtherKind(ScriptKind::Eval) => BUSY_EVAL,
            Self::OtherKind(ScriptKind::Function) => BUSY_FUNCTION,
            Self::HasWritten => {
                "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait \
                 the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script() -> Arc<LongScript> {
        Arc::new(LongScript {
            client: 1,
            call: None,
            started_ns: 0,
            excused_ns: AtomicU64::new(0),
            slow_after_ns: 0,
            held: Lock::new(ShardSet::one(2)),
            fate: OnceLock::new(),
            is_killed: AtomicBool::new(false),
            is_slow: AtomicBool::new(false),
        })
    }

    #[test]
    fn only_a_script_that_has_changed_nothing_is_killed_and_only_by_its_own_command() {
        let (running, one) = (LongScripts::default(), script());
        assert_eq!(running.kill(ScriptKind::Eval), Err(NotKilled::NotBusy));
        running.begin(&one);
        assert_eq!(running.kill(ScriptKind::Function), Err(NotKilled::NotBusy));
        assert!(running.look(&one));
        assert_eq!(
            (running.busy(), running.kill(ScriptKind::Function)),
            (ShardSet::one(2), Err(NotKilled::OtherKind(ScriptKind::Eval)))
        );
        assert_eq!((running.kill(ScriptKind::Eval), one.is_killed.load(Ordering::Relaxed)), (Ok(()), true));
        assert!(!one.decide(ScriptFate::Writes), "a killed script may not begin to write");
        running.end(&one);
        let one = script();
        running.begin(&one);
        assert!(one.decide(ScriptFate::Writes));
        assert_eq!(running.kill(ScriptKind::Eval), Err(NotKilled::HasWritten));
        running.end(&one);
        assert_eq!((running.busy(), running.kill(ScriptKind::Eval)), (ShardSet::EMPTY, Err(NotKilled::NotBusy)));
    }
}
