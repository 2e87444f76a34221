//! Tests the judges of cost. A task beside the servers does what a faulty server would, and the judge must name it.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::net::connect_tcp;
use simurgh_kernel::time;

use super::clients::DATABASE;
use super::nodes::SimGroup;
use crate::client::try_ask;
use crate::scenario::Excess;

/// Runs from the beginning of a lasting fault to the end of the timeline.
pub async fn plant(group: Arc<SimGroup>, excess: Excess) {
    let world = &group.world;
    let mut client = world.client_in(DATABASE);
    for round in 0..i32::MAX {
        time::sleep(Duration::from_millis(if excess == Excess::Memory { 30 } else { 400 })).await;
        let node = world.primary();
        let other = &world.nodes[(node.index + 1) % group.data_nodes];
        match excess {
            Excess::Tasks => _ = node.machine.spawn(time::sleep(Duration::from_secs(1000))),
            Excess::Sockets => {
                let address = other.address;
                node.machine.spawn(async move {
                    let _kept = connect_tcp(address).await;
                    time::sleep(Duration::from_secs(1000)).await;
                });
            }
            Excess::Files => node.platter.put(&format!("leftover-{round}"), &[0; 1000]),
            Excess::Memory => _ = try_ask(&mut client, "CONFIG SET maxmemory 1gb", 1000).await,
            Excess::LostWrite => _ = try_ask(&mut client, "DECR hasty", 1000).await,
            Excess::DeposedPrimary => group.state().elections.push((time::monotonic_ns(), other.index)),
        }
    }
}
