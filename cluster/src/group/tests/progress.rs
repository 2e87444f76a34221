//! Every lasting set of cut links and of failing disks: a group with a quorum commits if it can, and holds few elections if it cannot.

use super::*;
use std::collections::BTreeSet;

/// A fault may cost two slow failovers.
const SETTLING_MS: u64 = 12_000;
const WATCHED_MS: u64 = 6000;

#[derive(Clone, Copy, Debug)]
enum Shape {
    Group {
        copies: usize,
    },
    PairWithArbiter,
    /// The first of so many pairs in a cluster.
    PairInCluster {
        pairs: usize,
        durability: GroupDurability,
    },
}

impl Shape {
    /// The group's nodes come first.
    fn form(self) -> TestGroup {
        match self {
            Self::Group { copies } => TestGroup::formed(copies),
            Self::PairWithArbiter => {
                let mut group = TestGroup::new(3);
                group.nodes[2].is_arbiter = true;
                group.start_all();
                group
            }
            Self::PairInCluster { pairs, durability } => {
                TestGroup { durability, ..TestGroup::new(2 * pairs) }.into_cluster()
            }
        }
    }

    fn copies(self) -> usize {
        if let Self::Group { copies } = self { copies } else { 2 }
    }

    fn nodes(self) -> usize {
        match self {
            Self::Group { copies } => copies,
            Self::PairWithArbiter => 3,
            Self::PairInCluster { pairs, .. } => 2 * pairs,
        }
    }

    /// The copies that a commit needs at least.
    fn copies_min(self) -> usize {
        if self.copies() == 2 { 1 } else { majority_of(self.copies()) }
    }
}

/// Each subset of `items` but the empty one, or only one in `step`.
fn subsets<T: Copy>(items: &[T], step: usize) -> impl Iterator<Item = Vec<T>> {
    let subset =
        |drawn: usize| (0..items.len()).filter(|place| drawn >> place & 1 == 1).map(|place| items[place]).collect();
    (1..1 << items.len()).step_by(step).map(subset)
}

impl TestGroup {
    fn voters(&self) -> Vec<usize> {
        let (map, voters) = (self.map(0), self.nodes[0].controller.as_ref().unwrap().voters());
        voters.iter().map(|voter| map.nodes[voter].address.port.into()).collect()
    }

    /// Lets the group settle. Returns whether it then commits all the time, and how many further epochs it begins.
    fn watch(&mut self, shape: Shape) -> (bool, usize) {
        self.run(SETTLING_MS);
        let (mut commits, mut epochs) = (true, BTreeSet::new());
        for _ in 0..WATCHED_MS / TICK_MS {
            self.run(TICK_MS);
            commits &= (0..shape.copies()).any(|node| self.commits(node));
            let running = (0..shape.copies()).filter(|node| self.nodes[*node].controller.is_some());
            epochs.insert(running.map(|node| self.view(node).epoch).max());
        }
        (commits, epochs.len() - 1)
    }
}

