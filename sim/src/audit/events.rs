//! Audits a node right after it has copied or replaced data. By the next random moment, later work may have covered a mistake.

use std::time::Duration;

use simurgh_kernel::sync::mpsc;
use simurgh_kernel::{sim_hooks, time};
use simurgh_system::facts::{DiskFact, GroupFact};

use super::replay::judge_files;
use super::{Contents, Way};
use crate::world::{Finding, SimNode, SimWorld};

/// How often the audit looks for a peer at the node's offset, 2 ms apart.
const TRIES: usize = 50;

/// A full sync and a checkpoint end with a new manifest too. A start is dear, so the n-th event of a node gets an audit of its files
/// only if n has at most two bits.
pub async fn watch(world: SimWorld, node: SimNode) {
    let (sender, mut events) = mpsc::channel(1);
    let watched = node.clone();
    sim_hooks::add_judge(move |fact| {
        let has_copied = matches!(fact.downcast_ref(), Some(DiskFact::ManifestInstalled { .. }))
            || matches!(
                fact.downcast_ref(),
                Some(GroupFact::Rewound { .. } | GroupFact::EpochBegun { .. } | GroupFact::Marked { .. })
            );
        if has_copied && watched.machine.is_current() && watched.is_serving() {
            // An audit that is due already will see this event too.
            let _ = sender.try_send(());
        }
    });
    let mut count = 0_u32;
    while events.recv().await.is_some() && !world.is_stopping() {
        count += 1;
        if count.count_ones() <= 2 {
            judge_files(&world, &node).await;
            compare_with_peer(&world, &node).await;
        }
    }
}

async fn compare_with_peer(world: &SimWorld, node: &SimNode) -> Option<()> {
    let place_of = |node: &SimNode| {
        let status = node.server()?.status();
        (status.has_backlog && status.is_replica == status.is_link_up).then_some((status.id, status.offset))
    };
    let read = |node: &SimNode| Some(Contents::read(&*node.server()?)?.1);
    for _ in (0..TRIES).take_while(|_| world.nodes.len() > 1) {
        if let Some(place) = place_of(node)
            && let Some(peer) = world.nodes.iter().find(|it| it.index != node.index && place_of(it).as_ref() == Some(&place))
            && let Some((own, theirs)) = read(node).zip(read(peer))
            // The end of a look lets waiting requests run.
            && [node, peer].iter().all(|it| place_of(it).as_ref() == Some(&place))
        {
            let difference = own.difference_from_copy(&theirs, Way::Replica, None)?;
            world.find(Finding::Broken, format!("A1: nodes {} and {} differ: {difference}", node.index, peer.index));
            break;
        }
        time::sleep(Duration::from_millis(2)).await;
    }
    None
}
