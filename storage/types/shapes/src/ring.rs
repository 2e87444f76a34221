//! A closed line, and the region that it encloses.

use std::ops::Range;

use crate::bounds::Bounds;
use crate::error::Error;
use crate::surface::{Point, Side, Surface, wrapped};

/// This many edges in a row share a box.
const RUN_LENGTH: usize = 16;

/// Where the axes of space pierce the sphere.
const AXIS_POINTS: [[f64; 2]; 6] = [[0.0, 0.0], [90.0, 0.0], [180.0, 0.0], [-90.0, 0.0], [0.0, 90.0], [0.0, -90.0]];

/// Where a point lies to a region.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Location {
    Inside,
    Border,
    Outside,
}

/// A closed line with its region on the left. The edge `n` leads from the corner `n` to the next one.
///
/// On the sphere, the region is the side without a pole. If each side has one, it is the smaller side.
#[derive(Debug, Clone)]
pub(crate) struct Ring {
    pub(crate) surface: Surface,
    pub(crate) corners: Box<[Point]>,
    runs: Box<[Bounds]>,
    /// Around the whole region.
    pub(crate) bounds: Bounds,
    holds_north_pole: bool,
}

impl Ring {
    /// The line may run either way, repeat points, and lack its closing point.
    pub(crate) fn new(surface: Surface, coordinates: &[[f64; 2]]) -> Result<Self, Error> {
        let mut corners: Vec<Point> = coordinates.iter().map(|&pair| surface.point(pair)).collect();
        corners.dedup();
        if corners.first() == corners.last() {
            corners.pop();
        }
        if corners.len() < 3 {
            return Err(Error::FewPoints);
        }
        let corners = corners.into();
        let mut ring = Self { surface, corners, runs: Box::default(), bounds: Bounds::EMPTY, holds_north_pole: false };
        ring.orient();
        ring.measure();
        Ok(ring)
    }

