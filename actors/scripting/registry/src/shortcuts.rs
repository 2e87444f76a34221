//! Lets a thread find a script or function again without a lock, and without writing to memory that other threads use.
//!
//! The node owns one [`Handle`] for each thread that uses an entry, and the thread keeps a weak reference to it. So a
//! removed entry is freed at once, even if that thread never runs a script again.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Weak};
use xxhash_rust::xxh3::xxh3_64;

/// Fewer shortcuts than this are not searched for dead ones.
const SWEEP_MIN: usize = 64;

/// Identifies an owner of handles within the process, in which several nodes may share a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OwnerId(pub u64);

impl Default for OwnerId {
    /// A new id, which is never 0.
    fn default() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Relaxed))
    }
}

/// One thread's access to an entry. The alignment gives its reference count a cache line of its own.
#[derive(Debug)]
#[repr(align(64))]
pub struct Handle<T> {
    value: T,
    /// A suspended script keeps its handle alive after the entry is removed.
    is_revoked: AtomicBool,
}

impl<T> Deref for Handle<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

/// The handles that threads have been given. Dropping this revokes them.
#[derive(Debug)]
pub(crate) struct Handles<T>(Vec<Arc<Handle<T>>>);

impl<T> Default for Handles<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Handles<T> {
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|handle| &handle.value)
    }
}

impl<T> Drop for Handles<T> {
    fn drop(&mut self) {
        for handle in &self.0 {
            handle.is_revoked.store(true, Release);
        }
    }
}

/// One thread's handles, by their owner and a hash of their name.
pub(crate) struct Shortcuts<T> {
    handles: BTreeMap<(OwnerId, u64), Weak<Handle<T>>>,
    sweep_at: usize,
}

impl<T> Shortcuts<T> {
    pub const fn new() -> Self {
        Self { handles: BTreeMap::new(), sweep_at: SWEEP_MIN }
    }

    /// A valid handle whose name has the hash of `name`. The caller must compare the names.
    pub fn candidate(&self, owner: OwnerId, name: &[u8]) -> Option<Arc<Handle<T>>> {
        let handle = self.handles.get(&(owner, xxh3_64(name)))?.upgrade()?;
        (!handle.is_revoked.load(Acquire)).then_some(handle)
    }

    /// Makes a handle that is valid as long as `given` lives.
    pub fn add(&mut self, owner: OwnerId, name: &[u8], value: T, given: &mut Handles<T>) -> Arc<Handle<T>> {
        if self.handles.len() >= self.sweep_at {
            self.handles.retain(|_, handle| handle.strong_count() > 0);
            self.sweep_at = SWEEP_MIN.max(2 * self.handles.len());
        }
        let handle = Arc::new(Handle { value, is_revoked: AtomicBool::new(false) });
        self.handles.insert((owner, xxh3_64(name)), Arc::downgrade(&handle));
        // A handle loses its shortcut when its thread ends, or to another name with the same hash.
        given.0.retain(|handle| Arc::weak_count(handle) > 0);
        given.0.push(handle.clone());
        handle
    }
}

/// Updates a number that every call reads. Writing it unchanged would take its cache line from the other cores.
pub(crate) fn publish(published: &AtomicU64, value: u64) {
    if published.load(Relaxed) != value {
        published.store(value, Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_shortcuts_and_handles_do_not_pile_up() {
        let owner = OwnerId::default();
        let mut shortcuts = Shortcuts::new();
        let mut given = Handles::default();
        for number in 0..1000_u32 {
            shortcuts.add(owner, &number.to_le_bytes(), number, &mut Handles::default());
            shortcuts.add(owner, b"same", number, &mut given);
        }
        assert!(shortcuts.handles.len() <= SWEEP_MIN);
        assert_eq!(given.values().collect::<Vec<_>>(), [&999]);
    }
}