fn sweep_cuts(shape: Shape, step: usize) {
    let nodes = 0..shape.nodes();
    let links = Vec::from_iter(nodes.clone().flat_map(|one| (0..one).map(move |other| [one, other])));
    let mut failures = Vec::new();
    for cuts in subsets(&links, step) {
        let mut group = shape.form();
        let voters = group.voters();
        group.cuts.clone_from(&cuts);
        // Some voter must lead Raft, and hear enough copies that are linked with one of them.
        let may_lead = |leader: &&usize| {
            voters.iter().filter(|voter| group.are_linked(**leader, **voter)).count() >= majority_of(voters.len())
        };
        let can_commit = voters.iter().filter(may_lead).any(|leader| {
            let heard = || (0..shape.copies()).filter(|node| group.are_linked(*leader, *node));
            heard().any(|primary| heard().filter(|node| group.are_linked(primary, *node)).count() >= shape.copies_min())
        });
        let (commits, epochs) = group.watch(shape);
        // A leader gives way only for a node that most voters hear.
        let is_deaf = |node: usize| {
            let view = group.view(node);
            view.leader == Some(view.own_id) && !(0..shape.copies()).any(|copy| group.are_linked(node, copy))
        };
        if (can_commit && !commits && !nodes.clone().any(is_deaf)) || epochs > 0 {
            failures.push(format!("{cuts:?}: commits: {commits}, further epochs: {epochs}"));
        }
        group.cuts.clear();
        let healed_ms = group.until("the links are back", |it| (0..shape.copies()).any(|node| it.commits(node)));
        assert!(healed_ms <= 5000, "{shape:?} commits {healed_ms} ms after the end of {cuts:?}");
    }
    assert!(failures.is_empty(), "{shape:?}, {}:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn three_nodes_commit_through_any_cuts_that_allow_it() {
    sweep_cuts(Shape::Group { copies: 3 }, 1);
    sweep_cuts(Shape::PairWithArbiter, 1);
}

#[test]
fn two_pairs_commit_through_some_cuts() {
    sweep_cuts(Shape::PairInCluster { pairs: 2, durability: GroupDurability::Quorum }, 2);
    sweep_cuts(Shape::PairInCluster { pairs: 2, durability: GroupDurability::Replicated }, 3);
}

#[test]
fn five_nodes_commit_through_some_cuts() {
    sweep_cuts(Shape::Group { copies: 5 }, 101);
}

#[test]
fn three_pairs_commit_through_some_cuts() {
    sweep_cuts(Shape::PairInCluster { pairs: 3, durability: GroupDurability::Replicated }, 4099);
}

#[test]
fn a_primary_keeps_its_role_unless_the_other_disks_can_commit() {
    let in_cluster = |durability| Shape::PairInCluster { pairs: 3, durability };
    let shapes = [
        Shape::Group { copies: 3 },
        Shape::PairWithArbiter,
        in_cluster(GroupDurability::Quorum),
        in_cluster(GroupDurability::Replicated),
    ];
    for (shape, hindrance) in shapes.into_iter().flat_map(|it| [(it, Hindrance::LogFails), (it, Hindrance::LogHangs)]) {
        for failing in subsets(&Vec::from_iter(0..shape.copies()), 1) {
            let mut group = shape.form();
            let epoch = group.view(0).epoch;
            failing.iter().for_each(|node| group.nodes[*node].data.hindrance = Some(hindrance));
            let can_commit = shape.copies() - failing.len() >= shape.copies_min();
            let what = format!("{shape:?} with {hindrance:?} on {failing:?}");
            assert_eq!(group.watch(shape), (can_commit, 0), "{what}");
            assert!(can_commit || group.view(0).epoch == epoch, "{what}: a new epoch could serve no reads");
        }
    }
}

#[test]
fn full_disks_beside_a_cut_link_or_a_dead_primary_cost_few_elections() {
    let in_cluster = Shape::PairInCluster { pairs: 2, durability: GroupDurability::Replicated };
    let mut failures = Vec::new();
    for shape in [Shape::Group { copies: 3 }, Shape::PairWithArbiter, in_cluster] {
        for full in subsets(&Vec::from_iter(0..shape.copies()), 1) {
            for is_dead in [false, true] {
                let mut group = shape.form();
                let primary = (0..shape.copies()).find(|node| group.leads(*node)).unwrap();
                let other = (primary + 1) % shape.copies();
                full.iter().for_each(|node| group.nodes[*node].data.hindrance = Some(Hindrance::LogFails));
                if is_dead {
                    group.kill(primary);
                } else {
                    group.cuts.push([primary, other]);
                }
                let is_sound = |node: &usize| !full.contains(node) && !(is_dead && *node == primary);
                let (sound, (commits, epochs)) = ((0..shape.copies()).filter(is_sound).count(), group.watch(shape));
                let what = format!("{shape:?} with {full:?} full, and {primary} dead: {is_dead}");
                let are_sound_cut = !is_dead && is_sound(&primary) && is_sound(&other);
                if epochs > 0 || !(commits || sound < shape.copies_min() || are_sound_cut) {
                    failures.push(format!("{what}: commits: {commits}, further epochs: {epochs}"));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
