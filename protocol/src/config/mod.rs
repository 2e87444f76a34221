//! Configuration. One table of keys drives redis.conf, options, environment variables, `CONFIG GET`, `CONFIG SET`,
//! `CONFIG REWRITE` and `docs/operators/configuration.md`.
//!
//! ```text
//! redis.conf  --lines-->  +----------+  --config()-->   Config: plain fields for the code that needs them
//! SIMURGH_*   --values->  | Settings |  --get()----->   CONFIG GET
//! --flags     --lines-->  | (TABLE)  |  --rewrite-->    redis.conf
//! CONFIG SET  --change->  +----------+
//! ```
//!
//! The module is pure. The caller supplies a closure to read files. `CONFIG SET` yields a value, which the node adopts
//! after its side effects succeed.

mod choices;
mod cluster;
mod compaction;
mod container;
mod cpu_list;
#[cfg(test)]
mod document;
mod durability;
mod events;
mod filters;
mod memory;
mod modules;
mod names;
mod packing;
mod password;
mod protection;
mod redis_conf;
mod replication;
mod rewrite;
mod row;
mod settings;
mod shared_array;
mod table;
mod threads;
mod transfer;
mod typed;
mod user;
mod value;

#[cfg(test)]
mod tests;

pub use choices::{
    AppendFsync, ConsoleAccess, IoBackend, LogFormat, LogLevel, MaxMemoryPolicy, Permission, Supervised,
};
pub use cluster::ClusterConfig;
pub use compaction::CompactionRule;
pub use container::ContainerMemory;
pub use durability::{DurabilityFacts, GroupDurability};
pub use filters::FilterDefaults;
pub use memory::memory_of;
pub use modules::{SEARCH_ARGUMENTS, is_module_key, is_same_module_value, module_settings};
pub use names::ConfigNames;
pub use packing::{Packing, Shrinking};
pub use password::declares_default;
pub use protection::{DEFAULT_PROTECTED_MODE, Protection};
pub use redis_conf::{
    Applied, ConfigLine, ConfigReader, INCLUDE_DEPTH_MAX, LINES_MAX, LineError, ReadFiles, VARIABLE_PREFIX, read_lines,
};
pub use replication::{DisklessLoad, HostPort, LazyFree, ReplicationConfig};
pub use rewrite::rewrite;
pub use row::{Bounds, ConfigEffect, ConfigKind, ConfigRow, ConfigSupport, Mutability, TextRule};
pub use settings::{ConfigChange, ConfigSource, ConfigValues, Given, SetError};
pub use table::{ConfigKey, DIRECTIVES, Directive, TABLE};
pub use typed::Config;
pub use value::{BytesOrPercent, ConfigValue, OutputLimit, OutputLimits, SavePoint, ValueError};
