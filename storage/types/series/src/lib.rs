//! Time series with their rules, labels and commands, in Redis's stored form.
//!
//! ```text
//!  commands ──── links     the rules between two keys, through a `SeriesContext`
//!  label_query ─ labels    filters, and the index that a database keeps
//!       └─────── range     a query of one series ─── aggregation
//!                series ── rule, samples ─── chunk   Gorilla or plain, shared between copies
//!  needs ─────────────────────────── └── history   with a storage engine, the closed chunks in pages
//! ```
//!
//! No result depends on where chunks begin and end, so nodes agree even if they have cut a series differently.
//! `docs/applications/time-series.md` lists the limits and the differences from Redis.
#![forbid(unsafe_code)]

mod aggregation;
mod chunk;
pub mod commands;
mod context;
mod effort;
mod history;
mod label_query;
mod labels;
pub mod links;
mod needs;
mod range;
mod redis_rules;
mod rule;
mod sample;
mod samples;
mod series;
mod settings;
mod stored;

pub use context::SeriesContext;
pub use label_query::{Capture, LabelQuery, Part, TOO_MANY_VALUES};
pub use labels::{Filter, LabelIndex, Labels};
pub use redis_rules::RedisRelease;
pub use sample::Sample;
pub use series::Series;
pub use settings::{Defaults, DuplicatePolicy, Encoding, Settings};
pub use stored::SERIES;

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&SERIES];
