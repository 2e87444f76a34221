//! The memory of large replies that are being built or read. It does not count against `maxmemory`, because one LRANGE would
//! otherwise empty a cache. A reply that its client has stopped reading does count.

use simurgh_kernel::lock::Lock;
use simurgh_kernel::time;
use simurgh_protocol::resp::GrowthWatch;
use simurgh_storage::size_class;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};

/// The kernel takes more only when a third of its buffer is free, so a slow reader shows no progress for a while.
const UNREAD_NS: u64 = 3_000_000_000;

/// The watches that have noted a large reply lately.
#[derive(Debug, Default)]
pub struct LargeReplies(Arc<Lock<Vec<Arc<ReplyWatch>>>>);

/// One client's reply buffer.
#[derive(Debug, Default)]
struct ReplyWatch {
    all: std::sync::Weak<Lock<Vec<Arc<ReplyWatch>>>>,
    copies: usize,
    bytes: AtomicUsize,
    noted_at_ns: AtomicU64,
    is_listed: AtomicBool,
}

impl LargeReplies {
    /// A watch for a new client.
    pub fn watch(&self) -> Arc<dyn GrowthWatch> {
        self.watch_with(1)
    }

    /// A watch for the commands that a script calls. Their replies are copied into Lua, where they take more room.
    pub fn watch_for_calls(&self) -> Arc<dyn GrowthWatch> {
        self.watch_with(3)
    }

    fn watch_with(&self, copies: usize) -> Arc<dyn GrowthWatch> {
        Arc::new(ReplyWatch { all: Arc::downgrade(&self.0), copies, ..ReplyWatch::default() })
    }

    /// Their bytes together.
    pub fn bytes(&self) -> usize {
        let mut all = self.0.lock();
        forget_idle(&mut all);
        all.iter().map(|watch| watch.copies * size_class(watch.bytes())).sum()
    }
}

fn forget_idle(all: &mut Vec<Arc<ReplyWatch>>) {
    all.retain(|watch| {
        // Cleared first, so that a note in between lists the watch again.
        watch.is_listed.store(false, SeqCst);
        let is_read = time::monotonic_ns().saturating_sub(watch.noted_at_ns.load(SeqCst)) < UNREAD_NS;
        let has_client = Arc::strong_count(watch) > 1;
        is_read && has_client && watch.bytes() > 0 && !watch.is_listed.swap(true, SeqCst)
    });
}

impl GrowthWatch for ReplyWatch {
    fn bytes(&self) -> usize {
        self.bytes.load(SeqCst)
    }

    fn note(self: Arc<Self>, bytes: usize) {
        self.bytes.store(bytes, SeqCst);
        self.noted_at_ns.store(time::monotonic_ns(), SeqCst);
        if bytes > 0
            && !self.is_listed.swap(true, SeqCst)
            && let Some(all) = self.all.upgrade()
        {
            let mut all = all.lock();
            // Without `maxmemory` nobody may ask for the bytes.
            if all.len() == all.capacity() {
                forget_idle(&mut all);
            }
            all.push(self);
        }
    }
}
