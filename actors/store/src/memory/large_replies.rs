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

/// The large replies of a node.
#[derive(Debug, Default)]
pub struct LargeReplies(Arc<Watches>);

#[derive(Debug, Default)]
struct Watches {
    /// The watches that have noted a large reply lately.
    listed: Lock<Vec<Arc<ReplyWatch>>>,
    grown_bytes: AtomicUsize,
}

/// One client's reply buffer, or a part that is built beside it.
#[derive(Debug, Default)]
struct ReplyWatch {
    all: std::sync::Weak<Watches>,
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
        let mut listed = self.0.listed.lock();
        forget_idle(&mut listed);
        listed.iter().map(|watch| watch.memory_of(watch.bytes())).sum()
    }

    /// The sum of all their growth so far, which wraps around. It also shows a peak that is over.
    pub fn grown_bytes(&self) -> usize {
        self.0.grown_bytes.load(SeqCst)
    }
}

impl ReplyWatch {
    fn memory_of(&self, bytes: usize) -> usize {
        if bytes == 0 { 0 } else { self.copies * size_class(bytes) }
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
        let bytes_before = self.bytes.swap(bytes, SeqCst);
        self.noted_at_ns.store(time::monotonic_ns(), SeqCst);
        if bytes > 0
            && !self.is_listed.swap(true, SeqCst)
            && let Some(all) = self.all.upgrade()
        {
            let mut listed = all.listed.lock();
            // Without `maxmemory` nobody may ask for the bytes.
            if listed.len() == listed.capacity() {
                forget_idle(&mut listed);
            }
            listed.push(self.clone());
        }
        // This comes last, so that whoever finds the growth in the sum also finds it in the list.
        if bytes > bytes_before
            && let Some(all) = self.all.upgrade()
        {
            all.grown_bytes.fetch_add(self.memory_of(bytes) - self.memory_of(bytes_before), SeqCst);
        }
    }

    fn for_part(&self) -> Arc<dyn GrowthWatch> {
        Arc::new(Self { all: self.all.clone(), copies: 1, ..Self::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::Reply;

    #[test]
    fn a_part_of_a_reply_counts_beside_the_whole_until_it_is_dropped() {
        let (replies, mut whole) = (LargeReplies::default(), Reply::default());
        whole.set_watch(&replies.watch());
        whole.bulk(&vec![7; 2_000_000]);
        let mut part = whole.for_part();
        part.bulk(&vec![7; 300_000]);
        assert_eq!(replies.bytes(), size_class(whole.capacity()) + size_class(part.capacity()));
        drop(part);
        assert_eq!(replies.bytes(), size_class(whole.capacity()));
    }
}
