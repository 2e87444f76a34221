//! Moves a running node into another process, for `simurgh upgrade`. The binary carries the records between the two.
//!
//! ```text
//! old process   Running ──copy──> records ──pause, hand_over──> NodeImage ──> Standby ──(on failure) take_over──> Running
//! new process                     Standby ──finish──> NodeImage ──take_over──> Running ──> records
//! ```
//!
//! | file | subject |
//! | --- | --- |
//! | `record` | the records and their words |
//! | `image` | all that a node needs to go on |
//! | `mirror` | turns changes into records |
//! | `departure` | copying the data, pausing, stopping |
//! | `standby` | applies records to an image |
//! | `arrival` | starts a node from an image, and checks its health |
//! | `reopening` | the same with a storage engine, whose data goes through the files |

mod arrival;
mod departure;
mod image;
mod mirror;
mod record;
mod reopening;
mod standby;

pub use arrival::PausedNode;
pub use departure::DataCopy;
pub use image::NodeImage;
pub use mirror::RecordSink;
pub use record::{HandoverRecord, settings_of_record};
pub use standby::Standby;

use simurgh_store::persistence::loading::RecoveryError;

/// Why a hand-over cannot go on.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum HandoverError {
    #[error("{0}; try again afterwards")]
    Busy(&'static str),
    #[error("this server is in a group. Install the new binary, and run `simurgh group restart`")]
    InGroup,
    #[error("with a storage engine a rollback needs the append-only file. Set appendonly yes, or restart the server")]
    EngineWithoutLog,
    #[error("the data changes faster than the new process takes it; try again under less load")]
    TooSlow,
    #[error("a full sync or DEBUG RELOAD has replaced the data")]
    Replaced,
    #[error("the other process sent a record that this version cannot read: {0}")]
    Malformed(String),
    #[error("this version cannot use the settings: {0}")]
    Settings(String),
    #[error("the copy of the data differs from the original: {0}")]
    Differs(String),
    #[error(transparent)]
    Load(#[from] RecoveryError),
}
