//! How the line of one ring runs through the region of another.
//!
//! No point of intersection is ever computed, so nothing is rounded: where the lines touch, the direction in which one
//! leaves tells where it runs until they touch again.

use crate::ring::{Location, Ring};
use crate::surface::{Point, Side, Surface};

/// Where parts of a line run.
#[derive(Debug, Default)]
pub(crate) struct Course {
    pub(crate) inside: bool,
    pub(crate) outside: bool,
    /// Some part runs along the region's border.
    pub(crate) along: bool,
    /// The corners at which the lines touch. Some may lack if the line runs both inside and outside.
    pub(crate) contacts: Vec<Point>,
}

impl Course {
    pub(crate) fn of(line: &Ring, region: &Ring) -> Self {
        let mut course = Self::default();
        line.any_near_edges(region, &mut |edge, corner| {
            course.follow(line.surface, line.edge(edge), region.angle(corner));
            course.crosses()
        });
        if course.contacts.is_empty() && !course.crosses() {
            course.note(region.locate(&line.corners[0]));
        }
        course
    }

    pub(crate) fn crosses(&self) -> bool {
        self.inside && self.outside
    }

    fn note(&mut self, location: Location) {
        match location {
            Location::Inside => self.inside = true,
            Location::Border => self.along = true,
            Location::Outside => self.outside = true,
        }
    }

    /// Compares an edge of the line with the region's edge from `corner` to `after`. An edge's end belongs to the next edge.
    fn follow(&mut self, surface: Surface, [from, to]: [&Point; 2], [before, corner, after]: [&Point; 3]) {
        if corner != to && surface.is_on_edge(from, to, corner) {
            self.contacts.push(*corner);
            self.note(leaving_corner(surface, [before, corner, after], to));
        } else if from != after && surface.is_on_edge(corner, after, from) {
            self.contacts.push(*from);
            self.note(match surface.side(corner, after, to) {
                Side::Left => Location::Inside,
                Side::InLine => Location::Border,
                Side::Right => Location::Outside,
            });
        } else if surface.cross([from, to], [corner, after]) {
            self.inside = true;
            self.outside = true;
        }
    }
}

/// Where a line runs that leaves a region's corner for `target`.
fn leaving_corner(surface: Surface, [before, corner, after]: [&Point; 3], target: &Point) -> Location {
    let incoming = surface.side(before, corner, target);
    let outgoing = surface.side(corner, after, target);
    let follows = |side, neighbour| side == Side::InLine && surface.same_direction(corner, neighbour, target);
    if follows(incoming, before) || follows(outgoing, after) {
        return Location::Border;
    }
    let is_inside = match surface.side(before, corner, after) {
        Side::Left => incoming == Side::Left && outgoing == Side::Left,
        Side::InLine | Side::Right => incoming == Side::Left || outgoing == Side::Left,
    };
    if is_inside { Location::Inside } else { Location::Outside }
}

/// Whether two edges share a point.
pub(crate) fn edges_meet(surface: Surface, [a, b]: [&Point; 2], [c, d]: [&Point; 2]) -> bool {
    surface.cross([a, b], [c, d])
        || [c, d].iter().any(|end| surface.is_on_edge(a, b, end))
        || [a, b].iter().any(|end| surface.is_on_edge(c, d, end))
}
