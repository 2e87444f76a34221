//! Tests of the queues of blocked commands.

use crate::fixture::Fixture;
use crate::stream::xadd;
use simurgh_keyspace::blocking::{Awaits, Waiter};
use simurgh_keyspace::blocking::{BlockRequest, WaiterSession};
use simurgh_keyspace::shard::Shard;
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::resp::Protocol;
use std::sync::Arc;

fn waiter(client: u64, awaits: Awaits) -> Arc<Waiter> {
    let terms = WaiterSession {
        client,
        database: 0,
        protocol: Protocol::Resp2,
        no_touch: false,
        is_tracked: false,
        shards: Default::default(),
    };
    let block = BlockRequest { keys: Vec::new(), awaits, deadline_ms: None, retry_in_ms: None, words: None };
    Arc::new(Waiter::new(terms, DataCommand::Blpop, &Args::new(b"", &[]), block))
}

#[test]
fn waiters_that_fit_the_type_come_once_each_in_order_of_arrival() {
    let mut fixture = Fixture::with_shards(1);
    let key = fixture.layout.hasher.key(b"k");
    let waiters =
        [waiter(4, Awaits::Group), waiter(3, Awaits::List), waiter(2, Awaits::Stream), waiter(1, Awaits::Group)];
    waiters.iter().chain(waiters.iter().rev()).for_each(|waiter| fixture.shards[0].wait(&key, waiter));
    let clients = |shard: &Shard| Vec::from_iter(shard.waiters(0, &key).iter().map(|waiter| waiter.terms.client));
    assert_eq!(clients(&fixture.shards[0]), [4, 1]);
    assert_eq!(fixture.shards[0].awaited_now(0).count(), 1);
    fixture.reply(xadd, &["XADD", "k", "*", "f", "v"]);
    let shard = &mut fixture.shards[0];
    assert_eq!(clients(shard), [4, 2, 1]);
    for (index, counts) in [(0, (1, 1)), (0, (1, 1)), (3, (1, 0)), (1, (1, 0)), (2, (0, 0))] {
        shard.stop_waiting(b"k", &waiters[index]);
        assert_eq!(shard.awaited_keys(), counts);
    }
}
