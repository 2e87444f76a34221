//! The clients of a [solo](super::solo) that must hear of a change: one that watches each key, one that caches it, and one that waits.

use std::sync::Arc;

use simurgh_protocol::ShardSet;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::blocking::{Awaits, BlockRequest, Waiter, WaiterSession};
use simurgh_storage::{Effects, Shard, Touched, WaitCursor, WatchFlag};

use crate::audit::Contents;
use crate::reference::keyspace::{Call, LAYOUT};
use crate::request;
use crate::verdict::Verdict;

/// They all use database 0.
pub struct Listeners {
    watches: Vec<(Vec<u8>, Option<WatchFlag>)>,
    waiter: Option<(Call, Arc<Waiter>)>,
    /// The last change has given the waiter its turn.
    is_woken: bool,
}

impl Listeners {
    pub fn of(keys: &[Vec<u8>]) -> Self {
        Self { watches: keys.iter().map(|key| (key.clone(), None)).collect(), waiter: None, is_woken: false }
    }

    /// Watches each key anew that has changed.
    pub fn watch(&mut self, shard: &mut Shard) {
        for (key, flag) in &mut self.watches {
            if flag.as_ref().is_none_or(WatchFlag::is_set) {
                shard.watch(0, &LAYOUT.hasher.key(key), flag.insert(WatchFlag::default()));
            }
        }
    }

    /// P4: a change of a key fails its WATCH, and invalidates it in caches.
    pub fn judge_change(
        &self,
        [before, after]: [&Contents; 2],
        effects: &Effects,
        now_ms: i64,
        is_swap: bool,
    ) -> Verdict {
        for (key, flag) in &self.watches {
            let names = |touched: &Touched| match touched {
                Touched::Key(_, name) | Touched::Lost(_, name) => **name == **key,
                Touched::All => true,
            };
            let deaf = match flag.as_ref().is_some_and(WatchFlag::is_set) {
                false => "a WATCH",
                true if is_swap || effects.touched.iter().any(names) => continue,
                true => "a client's cache",
            };
            let [before, after] = [before, after].map(|it| it.of_prefix(key).watched(0, now_ms));
            before.difference(&after, None).map_or(Ok(()), |it| Err(format!("P4: {deaf} misses that {it}")))?;
        }
        Ok(())
    }

    /// Queues a command that has found nothing, unless another waits. One that time alone can serve is left out.
    pub fn wait(&mut self, shard: &mut Shard, call: &Call, block: BlockRequest) {
        if self.waiter.is_some() || call.database != 0 || block.awaits == Awaits::Samples || block.retry_in_ms.is_some()
        {
            return;
        }
        let (protocol, shards) = (call.protocol, ShardSet::default());
        let terms = WaiterSession { client: 1, database: 0, protocol, no_touch: false, is_tracked: false, shards };
        let waiter = Arc::new(request::with_args(&call.words, |args| Waiter::new(terms, call.command, args, block)));
        waiter.keys.iter().for_each(|key| shard.wait(&LAYOUT.hasher.key(key), &waiter));
        let words = waiter.args().from(0).map(<[u8]>::to_vec).collect();
        self.waiter = Some((Call { words, ..call.clone() }, waiter));
    }

    /// Takes the waiter out of its queues after a change, and returns its command. That runs whether the change has woken it or not.
    pub fn take_waiter(&mut self, shard: &mut Shard, effects: &Effects) -> Option<(Call, Awaits)> {
        let (call, waiter) = self.waiter.take()?;
        self.is_woken =
            effects.ready.iter().filter(|ready| ready.database == 0).any(|ready| {
                shard.next_waiter(0, &LAYOUT.hasher.key(&ready.key), &mut WaitCursor::default()).is_some()
            });
        waiter.keys.iter().for_each(|key| shard.stop_waiting(key, &waiter));
        Some((call, waiter.awaits))
    }

    /// P6: a waiter that has a reply now was woken. A key of the wrong type or without a group ends only the wait of a consumer.
    pub fn judge_reply(&self, awaits: Awaits, reply: &Value, should_wake: bool) -> Verdict {
        let is_due = should_wake && (awaits == Awaits::Group || !matches!(reply, Value::Error(_)));
        if is_due && !self.is_woken {
            return Err(format!("P6: a waiting command is not woken, although it would get {reply:?}"));
        }
        Ok(())
    }
}
