//! Remembers scripts that restarted because an undeclared key's shard was busy. Their later runs take all shards.
//!
//! A script is identified by a hash of the source, digest or name in its request. Each script asks here, so asking takes no lock.
//! Of two scripts with the same place in the table, the earlier one is forgotten until it restarts again.

use simurgh_protocol::Args;
use simurgh_storage::Layout;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const PLACES: usize = 4096;

/// The scripts that take all shards.
#[derive(Debug, Default)]
pub struct Wide {
    hashes: OnceLock<Box<[AtomicU64]>>,
}

impl Wide {
    /// Records that a script needed undeclared keys.
    pub fn learn(&self, args: &Args<'_>, layout: &Layout) {
        let hashes = self.hashes.get_or_init(|| (0..PLACES).map(|_| AtomicU64::new(0)).collect());
        let hash = layout.hasher.key(args.at(1)).hash;
        hashes[hash as usize % PLACES].store(hash, Relaxed);
    }

    /// Whether any script has.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.hashes.get().is_some()
    }

    /// Whether the script of this request has.
    pub fn has(&self, args: &Args<'_>, layout: &Layout) -> bool {
        let (Some(hashes), Some(name)) = (self.hashes.get(), args.get(1)) else { return false };
        let hash = layout.hasher.key(name).hash;
        hashes[hash as usize % PLACES].load(Relaxed) == hash
    }
}
