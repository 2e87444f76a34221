//! `cluster/contact`: its time of change is when this node was last in step with its group. A tool that copies the folder of a node
//! that is cut off, frozen or stopped can then say what the copy may lack.

use simurgh_cluster::group::{CONTACT_FILE, GroupView, NodeHealth};
use simurgh_kernel::time;
use simurgh_node::Node;
use std::sync::Arc;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(1);

fn is_in_step(view: &GroupView) -> bool {
    view.takes_writes
        && view.hindrance().is_none_or(|hindrance| !hindrance.concerns_members())
        && view.node(view.own_id).is_some_and(|own| own.health == NodeHealth::Online)
}

pub(super) async fn keep_writing(node: Arc<Node>) {
    loop {
        node.group().until(|| node.group().view().is_some_and(|view| is_in_step(&view))).await;
        // After a failure the file is older, which only causes a warning.
        drop(node.store().disk().create(CONTACT_FILE).await);
        time::sleep(PERIOD).await;
    }
}
