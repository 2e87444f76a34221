//! A client's tracking options. They are atomics, because other threads read them to invalidate.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64, AtomicUsize};

/// The switches of CLIENT TRACKING.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrackingFlags(u8);

impl TrackingFlags {
    /// Tracking is on.
    pub const ON: Self = Self(1);
    /// Keys are invalidated by prefix, read or not.
    pub const BCAST: Self = Self(1 << 1);
    /// Only the command after CLIENT CACHING YES is tracked.
    pub const OPTIN: Self = Self(1 << 2);
    /// The command after CLIENT CACHING NO is not tracked.
    pub const OPTOUT: Self = Self(1 << 3);
    /// The client gets no invalidations for its own changes.
    pub const NOLOOP: Self = Self(1 << 4);
    /// The redirect target has disconnected.
    pub const BROKEN: Self = Self(1 << 5);

    /// Whether all of `other` is set.
    #[must_use]
    pub const fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// This and `other`.
    #[must_use]
    pub const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// A client's mode, as others may read it.
#[derive(Debug, Default)]
pub struct TrackingMode {
    bits: AtomicU8,
    redirect: AtomicU64,
    /// The memory of the client's prefixes.
    prefix_bytes: AtomicUsize,
}

/// The approximate overhead of a prefix and its client in the table.
const PREFIX_BYTES: usize = 64;

impl TrackingMode {
    /// The switches.
    #[must_use]
    #[inline]
    pub fn get(&self) -> TrackingFlags {
        TrackingFlags(self.bits.load(Relaxed))
    }

    /// The id of the redirect target, or 0.
    #[must_use]
    pub fn redirect(&self) -> u64 {
        self.redirect.load(Relaxed)
    }

    /// The redirect target for CLIENT LIST and CLIENT GETREDIR: -1 without tracking.
    #[must_use]
    pub fn redirect_told(&self) -> i64 {
        if self.get().has(TrackingFlags::ON) { i64::try_from(self.redirect()).unwrap_or(i64::MAX) } else { -1 }
    }

    /// Memory that its prefixes take, about.
    pub fn memory(&self) -> usize {
        self.prefix_bytes.load(Relaxed)
    }

    /// A prefix has been added for it.
    pub(crate) fn add_prefix(&self, prefix: &[u8]) {
        self.prefix_bytes.fetch_add(PREFIX_BYTES + prefix.len(), Relaxed);
    }

    /// Resets the memory counted for prefixes.
    pub(crate) fn forget_prefixes(&self) {
        self.prefix_bytes.store(0, Relaxed);
    }

    pub fn set(&self, mode: TrackingFlags, redirect: u64) {
        self.redirect.store(redirect, Relaxed);
        self.bits.store(mode.0, Relaxed);
    }

    /// Records that the redirect target has disconnected.
    pub(crate) fn set_broken(&self) {
        self.bits.fetch_or(TrackingFlags::BROKEN.0, Relaxed);
    }
}
