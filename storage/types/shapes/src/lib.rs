//! Points and polygons of GEOSHAPE fields, and how they lie to each other.
//!
//! An index keeps a [`Shape`] for each document. It can pass over those whose [`Bounds`] do not meet the query's: they
//! are disjoint from it. [`Shape::work`] tells beforehand what the exact test costs.
//!
//! ```
//! use simurgh_shapes::{Relation, Shape, Surface};
//!
//! let document = Shape::parse(b"POINT(179 5)", Surface::Spherical)?;
//! let query = Shape::parse(b"POLYGON((170 0, 170 10, -170 10, -170 0, 170 0))", Surface::Spherical)?;
//! assert!(document.bounds().intersects(&query.bounds()));
//! assert!(document.relates(Relation::Within, &query));
//! # Ok::<(), simurgh_shapes::Error>(())
//! ```
#![forbid(unsafe_code)]

mod bounds;
mod course;
mod error;
mod polygon;
mod ring;
mod shape;
mod surface;
#[cfg(test)]
mod tests;
mod validity;
mod wkt;

pub use bounds::Bounds;
pub use error::Error;
pub use shape::{Relation, Shape};
pub use surface::Surface;
pub use wkt::{POINTS_MAX, RINGS_MAX};
