//! Connections that panic in the middle of a pipeline. The connection must end, and its later requests must not run.
//! Now and then a task that is restarted panics too. The other workloads check that they are unaffected.

use simurgh_kernel::actor::Policy;
use simurgh_store::services;
use std::io::{self, ErrorKind};
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::pause;
use crate::client::SimClient;
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// The longest time between two panics.
const PAUSE_MS_MAX: u64 = 400;

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let name = format!("doomed-{index}");
    let mut random = SeededRandom::of(world.options.seed, &name);
    let mut client = world.client();
    let mut tasks = SeededRandom::of(world.options.seed, &format!("tasks of {name}"));
    while !world.is_stopping() {
        // A restart takes a moment, for which the judges of several nodes do not allow.
        if tasks.chance(16) && world.nodes.len() == 1 && client.connect().await.is_ok() {
            let restarted: Vec<_> = services::ALL.iter().filter(|service| service.policy == Policy::Restart).collect();
            let _ = client.call(&[b"DEBUG", b"PANIC-TASK", tasks.pick(&restarted).name.as_bytes()]).await;
        }
        if let Err(error) = live(&world, &name, &mut client).await {
            world.connection_failed(&name, &error);
        }
        client.disconnect();
        time::sleep(Duration::from_millis(random.below(PAUSE_MS_MAX))).await;
        pause(&world, &mut random).await;
    }
}

async fn live(world: &SimWorld, name: &str, client: &mut SimClient) -> io::Result<()> {
    let (before, behind) = (format!("{name}:before"), format!("{name}:behind"));
    client.connect().await?;
    let found = client.call(&[b"GET", behind.as_bytes()]).await?;
    world.trace.note(name, format_args!("finds {found:?}"));
    if !matches!(found, Value::Null | Value::Error(_)) {
        world.find(Finding::Broken, format!("{name}: a request after the panic ran: {found:?}"));
    }
    let requests: [&[&[u8]]; 4] = [
        &[b"WATCH", before.as_bytes()],
        &[b"SET", before.as_bytes(), b"1"],
        &[b"DEBUG", b"PANIC-CONNECTION"],
        &[b"SET", behind.as_bytes(), b"1"],
    ];
    client.send(&requests).await?;
    // Replies from before the panic may arrive or be lost.
    for answered in 0.. {
        // The two behind are under way when the panic comes.
        tally::sent(1);
        let received = client.receive().await;
        if received.as_ref().is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof) {
            tally::fired("P5");
        }
        tally::given_up(1);
        let reply = received?;
        world.trace.note(name, format_args!("{reply:?}"));
        if answered >= 2 {
            world.find(Finding::Broken, format!("{name}: a connection that panicked answers {reply:?}"));
        }
    }
    Ok(())
}
