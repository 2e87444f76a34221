//! From a request's words to steps on numbered columns.

mod clauses;
mod reduce;
mod resolve;
mod words;

pub use clauses::PipelineBuilder;
pub use resolve::{Context, Property};
