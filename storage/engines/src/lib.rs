//! Storage engines: ordered maps on disk behind one trait, and a model of them for the simulator.
//!
//! [`Engine`] and [`View`] are the contract. [`open`] gives a real engine, and [`ModelDisk`] the model. Every call may
//! block. Only the `disk` folder reaches files, clocks and threads; the rest of the crate is pure.
//!
//! ```
//! use simurgh_engines::{BatchBuilder, KeyRange, ModelDisk};
//!
//! let engine = ModelDisk::default().open()?;
//! let before = engine.view()?;
//!
//! let mut batch = BatchBuilder::default();
//! batch.put("bird", "simurgh");
//! engine.apply(&batch.finish()?)?;
//!
//! assert_eq!(before.get(b"bird")?, None);
//! assert_eq!(engine.view()?.scan(&KeyRange::prefix(b"b"), 4096)?.records[0].value, "simurgh");
//! # Ok::<(), simurgh_engines::Error>(())
//! ```
#![cfg_attr(not(feature = "lmdb"), forbid(unsafe_code))]

mod batch;
mod contract;
mod disk;
mod error;
mod kind;
mod model;
mod range;
mod records;

pub use batch::{Batch, BatchBuilder, Change, KEY_BYTES_MAX, VALUE_BYTES_MAX};
pub use contract::{Engine, EngineStatus, View};
pub use disk::{Options, check_built, open};
pub use error::{Error, Result};
pub use kind::{EngineKind, UnknownEngine};
pub use model::{ApplyFault, ModelDisk};
pub use range::KeyRange;
pub use records::{Record, Records};