    pub(crate) fn len(&self) -> usize {
        self.corners.len()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.corners) + size_of_val(&*self.runs)
    }

    pub(crate) fn edge(&self, index: usize) -> [&Point; 2] {
        [&self.corners[index], self.corners.get(index + 1).unwrap_or(&self.corners[0])]
    }

    /// The corner `index` between its neighbours.
    pub(crate) fn angle(&self, index: usize) -> [&Point; 3] {
        let [corner, after] = self.edge(index);
        [&self.corners[index.checked_sub(1).unwrap_or(self.len() - 1)], corner, after]
    }

    pub(crate) fn edges(&self) -> impl Iterator<Item = [&Point; 2]> {
        (0..self.len()).map(|index| self.edge(index))
    }

    fn edge_bounds(&self, index: usize) -> Bounds {
        let [from, to] = self.edge(index);
        self.surface.edge_bounds(from, to)
    }

    fn run(&self, number: usize) -> Range<usize> {
        number * RUN_LENGTH..self.len().min((number + 1) * RUN_LENGTH)
    }

    fn orient(&mut self) {
        let is_clockwise = match self.surface {
            Surface::Flat => self.turn_at_extreme() == Side::Right,
            Surface::Spherical => {
                let area: f64 = self.edges().map(area_to_equator).sum();
                let eastward: f64 = self.edges().map(eastward_degrees).sum();
                let circles_pole = eastward.abs() > 180.0;
                self.holds_north_pole = circles_pole && area * eastward > 0.0;
                if circles_pole { (eastward > 0.0) != self.holds_north_pole } else { area > 0.0 }
            }
        };
        if is_clockwise {
            self.corners.reverse();
        }
    }

    /// The corner with the least coordinates is convex, so its turn is that of the whole ring.
    fn turn_at_extreme(&self) -> Side {
        let lesser = |a: usize, b: usize| if self.corners[b].position < self.corners[a].position { b } else { a };
        let [before, corner, after] = self.angle((0..self.len()).fold(0, lesser));
        self.surface.side(before, corner, after)
    }

    fn measure(&mut self) {
        let run_bounds =
            |number| self.run(number).map(|edge| self.edge_bounds(edge)).fold(Bounds::EMPTY, Bounds::union);
        self.runs = (0..self.len().div_ceil(RUN_LENGTH)).map(run_bounds).collect();
        self.bounds = self.runs.iter().copied().fold(Bounds::EMPTY, Bounds::union);
        if self.surface == Surface::Flat {
            return;
        }
        // A region bulges beyond the box of its border only where an axis pierces it.
        for point in AXIS_POINTS.map(|pair| self.surface.point(pair)) {
            if self.locate_by_ray(&point) != Location::Outside {
                self.bounds = self.bounds.union(self.surface.edge_bounds(&point, &point));
            }
        }
    }

    pub(crate) fn locate(&self, point: &Point) -> Location {
        if self.bounds.intersects(&Bounds::at(point.position)) { self.locate_by_ray(point) } else { Location::Outside }
    }

    /// Counts the edges due north of `point`.
    fn locate_by_ray(&self, point: &Point) -> Location {
        let mut is_inside = self.holds_north_pole;
        for [from, to] in self.edges() {
            if self.surface.is_on_edge(from, to, point) {
                return Location::Border;
            }
            is_inside ^= self.passes_north(from, to, point);
        }
        if is_inside { Location::Inside } else { Location::Outside }
    }

    fn passes_north(&self, from: &Point, to: &Point, point: &Point) -> bool {
        let wraps = self.surface.wraps(from, to);
        let spans = (from.east <= point.east) != (to.east <= point.east);
        if spans == wraps {
            return false;
        }
        let leads_east = (from.east < to.east) != wraps;
        match self.surface.side(from, to, point) {
            Side::Left => !leads_east,
            Side::Right => leads_east,
            // The edge follows the point's meridian, to a pole or over it.
            Side::InLine => from.position[2] + to.position[2] > 2.0 * point.position[2],
        }
    }

    /// The runs of edges of both rings whose boxes meet.
    fn near_runs<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (usize, usize)> + 'a {
        let near = self.runs.iter().enumerate().filter(|(_, bounds)| bounds.intersects(&other.bounds));
        near.flat_map(|(ours, bounds)| {
            let theirs = other.runs.iter().enumerate().filter(|(_, other)| other.intersects(bounds));
            theirs.map(move |(theirs, _)| (ours, theirs))
        })
    }

    /// Whether `test` holds for an edge of this ring and an edge of `other`. It is asked for all edges that can meet.
    pub(crate) fn any_near_edges(&self, other: &Self, test: &mut dyn FnMut(usize, usize) -> bool) -> bool {
        self.near_runs(other).any(|(ours, theirs)| {
            self.run(ours).any(|edge| {
                let bounds = self.edge_bounds(edge);
                bounds.intersects(&other.runs[theirs])
                    && other.run(theirs).any(|near| bounds.intersects(&other.edge_bounds(near)) && test(edge, near))
            })
        })
    }

    /// The most tests of edges that a comparison with `other` needs.
    pub(crate) fn work(&self, other: &Self) -> usize {
        if !self.bounds.intersects(&other.bounds) {
            return 1;
        }
        let pairs = self.near_runs(other).map(|(ours, theirs)| self.run(ours).len() * other.run(theirs).len());
        // A test of two boxes is about an eighth of the work.
        pairs.sum::<usize>() + self.runs.len() * other.runs.len() / 8 + self.len() + other.len()
    }
}

/// How far east an edge leads on the sphere. An edge over a pole agrees with [`Surface::wraps`].
fn eastward_degrees([from, to]: [&Point; 2]) -> f64 {
    let degrees = to.east - from.east;
    if Surface::Spherical.wraps(from, to) { wrapped(degrees) } else { degrees }
}

/// The area between an edge and the equator. It is positive for an edge that leads east in the north.
fn area_to_equator(edge: [&Point; 2]) -> f64 {
    let half_tangent = |point: &Point| point.position[2] / (1.0 + libm::hypot(point.position[0], point.position[1]));
    let [from, to] = edge.map(half_tangent);
    let (sine, cosine) = libm::sincos(eastward_degrees(edge).to_radians() / 2.0);
    2.0 * libm::atan2(sine * (from + to), cosine * (1.0 + from * to))
}
