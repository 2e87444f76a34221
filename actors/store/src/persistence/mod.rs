//! The [`Store`] and its files: snapshots, rewrites, a storage engine, loading and recovery.

mod append_only;
pub mod boot_marks;
pub mod cut_note;
mod data_folder;
pub mod engine;
pub mod given_up;
mod health;
pub mod kept;
mod last_copy;
pub mod last_snapshot;
pub mod loading;
pub mod manifest_file;
pub mod offline;
pub mod old_data;
pub mod recovery;
pub mod reload;
mod replacement;
pub mod snapshotter;
mod start;
pub mod stop;
mod store;
pub mod unload;

pub use data_folder::DataFolder;
pub use health::DataHealth;
pub use manifest_file::{AofLocation, write_new};
pub use reload::Reload;
pub use replacement::Replacement;
pub use start::load_at_start;
pub use store::Store;
