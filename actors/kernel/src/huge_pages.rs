//! Keeps short-lived memory off huge pages.
//!
//! The first touch of a huge page clears two megabytes. That takes milliseconds in a virtual machine whose host hands out memory
//! on demand, and every client that needs the thread's locks waits. Memory that is soon freed gains nothing in return.

use crate::lock::Lock;

/// The process's switch for huge pages, as far as this module has changed it.
#[derive(Debug)]
struct Suspension {
    guards: usize,
    /// This module has switched huge pages off. If an administrator has, they stay off.
    is_active: bool,
    is_allowed: bool,
}

static SUSPENSION: Lock<Suspension> = Lock::new(Suspension { guards: 0, is_active: false, is_allowed: true });

impl Suspension {
    fn is_wanted(&self) -> bool {
        self.is_allowed && self.guards > 0
    }

    /// A simulated node has no pages.
    #[cfg(madsim)]
    fn apply(&mut self) {
        self.is_active = self.is_wanted();
    }

    /// If the system refuses, only latency suffers. Huge pages that would waste much memory stay off after the last guard.
    #[cfg(not(madsim))]
    fn apply(&mut self) {
        use crate::os::pages;
        let is_wanted = self.is_wanted() || (self.is_allowed && pages::are_huge_pages_too_large());
        if is_wanted && !self.is_active {
            self.is_active = pages::suspend_huge_pages();
        } else if !is_wanted && self.is_active {
            self.is_active = !pages::resume_huge_pages();
        }
    }
}

/// While one exists, memory that the process touches for the first time gets small pages, and the kernel merges none into huge
/// ones. Existing huge pages stay.
#[derive(Debug)]
#[must_use = "huge pages are used again when the guard is dropped"]
pub struct SmallPages(());

impl SmallPages {
    /// Suspends huge pages until the last guard is dropped.
    pub fn begin() -> Self {
        let mut suspension = SUSPENSION.lock();
        suspension.guards += 1;
        suspension.apply();
        Self(())
    }
}

impl Drop for SmallPages {
    fn drop(&mut self) {
        let mut suspension = SUSPENSION.lock();
        suspension.guards -= 1;
        suspension.apply();
    }
}

/// Starts a child process with `spawn`. The child would inherit a suspension and never end it, so there is none meanwhile.
pub fn without_suspension<T>(spawn: impl FnOnce() -> T) -> T {
    let mut suspension = SUSPENSION.lock();
    let was_allowed = std::mem::replace(&mut suspension.is_allowed, false);
    suspension.apply();
    let child = spawn();
    suspension.is_allowed = was_allowed;
    suspension.apply();
    child
}
