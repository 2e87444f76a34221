//! A point or a polygon, and the relations between two of them.

use crate::bounds::Bounds;
use crate::error::Error;
use crate::polygon::Polygon;
use crate::ring::Location;
use crate::surface::{Point, Surface};
use crate::wkt::{self, Parsed};

/// How a document's shape lies to a query's shape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// It is in the query's polygon. A polygon may touch the border, but a point may not. Nothing is within a point.
    Within,
    /// The query's shape is within it.
    Contains,
    /// They share a point, also one on a border.
    Intersects,
    /// They share no point.
    Disjoint,
}

impl Relation {
    /// The relation that a query names, in any case.
    #[must_use]
    pub fn parse(word: &[u8]) -> Option<Self> {
        let names = [
            ("WITHIN", Self::Within),
            ("CONTAINS", Self::Contains),
            ("INTERSECTS", Self::Intersects),
            ("DISJOINT", Self::Disjoint),
        ];
        names.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes())).map(|(_, relation)| relation)
    }
}

/// A point, or a valid polygon.
#[derive(Debug, Clone)]
pub struct Shape(Form);

#[derive(Debug, Clone)]
enum Form {
    Point(Point),
    Polygon(Polygon),
}

impl Shape {
    /// Reads `POINT(x y)` or `POLYGON((x y, ...), ...)`, and checks that it is valid.
    pub fn parse(text: &[u8], surface: Surface) -> Result<Self, Error> {
        Ok(Self(match wkt::parse(text)? {
            Parsed::Point(pair) => Form::Point(surface.point(pair)),
            Parsed::Polygon(rings) => Form::Polygon(Polygon::new(surface, &rings)?),
        }))
    }

    /// A box around it.
    #[must_use]
    pub fn bounds(&self) -> Bounds {
        match &self.0 {
            Form::Point(point) => Bounds::at(point.position),
            Form::Polygon(polygon) => polygon.shell().bounds,
        }
    }

    /// Its bytes in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + if let Form::Polygon(polygon) = &self.0 { polygon.heap_bytes() } else { 0 }
    }

    /// Whether it has `relation` to `query`. Both must be on the same surface.
    #[must_use]
    pub fn relates(&self, relation: Relation, query: &Self) -> bool {
        if !self.bounds().intersects(&query.bounds()) {
            return relation == Relation::Disjoint;
        }
        match relation {
            Relation::Within => self.is_within(query),
            Relation::Contains => query.is_within(self),
            Relation::Intersects => self.intersects(query),
            Relation::Disjoint => !self.intersects(query),
        }
    }

    /// An estimate of the work of [`Shape::relates`], in tests of edges. Each takes some tens of nanoseconds at most.
    #[must_use]
    pub fn work(&self, query: &Self) -> usize {
        match (&self.0, &query.0) {
            _ if !self.bounds().intersects(&query.bounds()) => 1,
            (Form::Point(_), Form::Point(_)) => 1,
            (Form::Point(_), Form::Polygon(polygon)) | (Form::Polygon(polygon), Form::Point(_)) => polygon.points(),
            (Form::Polygon(ours), Form::Polygon(theirs)) => ours.work(theirs),
        }
    }

    fn is_within(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (_, Form::Point(_)) => false,
            (Form::Point(point), Form::Polygon(polygon)) => polygon.locate(point) == Location::Inside,
            (Form::Polygon(ours), Form::Polygon(theirs)) => ours.is_within(theirs),
        }
    }

    fn intersects(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Form::Point(ours), Form::Point(theirs)) => ours == theirs,
            (Form::Point(point), Form::Polygon(polygon)) | (Form::Polygon(polygon), Form::Point(point)) => {
                polygon.locate(point) != Location::Outside
            }
            (Form::Polygon(ours), Form::Polygon(theirs)) => ours.intersects(theirs),
        }
    }
}
