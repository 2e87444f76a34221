//! A primary is paused and forgotten, and follows the advice to come back with its keys. A seed chooses how late each frame arrives.

use super::*;
use crate::group::names::mix;
use simurgh_protocol::SlotSet;

const STEP_MS: u64 = 20;
const NODES: usize = 3;

/// Three groups of one node, whose connections keep the order of their frames.
struct SlowCluster {
    cluster: TestGroup,
    random: u64,
    /// The events on their way, by receiver and by the sender's run.
    links: BTreeMap<(usize, u64), VecDeque<GroupEvent>>,
    paused: Option<usize>,
}

impl SlowCluster {
    fn new(seed: u64) -> Self {
        let mut cluster = TestGroup { is_cluster: true, now_ms: seed * TICK_MS, ..TestGroup::new(NODES) };
        (0..NODES).for_each(|node| cluster.start(node));
        cluster.run(TICK_MS);
        let share = |node| Order::Change(vec![MapChange::AddSlots(SlotSet::share(node, NODES))]);
        cluster.order_all((0..NODES).map(|node| (node, share(node))));
        (1..NODES).for_each(|node| cluster.order_all([(node, Order::Meet(address_of(0)))]));
        cluster.until_whole();
        cluster.nodes.iter_mut().for_each(|node| node.data.has_keys = true);
        Self { cluster, random: seed, links: BTreeMap::new(), paused: None }
    }

    fn draw(&mut self, end: usize) -> usize {
        self.random = mix(self.random.wrapping_add(0x9e37_79b9_7f4a_7c15));
        self.random as usize % end
    }

    fn step(&mut self) {
        self.cluster.now_ms += STEP_MS;
        if self.draw(10) == 0 {
            self.cluster.move_data();
        }
        for node in 0..NODES {
            if self.paused != Some(node) && self.draw((TICK_MS / STEP_MS) as usize) == 0 {
                self.cluster.deliver(node, GroupEvent::Ticked);
            }
        }
        for (node, event) in std::mem::take(&mut self.cluster.queue) {
            let sender = if let GroupEvent::Received(envelope) = &event { envelope.run } else { 0 };
            self.links.entry((node, sender)).or_default().push_back(event);
        }
        for link in self.links.keys().copied().collect::<Vec<_>>() {
            if self.paused != Some(link.0) && self.draw(3) > 0 {
                let count = 1 + self.draw(self.links[&link].len() + 1);
                let events = self.links.get_mut(&link).unwrap();
                events.drain(..count.min(events.len())).for_each(|event| self.cluster.deliver(link.0, event));
            }
        }
    }

    fn until(&mut self, what: &str, holds: impl Fn(&TestGroup) -> bool) {
        let began_ms = self.cluster.now_ms;
        while !holds(&self.cluster) {
            assert!(self.cluster.now_ms - began_ms < 30_000, "not yet: {what}");
            self.step();
        }
    }

    fn order(&mut self, node: usize, order: Order) {
        self.cluster.deliver(node, GroupEvent::Ordered { ticket: 0, order });
        self.until("an answer", |it| !it.answers.is_empty());
        assert_eq!(self.cluster.answers.pop(), Some(Ok(())));
    }

    /// A connection may have been closed during the pause, and has lost its later frames then.
    fn resume(&mut self) {
        let paused = self.paused.take();
        for link in self.links.keys().copied().filter(|link| Some(link.0) == paused).collect::<Vec<_>>() {
            let kept = self.draw(3 * self.links[&link].len() + 1);
            self.links.get_mut(&link).unwrap().truncate(kept);
        }
    }
}

/// Returns whether the node has applied its own removal.
fn forget_and_bring_back(seed: u64) -> bool {
    println!("seed {seed}");
    let mut slow = SlowCluster::new(seed);
    let node = slow.draw(NODES);
    let other = (node + 1 + slow.draw(NODES - 1)) % NODES;
    let id = slow.cluster.view(node).own_id;
    slow.paused = Some(node);
    slow.until("it is silent", |it| it.view(other).others[&id].is_down);
    slow.order(other, Order::Change(vec![MapChange::Remove { node: id, is_forced: true }]));
    slow.resume();
    slow.until("it learns of its removal", |it| it.state(node) == GroupState::Removed);
    let has_applied = !slow.cluster.nodes[node].controller.as_ref().unwrap().map().unwrap().nodes.contains_key(&id);
    if slow.draw(3) == 0 {
        slow.cluster.start(node);
        slow.cluster.deliver(node, GroupEvent::Ticked);
    }
    assert!(slow.cluster.view(node).describe().contains("GROUP RECOVER FORCE and then CLUSTER MEET"));

    slow.order(node, Order::Found { host: "host".into(), users: Default::default(), expects_slots: false });
    slow.order(node, Order::Meet(address_of(other)));
    slow.until("all are whole", |it| {
        (0..NODES).all(|at| it.state(at) == GroupState::Ok && it.map(at).nodes.len() == NODES)
    });
    let view = slow.cluster.view(node);
    let group = &slow.cluster.map(other).groups[&view.id];
    assert_eq!((&group.slots, &group.leftovers), (&SlotSet::share(node, NODES), &SlotSet::default()));
    assert!(slow.cluster.leads(node) && view.is_cluster_up());
    has_applied
}

#[test]
fn a_forgotten_primary_returns_with_its_slots_whatever_it_has_still_received() {
    let kinds: BTreeSet<bool> = (0..16).map(forget_and_bring_back).collect();
    assert_eq!(kinds.len(), 2, "some nodes apply their removal, and others are only told of it");
}
