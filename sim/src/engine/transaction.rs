//! A transaction whose keys cannot all be read must run none of its commands.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::client::{text, try_ask};
use crate::swarm::fleet::Fleet;
use crate::world::{Finding, SimWorld};

/// Sends transactions to the lone node of a swarm. Their keys are new, so the engine is asked for each.
pub async fn judge(world: SimWorld) {
    let mut client = Fleet::client(0);
    while !world.are_steps_over() {
        let round = time::monotonic_ns();
        let commands: Vec<String> = (0..10).map(|key| format!("GETDEL unread:{round}:{key}")).collect();
        let reply = try_ask(&mut client, &format!("MULTI;{};EXEC", commands.join(";")), 100).await;
        if let Some(Value::Array(replies)) = reply
            && replies.iter().any(|reply| text(reply).starts_with("IOERR"))
        {
            return world.find(Finding::Broken, format!("EXEC runs only some of its commands: {replies:?}"));
        }
        time::sleep(Duration::from_millis(30)).await;
    }
}
