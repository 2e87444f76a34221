//! Remembers scripts that restarted because an undeclared key's shard was busy. Their later runs take all shards.
//!
//! A script is identified by a hash of the source, digest or name in its request. A collision only reduces parallelism.

use simurgh_kernel::lock::Lock;
use simurgh_protocol::Args;
use simurgh_storage::Layout;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// The set is cleared when it exceeds this size.
const WIDE_MAX: usize = 10_000;

/// The scripts that take all shards.
#[derive(Debug, Default)]
pub struct Wide {
    hashes: Lock<BTreeSet<u64>>,
    has_any: AtomicBool,
}

impl Wide {
    /// Records that a script needed undeclared keys.
    pub fn learn(&self, args: &Args<'_>, layout: &Layout) {
        let mut hashes = self.hashes.lock();
        if hashes.len() >= WIDE_MAX {
            hashes.clear();
        }
        hashes.insert(layout.hasher.key(args.at(1)).hash);
        self.has_any.store(true, Ordering::Release);
    }

    /// Whether any script has.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.has_any.load(Ordering::Acquire)
    }

    /// Whether the script of this request has.
    pub fn has(&self, args: &Args<'_>, layout: &Layout) -> bool {
        let hashes = self.hashes.lock();
        args.get(1).is_some_and(|name| hashes.contains(&layout.hasher.key(name).hash))
    }
}
