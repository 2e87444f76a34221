//! Judges in every timeline how soon a group commits writes again, once the faults of its steps have ended.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::clients::DATABASE;
use super::nodes::SimGroup;
use crate::client::try_ask;
use crate::features::Feature;
use crate::world::Finding;

/// The last crash or pause may still last for one outage. A slow failover may follow it, and a link may have to time out first.
const RECOVERY_MS_MAX: u64 = 30_000;

pub async fn judge(group: &SimGroup) {
    let world = &group.world;
    // These go on, or may take a slot's owner away.
    if [Feature::Names, Feature::Orders, Feature::MemoryLimit].iter().any(|feature| world.options.adds(*feature)) {
        return;
    }
    let mut client = world.client_in(DATABASE);
    let end_ns = time::monotonic_ns() + RECOVERY_MS_MAX * 1_000_000;
    while !world.is_stopping() && !matches!(try_ask(&mut client, "INCR recovered", 1000).await, Some(Value::Integer(_)))
    {
        if time::monotonic_ns() > end_ns {
            return world
                .find(Finding::Stuck, format!("no write commits for {RECOVERY_MS_MAX} ms after the last fault"));
        }
        time::sleep(Duration::from_millis(100)).await;
    }
}
