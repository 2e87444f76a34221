//! The script cache, by digest. Scripts from EVAL are evicted by least recent use. Scripts from SCRIPT LOAD stay until
//! SCRIPT FLUSH.
//!
//! A call takes no lock. It notes its time in its own thread's handle, and an eviction gathers those times.

use crate::Scripting;
use crate::shortcuts::{Handle, Handles, OwnerId, Shortcuts, publish};
use simurgh_kernel::lock::LockGuard;
use simurgh_kernel::time;
use simurgh_scripting::{Callable, DIGEST_LENGTH, Script, ScriptFlags, sha1_hex};
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

/// How many scripts of EVAL are kept.
const EVAL_SCRIPTS_MAX: usize = 500;

thread_local! {
    /// The scripts that this thread has found, by the text or digest in the request.
    static FOUND: RefCell<Shortcuts<FoundScript>> = const { RefCell::new(Shortcuts::new()) };
}

/// A cached script, as one thread has found it.
#[derive(Debug)]
pub struct FoundScript {
    pub script: Arc<Script>,
    pub digest: Box<str>,
    /// The last use by this thread, for a script that may be evicted.
    used_ns: Option<AtomicU64>,
}

impl FoundScript {
    pub fn callable(&self) -> Callable<'_> {
        Callable::Script { digest: &self.digest, script: &self.script }
    }

    /// Makes this script the last to be evicted.
    pub fn note_use(&self) {
        if let Some(used_ns) = &self.used_ns {
            used_ns.store(time::monotonic_ns(), Relaxed);
        }
    }
}

#[derive(Debug)]
struct Kept {
    script: Arc<Script>,
    /// The time in [`Cache::by_use`], for a script that may be evicted. Handles may know of later uses.
    listed_ns: Option<u64>,
    handles: Handles<FoundScript>,
}

impl Kept {
    /// The last use that any thread has noted, or 0.
    fn used_ns(&self) -> u64 {
        let times = self.handles.values().filter_map(|found| found.used_ns.as_ref());
        times.map(|used_ns| used_ns.load(Relaxed)).max().unwrap_or(0)
    }
}

/// The scripts that are kept.
#[derive(Debug, Default)]
pub struct Cache {
    id: OwnerId,
    scripts: BTreeMap<Box<str>, Kept>,
    /// The digests of those that may be evicted, by their last known use.
    by_use: BTreeSet<(u64, Box<str>)>,
    evicted: u64,
    flushes: u64,
    bytes: usize,
}

impl Cache {
    /// Finds a script, and gives this thread a shortcut to it under `name`.
    fn find(&mut self, digest: &str, name: &[u8]) -> Option<Arc<Handle<FoundScript>>> {
        let kept = self.scripts.get_mut(digest)?;
        // Carry the last use over, because the handles of ended threads are dropped now.
        let used_ns = kept.listed_ns.map(|_| AtomicU64::new(kept.used_ns()));
        let found = FoundScript { script: kept.script.clone(), digest: digest.into(), used_ns };
        Some(FOUND.with_borrow_mut(|shortcuts| shortcuts.add(self.id, name, found, &mut kept.handles)))
    }

    /// A script, without marking it as used.
    pub fn get(&self, digest: &str) -> Option<Arc<Script>> {
        self.scripts.get(digest).map(|kept| kept.script.clone())
    }

    /// A script's flags, without marking it as used.
    pub fn flags(&self, digest: &str) -> Option<ScriptFlags> {
        self.scripts.get(digest).map(|kept| kept.script.flags)
    }

    /// Whether a script is kept.
    pub fn has(&self, digest: &str) -> bool {
        self.scripts.contains_key(digest)
    }

    /// Keeps the script of an EVAL.
    pub fn keep_for_now(&mut self, digest: &str, script: Arc<Script>) {
        // Another thread may have compiled the same text meanwhile.
        if self.has(digest) {
            return;
        }
        if self.by_use.len() >= EVAL_SCRIPTS_MAX {
            self.evict();
        }
        let now_ns = time::monotonic_ns();
        self.by_use.insert((now_ns, digest.into()));
        self.insert(digest, script, Some(now_ns));
    }

    /// Keeps the script of a SCRIPT LOAD, until it is flushed.
    pub fn keep(&mut self, digest: &str, script: Arc<Script>) {
        let Some(kept) = self.scripts.get_mut(digest) else { return self.insert(digest, script, None) };
        if let Some(listed_ns) = kept.listed_ns.take() {
            self.by_use.remove(&(listed_ns, digest.into()));
        }
    }

    fn insert(&mut self, digest: &str, script: Arc<Script>, listed_ns: Option<u64>) {
        self.bytes += script.source.len();
        self.scripts.insert(digest.into(), Kept { script, listed_ns, handles: Handles::default() });
    }

    /// Removes the script of EVAL whose last use is the oldest.
    fn evict(&mut self) {
        // Other threads go on using scripts. Later uses count as now, so that the loop ends.
        let now_ns = time::monotonic_ns();
        while let Some((listed_ns, digest)) = self.by_use.pop_first() {
            let Some(kept) = self.scripts.get_mut(&digest) else { continue };
            let used_ns = kept.used_ns().min(now_ns);
            if used_ns <= listed_ns {
                self.bytes -= kept.script.source.len();
                self.scripts.remove(&digest);
                self.evicted += 1;
                return;
            }
            kept.listed_ns = Some(used_ns);
            self.by_use.insert((used_ns, digest));
        }
    }

