//! The command table: everything the server knows about a command before it runs.
//!
//! A row in `commands/*.toml` declares a command once. From it the build script makes the enums to match on, the
//! `dispatch_*!` macros that call the handlers, the [`CommandSpec`] that arity errors, key extraction and the
//! `COMMAND` replies read, and the hash table behind [`lookup`].

mod catalog;
mod docs;
mod effort;
mod error;
mod flags;
mod fold;
mod getkeys;
mod help;
mod info;
mod keys;
mod list;
mod origin;
mod other_databases;
mod plugin;
mod renames;
mod senders;
mod spec;
mod table;
mod value_need;

pub use catalog::Catalog;
pub use effort::Effort;
pub use error::{TableError, check_arity};
pub use flags::{Categories, CommandFlags, CommandTraits, KeyFlags};
pub use keys::{InvalidKeys, KeyPosition, each_key, has_unsure_keys, keys, migrate_keys, migrate_options};
pub use origin::Origin;
pub use other_databases::OtherDatabases;
pub use plugin::{DeclarationError, PluginCommand, PluginDeclaration, is_plugin_name, plugin_type_name};
pub use renames::{Naming, Renames, with_name};
pub use senders::Senders;
pub use spec::{Argument, BeginSearch, CommandDocs, CommandSpec, FindKeys, KeyRange, KeySpec, ShardNeed};
pub use table::{
    Command, ConnectionCommand, DataCommand, Lookup, ServerCommand, lookup, lookup_full_name, resolve, top_level,
};
pub use value_need::ValueNeed;

/// The replies of `COMMAND` and its subcommands. Each takes the whole request.
pub mod replies {
    pub use super::docs::docs;
    pub use super::getkeys::{getkeys, getkeysandflags};
    pub use super::help::{command_help, help};
    pub use super::info::{all, count, info};
    pub use super::list::list;
}

#[cfg(test)]
mod tests;
