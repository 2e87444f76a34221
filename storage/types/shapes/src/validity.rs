//! Whether rings form a polygon.

use std::collections::{BTreeMap, BTreeSet};

use crate::course::{Course, edges_meet};
use crate::error::Error;
use crate::ring::Ring;
use crate::surface::{Point, Side};

/// The most tests of edges for one polygon. A coast line needs about 60 for each point.
const WORK_MAX: usize = 16_000_000;

/// The first of `rings` is the outer border, and the others are holes.
pub(crate) fn check(rings: &[Ring]) -> Result<(), Error> {
    rings.iter().try_for_each(check_corners)?;
    check_work(rings)?;
    if rings.iter().any(meets_itself) {
        return Err(Error::SelfIntersection);
    }
    let mut contacts = Contacts::new(rings.len());
    let mut misplaced = None;
    for (later, hole) in rings.iter().enumerate() {
        for (earlier, ring) in rings[..later].iter().enumerate() {
            let course = Course::of(hole, ring);
            if course.crosses() || course.along {
                return Err(Error::SelfIntersection);
            }
            if earlier == 0 && course.outside {
                misplaced = Some(Error::HoleOutside);
            } else if earlier > 0 && (course.inside || Course::of(ring, hole).inside) {
                misplaced.get_or_insert(Error::NestedHoles);
            }
            course.contacts.iter().for_each(|point| contacts.add(point, [earlier, later]));
        }
    }
    misplaced.or(contacts.has_cycle.then_some(Error::Disconnected)).map_or(Ok(()), Err)
}

fn check_corners(ring: &Ring) -> Result<(), Error> {
    let surface = ring.surface;
    for [before, corner, after] in (0..ring.len()).map(|index| ring.angle(index)) {
        if surface.are_antipodes(corner, after) {
            return Err(Error::Antipodes);
        }
        if surface.side(before, corner, after) == Side::InLine && surface.same_direction(corner, before, after) {
            return Err(Error::Spike);
        }
    }
    Ok(())
}

fn check_work(rings: &[Ring]) -> Result<(), Error> {
    let mut work = 0;
    for (index, ring) in rings.iter().enumerate() {
        work += rings[..=index].iter().map(|other| ring.work(other)).sum::<usize>();
        if work > WORK_MAX {
            return Err(Error::TooLarge(WORK_MAX, "pairs of edges that lie close together"));
        }
    }
    Ok(())
}

fn meets_itself(ring: &Ring) -> bool {
    ring.any_near_edges(ring, &mut |first, second| {
        let are_apart = first + 1 < second && second - first < ring.len() - 1;
        are_apart && edges_meet(ring.surface, ring.edge(first), ring.edge(second))
    })
}

/// A graph that links each ring with the points where it touches others. A cycle in it cuts off a part of the polygon.
struct Contacts {
    /// A union-find forest, whose first nodes are the rings.
    parents: Vec<usize>,
    points: BTreeMap<[u64; 3], usize>,
    links: BTreeSet<(usize, usize)>,
    has_cycle: bool,
}

impl Contacts {
    fn new(rings: usize) -> Self {
        Self { parents: (0..rings).collect(), points: BTreeMap::new(), links: BTreeSet::new(), has_cycle: false }
    }

    fn add(&mut self, point: &Point, rings: [usize; 2]) {
        let node = *self.points.entry(point.position.map(f64::to_bits)).or_insert(self.parents.len());
        if node == self.parents.len() {
            self.parents.push(node);
        }
        for ring in rings {
            if self.links.insert((node, ring)) {
                let (ours, theirs) = (self.root(node), self.root(ring));
                self.has_cycle |= ours == theirs;
                self.parents[ours] = theirs;
            }
        }
    }

    fn root(&mut self, mut node: usize) -> usize {
        while self.parents[node] != node {
            self.parents[node] = self.parents[self.parents[node]];
            node = self.parents[node];
        }
        node
    }
}
