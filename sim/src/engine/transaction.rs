//! A transaction whose keys cannot all be read must run none of its commands.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::client::{text, try_ask};
use crate::swarm::fleet::Fleet;
use crate::world::{Finding, SimWorld};

/// Sends transactions to the lone node of a swarm. It writes their keys only now and then, so that those become cold.
pub async fn judge(world: SimWorld) {
    let mut client = Fleet::client(0);
    let commands: Vec<String> = (0..10).map(|key| format!("GET unread:{key}")).collect();
    let pairs: String = (0..10).map(|key| format!(" unread:{key} 1")).collect();
    for round in (0..).take_while(|_| !world.are_steps_over()) {
        if round % 20 == 0 {
            try_ask(&mut client, &format!("MSET{pairs}"), 100).await;
        }
        let reply = try_ask(&mut client, &format!("MULTI;{};EXEC", commands.join(";")), 100).await;
        if let Some(Value::Array(replies)) = reply
            && replies.iter().any(|reply| text(reply).starts_with("IOERR"))
        {
            return world.find(Finding::Broken, format!("EXEC runs only some of its commands: {replies:?}"));
        }
        time::sleep(Duration::from_millis(30)).await;
    }
}
