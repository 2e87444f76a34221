//! Values as JSON text.

mod parse;
mod redis_floats;
mod steps;
mod write;

pub(crate) use parse::{parse, parse_as, parse_prefix, parse_with_precision};
pub(crate) use steps::TextCursor;
pub(crate) use write::{Layout, TextWriter};
