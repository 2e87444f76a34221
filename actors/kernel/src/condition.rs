//! Waits for a condition that other tasks or threads make true.

use crate::sync::Notify;

/// Waits until `condition` holds. Whoever makes it true must call [`Notify::notify_waiters`] on `changed` afterwards.
pub async fn until(changed: &Notify, condition: impl Fn() -> bool) {
    loop {
        // Asked for first, so that a change during the check is not missed.
        let next = changed.notified();
        if condition() {
            return;
        }
        next.await;
    }
}
