//! The expressions and the pipeline of FT.AGGREGATE: all that follows the query.
//!
//! The caller reads the request's options, and offers each word that it does not know to a [`PipelineBuilder`]. The built
//! [`Pipeline`] names its [`Input`]s. The caller loads them for each document, and pushes them into a [`Run`], which ends in
//! [`Rows`]. The same rows in the same order, with the same seed, give the same result on every machine. Rows on several
//! nodes go into a [`PartRun`] each, and [`Run::merge`] takes their [`Partial`]s.
//!
//! ```
//! use simurgh_aggregation::{Context, Format, Input, PipelineBuilder, Property, Value};
//! use simurgh_protocol::Reply;
//!
//! let request = "GROUPBY 1 @color REDUCE SUM 1 @price AS sum DIALECT 2";
//! let request: Vec<&[u8]> = request.split(' ').map(str::as_bytes).collect();
//! let mut words = request.as_slice();
//! let mut builder = PipelineBuilder::default();
//! while builder.parse_step(&mut words)? {}
//! assert_eq!(words[0], b"DIALECT");
//!
//! let schema = |name: &[u8]| matches!(name, b"color" | b"price").then_some(Property::Stored);
//! let pipeline = builder.build(&Context { schema: &schema, given: &[], parameters: &|_| None })?;
//! assert_eq!(pipeline.inputs(), [Input::Property("color".into()), Input::Property("price".into())]);
//!
//! let (seed, memory_limit) = (7, 1 << 20);
//! let mut run = pipeline.start(seed, memory_limit);
//! let mut may_go_on = |_units: usize| true;
//! for price in [2.0, 3.5] {
//!     run.push(&mut [Value::text(b"red"), Value::Number(price)], &mut may_go_on)?;
//! }
//! let rows = run.finish(&mut may_go_on)?;
//!
//! let mut reply = Reply::default();
//! rows.write_reply(0..rows.len(), &mut reply, Format::String);
//! assert_eq!(reply.bytes(), b"*2\r\n:1\r\n*4\r\n$5\r\ncolor\r\n$3\r\nred\r\n$3\r\nsum\r\n$3\r\n5.5\r\n");
//! # Ok::<(), simurgh_aggregation::Error>(())
//! ```
//!
//! An [`Expression`] also stands alone, as the FILTER of FT.CREATE does:
//!
//! ```
//! use simurgh_aggregation::{Expression, Value};
//!
//! let filter = Expression::parse(b"startswith(@__key, 'user:') && @age >= 18", &|_| None)?;
//! let lookup = |position: usize| match &*filter.properties()[position] {
//!     b"__key" => Value::text(b"user:1"),
//!     b"age" => Value::text(b"30"),
//!     _ => Value::Missing,
//! };
//! assert!(filter.evaluate(&lookup)?.is_true());
//! # Ok::<(), simurgh_aggregation::Error>(())
//! ```
#![forbid(unsafe_code)]

mod budget;
mod error;
mod expression;
mod partial;
mod pipeline;
mod plan;
mod rows;
mod steps;
#[cfg(test)]
mod tests;
mod value;

pub use error::{Error, Result};
pub use expression::{Expression, Lookup, MATCHED_TERMS, Parameters};
pub use partial::{PartRun, Partial};
pub use pipeline::{Input, Pipeline, Run};
pub use plan::{Context, PipelineBuilder, Property};
pub use rows::Rows;
pub use value::{Format, Matches, Text, Value, format_number};
