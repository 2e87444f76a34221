//! A fault stays on one replica. The primary must take every write, and each replica that does not depend on the struck one
//! must show it.

use std::time::Duration;

use simurgh_kernel::time;

use super::clients::client_of;
use super::member::GroupMember;
use crate::client::{number, try_ask};
use crate::options::{Crash, LastingFault};
use crate::world::{Finding, SimWorld};

/// Three times `repl-timeout`.
const LASTS_MS: i64 = 6000;
const PERIOD: Duration = Duration::from_millis(200);
/// The longest time for a write, and for its way to a replica.
const DELAY_MS_MAX: u64 = 1000;
/// The longest pause before a node retries a write or checkpoint that its disk has refused, and a little more.
const RETRY_MS_MAX: i64 = 14_000;

/// The nodes that get the stream without `victim`, the primary first.
fn sound_nodes(members: &[GroupMember], victim: usize) -> Vec<usize> {
    let way_up = |node: usize| std::iter::successors(Some(node), |above| members[*above].parent);
    let mut sound: Vec<usize> = (0..members.len()).filter(|node| way_up(*node).all(|above| above != victim)).collect();
    sound.sort_by_key(|node| way_up(*node).count());
    sound
}

pub async fn endure(world: &SimWorld, members: &mut [GroupMember], victim: usize, fault: LastingFault) {
    let sound = sound_nodes(members, victim);
    let member = &mut members[victim];
    let end_ns = time::monotonic_in(LASTS_MS);
    world.note_event(&member.node, &format!("has the lasting fault {fault}"), Some(end_ns));
    match fault {
        LastingFault::Dead => _ = member.stop(Crash::Power).await,
        LastingFault::Restarting => {}
        _ => world.impair(victim, fault, end_ns),
    }
    for period in (0_u64..).take_while(|_| time::monotonic_ns() < end_ns) {
        world.set_resting(!period.is_multiple_of(8));
        if let Err(what) = probe_after_retry(&sound).await {
            return world.find(Finding::Stuck, format!("{what} while node {victim} has the lasting fault {fault}"));
        }
        if fault == LastingFault::Restarting && period.is_multiple_of(3) {
            member.stop(Crash::Kill).await;
            member.start().await;
        }
        time::sleep(PERIOD).await;
    }
    world.repair_machines();
    // From the other faults the node must recover by itself.
    if matches!(fault, LastingFault::Dead | LastingFault::HangingDisk) {
        member.stop(Crash::Kill).await;
        member.start().await;
    }
}

/// The primary's disk may have failed just before the faults ended, and its engine for up to a second after that.
async fn probe_after_retry(sound: &[usize]) -> Result<(), String> {
    let retried_ns = time::monotonic_in(RETRY_MS_MAX);
    loop {
        match probe(sound).await {
            Err(what) if what.contains("injected") && time::monotonic_ns() < retried_ns => time::sleep(PERIOD).await,
            probed => return probed,
        }
    }
}

/// Writes to the first node, and waits until the others show the write. The value fills the windows towards the struck node.
async fn probe(sound: &[usize]) -> Result<(), String> {
    let commands = format!("SET burst {};INCR served", "x".repeat(3000));
    let reply = try_ask(&mut client_of(sound[0]), &commands, DELAY_MS_MAX).await;
    let count = reply.as_ref().and_then(number).ok_or_else(|| format!("the primary answers a write with {reply:?}"))?;
    for node in &sound[1..] {
        let mut client = client_of(*node);
        let shown = time::timeout(Duration::from_millis(DELAY_MS_MAX), async {
            while client.ask("GET served").await.ok().as_ref().and_then(number) != Some(count) {
                time::sleep(Duration::from_millis(20)).await;
            }
        });
        shown.await.map_err(|_| format!("node {node} lacks a write after {DELAY_MS_MAX} ms"))?;
    }
    Ok(())
}