    /// Each script, and whether it may be evicted.
    pub fn all(&self) -> impl Iterator<Item = (&Script, bool)> {
        self.scripts.values().map(|kept| (&*kept.script, kept.listed_ns.is_some()))
    }

    /// Forgets all scripts.
    pub fn flush(&mut self) {
        *self = Self { evicted: self.evicted, flushes: self.flushes + 1, ..Self::default() };
    }

    /// How many scripts are kept.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        self.scripts.len()
    }

    /// How many have been evicted.
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Bytes of the texts.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Scripting {
    /// The scripts that are kept.
    pub fn cache(&self) -> LockedCache<'_> {
        LockedCache { cache: self.cache.lock(), scripting: self }
    }

    /// The cached script that an EVALSHA names. It is not marked as used.
    pub fn script_by_digest(&self, word: &[u8]) -> Option<Arc<Handle<FoundScript>>> {
        let known = |digest: &[u8]| self.candidate(digest).filter(|found| found.digest.as_bytes() == digest);
        known(word).or_else(|| {
            let digest = digest_of(word)?;
            known(digest.as_bytes()).or_else(|| self.cache().find(&digest, digest.as_bytes()))
        })
    }

    /// The cached script with the text of an EVAL. It is not marked as used.
    pub fn script_by_source(&self, source: &[u8]) -> Option<Arc<Handle<FoundScript>>> {
        self.candidate(source).filter(|found| *found.script.source == *source).or_else(|| {
            let digest = sha1_hex(source);
            self.cache().find(&digest, source)
        })
    }

    fn candidate(&self, name: &[u8]) -> Option<Arc<Handle<FoundScript>>> {
        let owner = OwnerId(self.published.cache_id.load(Acquire));
        FOUND.with_borrow(|shortcuts| shortcuts.candidate(owner, name))
    }
}

/// The node's cache under its lock. A flush, or a swap for another cache, is published when the lock is released.
pub struct LockedCache<'a> {
    cache: LockGuard<'a, Cache>,
    scripting: &'a Scripting,
}

impl Deref for LockedCache<'_> {
    type Target = Cache;

    fn deref(&self) -> &Cache {
        &self.cache
    }
}

impl DerefMut for LockedCache<'_> {
    fn deref_mut(&mut self) -> &mut Cache {
        &mut self.cache
    }
}

impl Drop for LockedCache<'_> {
    fn drop(&mut self) {
        publish(&self.scripting.published.cache_id, self.cache.id.0);
        publish(&self.scripting.published.flushes, self.cache.flushes);
    }
}

/// A digest in lower case, as the cache stores it.
pub fn digest_of(word: &[u8]) -> Option<Cow<'_, str>> {
    let text = std::str::from_utf8(word).ok().filter(|text| text.len() == DIGEST_LENGTH)?;
    let is_small = !text.bytes().any(|byte| byte.is_ascii_uppercase());
    Some(if is_small { Cow::Borrowed(text) } else { Cow::Owned(text.to_ascii_lowercase()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(text: &str) -> Arc<Script> {
        Arc::new(Script::new(text.as_bytes()).expect("a script"))
    }

    #[test]
    fn the_least_used_of_eval_go_first_whichever_thread_uses_them() {
        let mut cache = Cache::default();
        cache.keep("loaded", script("0"));
        for number in 0..EVAL_SCRIPTS_MAX {
            cache.keep_for_now(&format!("{number:03}"), script("12"));
        }
        std::thread::scope(|scope| {
            scope.spawn(|| cache.find("000", b"000").expect("a script").note_use());
        });
        assert!(cache.find("000", b"000").is_some());
        let running = cache.find("002", b"002");
        cache.keep("001", script("12"));
        for digest in ["new", "newer", "newer", "loaded"] {
            cache.keep_for_now(digest, script("12"));
        }
        assert!(cache.has("000") && cache.has("001") && cache.has("loaded") && cache.has("newer") && !cache.has("002"));
        assert!(running.is_some() && FOUND.with_borrow(|found| found.candidate(cache.id, b"002")).is_none());
        assert_eq!((cache.len(), cache.evicted(), cache.bytes()), (502, 1, 1 + 2 * 501));
        cache.flush();
        assert_eq!((cache.len(), cache.evicted(), cache.bytes(), cache.flushes), (0, 1, 0, 1));
    }

    #[test]
    fn a_shortcut_follows_its_cache_and_ends_with_a_flush() {
        let digest = sha1_hex(b"return 1");
        let first = Scripting::new(1);
        let second = Scripting::new(1);
        first.cache().keep(&digest, script("return 1"));
        let running = first.script_by_digest(digest.as_bytes()).expect("a script");
        assert!(first.script_by_source(b"return 1").is_some());
        assert!(first.script_by_digest(b"return 1").is_none() && first.script_by_source(digest.as_bytes()).is_none());
        assert!(second.script_by_digest(digest.as_bytes()).is_none());

        second.take_from(&first);
        assert!(first.script_by_digest(digest.as_bytes()).is_none());
        let again = second.script_by_digest(digest.to_uppercase().as_bytes()).expect("a script");
        assert!(Arc::ptr_eq(&running, &again));

        second.cache().flush();
        assert!(second.script_by_digest(digest.as_bytes()).is_none() && second.script_by_source(b"return 1").is_none());
        assert_eq!(Arc::strong_count(&running.script), 1);
    }
}
