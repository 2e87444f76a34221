//! The swarm's data commands. No model predicts their replies, but replicas and files must come to the same data.

use std::time::Duration;

use simurgh_grammar::SwarmGenerator;
use simurgh_kernel::time;

use crate::habits;
use crate::random::SeededRandom;
use crate::request::Request;
use crate::swarm::marks;
use crate::world::SimWorld;

/// Whether the request could touch the keys or the libraries that are judged.
fn is_destructive(request: &Request) -> bool {
    let has = |name: &[u8]| request.iter().any(|word| word.eq_ignore_ascii_case(name));
    marks::erases(request) || has(b"swapdb") || has(b"function") && has(b"flush")
}

/// Runs one client until all faults have ended.
pub async fn run(world: SimWorld) {
    let mut random = SeededRandom::of(world.options.seed, "commands");
    let mut grammar = SwarmGenerator::new(world.options.seed).fork(random.bits());
    let mut client = world.hasty_client_in(0);
    while !world.is_stopping() && !world.is_healed() {
        let mut requests = grammar.requests(world.server_clock().ms);
        requests.retain(|request| !is_destructive(request));
        client.try_pipeline(&requests, Duration::from_millis(habits::count("patience with commands", 20, 2000))).await;
        time::sleep(Duration::from_millis(random.below(habits::count("pause between commands", 10, 200)))).await;
        world.rest().await;
    }
}
