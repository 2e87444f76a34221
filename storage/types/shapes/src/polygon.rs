//! A valid polygon, and how points and other polygons lie to it.

use crate::course::{Course, edges_meet};
use crate::error::Error;
use crate::ring::{Location, Ring};
use crate::surface::{Point, Surface};
use crate::validity;

#[derive(Debug, Clone)]
pub(crate) struct Polygon {
    /// The outer border, then the holes.
    rings: Box<[Ring]>,
}

impl Polygon {
    pub(crate) fn new(surface: Surface, rings: &[Vec<[f64; 2]>]) -> Result<Self, Error> {
        if rings.is_empty() {
            return Err(Error::FewPoints);
        }
        let rings: Box<[Ring]> = rings.iter().map(|ring| Ring::new(surface, ring)).collect::<Result<_, _>>()?;
        validity::check(&rings)?;
        Ok(Self { rings })
    }

    pub(crate) fn shell(&self) -> &Ring {
        &self.rings[0]
    }

    fn holes(&self) -> &[Ring] {
        &self.rings[1..]
    }

    pub(crate) fn points(&self) -> usize {
        self.rings.iter().map(Ring::len).sum()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.rings) + self.rings.iter().map(Ring::heap_bytes).sum::<usize>()
    }

    pub(crate) fn work(&self, other: &Self) -> usize {
        self.ring_pairs(other).map(|(ours, theirs)| ours.work(theirs)).sum()
    }

    fn ring_pairs<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a Ring, &'a Ring)> {
        self.rings.iter().flat_map(|ours| other.rings.iter().map(move |theirs| (ours, theirs)))
    }

    pub(crate) fn locate(&self, point: &Point) -> Location {
        let in_shell = self.shell().locate(point);
        if in_shell != Location::Inside {
            return in_shell;
        }
        match self.holes().iter().map(|hole| hole.locate(point)).find(|location| *location != Location::Outside) {
            None => Location::Inside,
            Some(Location::Border) => Location::Border,
            Some(Location::Inside | Location::Outside) => Location::Outside,
        }
    }

    /// Whether no point of it is outside `other`.
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        !Course::of(self.shell(), other.shell()).outside && other.holes().iter().all(|hole| self.avoids(hole))
    }

    /// Whether its interior shares nothing with the region of `ring`.
    fn avoids(&self, ring: &Ring) -> bool {
        let course = Course::of(ring, self.shell());
        let is_beside = course.outside && !course.inside && !Course::of(self.shell(), ring).inside;
        is_beside || self.holes().iter().any(|hole| !Course::of(ring, hole).outside)
    }

    /// Whether they share a point, also one on a border.
    pub(crate) fn intersects(&self, other: &Self) -> bool {
        self.locate(&other.shell().corners[0]) != Location::Outside
            || other.locate(&self.shell().corners[0]) != Location::Outside
            || self.ring_pairs(other).any(|(ours, theirs)| lines_meet(ours, theirs))
    }
}

fn lines_meet(a: &Ring, b: &Ring) -> bool {
    a.any_near_edges(b, &mut |ours, theirs| edges_meet(a.surface, a.edge(ours), b.edge(theirs)))
}
