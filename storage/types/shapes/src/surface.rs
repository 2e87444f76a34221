//! Points and edges on the plane and on the sphere. All else is built on these few tests.

use std::cmp::Ordering;

use crate::bounds::Bounds;

/// On the unit sphere, a point this close to a line is on it. It covers the rounding of sines: 6 nm on Earth.
const TOLERANCE: f64 = 1e-15;

/// Spherical boxes are this much wider, so that they hold all that the tolerance lets touch.
const MARGIN: f64 = 1e-12;

type Vector = [f64; 3];

/// The coordinate system of a GEOSHAPE field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Surface {
    /// `x` and `y` on a plane. All answers are exact.
    Flat,
    /// Longitude and latitude in degrees. Edges are arcs of great circles.
    Spherical,
}

/// Where a point lies, seen along an edge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    InLine,
    Right,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Point {
    /// `x`, `y` and 0, or a unit vector.
    pub(crate) position: Vector,
    /// `x`, or the longitude from -180 to below 180.
    pub(crate) east: f64,
}

impl PartialEq for Point {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position
    }
}

impl Surface {
    pub(crate) fn point(self, [x, y]: [f64; 2]) -> Point {
        if self == Self::Flat {
            // Adding zero turns -0 into 0, so that equal points have equal bits.
            return Point { position: [x + 0.0, y + 0.0, 0.0], east: x };
        }
        let (longitude, latitude) = match wrapped(y) {
            beyond_pole if beyond_pole.abs() > 90.0 => (wrapped(x + 180.0), 180f64.copysign(beyond_pole) - beyond_pole),
            latitude => (wrapped(x), latitude),
        };
        let radius = if latitude.abs() == 90.0 { 0.0 } else { libm::cos(latitude.to_radians()) };
        let (sine, cosine) = libm::sincos(longitude.to_radians());
        let position = [radius * cosine, radius * sine, libm::sin(latitude.to_radians())];
        Point { position: position.map(|coordinate| coordinate + 0.0), east: longitude }
    }

    pub(crate) fn side(self, from: &Point, to: &Point, point: &Point) -> Side {
        let (turn, tolerance) = match self {
            Self::Flat => {
                let [a, b, c] = [from, to, point].map(|p| robust::Coord { x: p.position[0], y: p.position[1] });
                (robust::orient2d(a, b, c), 0.0)
            }
            Self::Spherical => {
                let (edge, way) = (difference(to, from), difference(point, from));
                let lengths: f64 = edge.iter().chain(&way).map(|coordinate| coordinate.abs()).sum();
                (dot(cross(edge, way), from.position), TOLERANCE * lengths)
            }
        };
        match turn {
            _ if turn > tolerance => Side::Left,
            _ if turn < -tolerance => Side::Right,
            _ => Side::InLine,
        }
    }

    /// For three points in line: whether `a` and `b` lie in the same direction from `origin`.
    pub(crate) fn same_direction(self, origin: &Point, a: &Point, b: &Point) -> bool {
        let order = |point: &Point| point.position.partial_cmp(&origin.position).unwrap_or(Ordering::Equal);
        let normal = |point: &Point| cross(origin.position, difference(point, origin));
        match self {
            Self::Flat => order(a) == order(b),
            Self::Spherical => dot(normal(a), normal(b)) > 0.0,
        }
    }

    /// Whether `point` is on the edge, its ends included.
    pub(crate) fn is_on_edge(self, from: &Point, to: &Point, point: &Point) -> bool {
        let is_between = match self {
            Self::Flat => self.edge_bounds(from, to).intersects(&Bounds::at(point.position)),
            Self::Spherical => dot(difference(from, point), difference(to, point)) <= 0.0,
        };
        is_between && self.side(from, to, point) == Side::InLine
    }

    /// Whether two edges cross at a point that is no end of either.
    pub(crate) fn cross(self, [a, b]: [&Point; 2], [c, d]: [&Point; 2]) -> bool {
        // Asking for one turn all round also rules out arcs whose circles cross on the far side of the sphere.
        let turn = self.side(a, b, c);
        turn != Side::InLine && self.side(b, a, d) == turn && self.side(c, d, b) == turn && self.side(d, c, a) == turn
    }

    /// Whether the edge passes the 180th meridian.
    pub(crate) fn wraps(self, from: &Point, to: &Point) -> bool {
        self == Self::Spherical && (to.east - from.east).abs() > 180.0
    }

    pub(crate) fn are_antipodes(self, a: &Point, b: &Point) -> bool {
        self == Self::Spherical && (0..3).all(|axis| (a.position[axis] + b.position[axis]).abs() < MARGIN)
    }

    pub(crate) fn edge_bounds(self, from: &Point, to: &Point) -> Bounds {
        let ends = Bounds::at(from.position).union(Bounds::at(to.position));
        if self == Self::Flat {
            return ends;
        }
        // An arc rises above its chord by at most a quarter of the chord's square.
        let chord = difference(to, from);
        ends.widened(dot(chord, chord) / 4.0 + MARGIN)
    }
}

/// An angle in degrees, from -180 to below 180.
pub(crate) fn wrapped(degrees: f64) -> f64 {
    match degrees % 360.0 {
        angle if angle >= 180.0 => angle - 360.0,
        angle if angle < -180.0 => angle + 360.0,
        angle => angle,
    }
}

fn difference(to: &Point, from: &Point) -> Vector {
    std::array::from_fn(|axis| to.position[axis] - from.position[axis])
}

fn dot(a: Vector, b: Vector) -> f64 {
    a[0] * b[0] + a[1] * b[1] + a[2] * b[2]
}

fn cross(a: Vector, b: Vector) -> Vector {
    [a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]]
}
