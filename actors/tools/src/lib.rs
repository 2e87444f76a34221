//! The command line, and the tools that work on data files or running servers.

#![allow(missing_docs, reason = "items are public only for the layers above")]

mod argument_kinds;
pub mod arguments;
mod check_aof;
mod check_engine;
mod check_rdb;
mod cli;
mod cluster;
mod connect_options;
mod connection;
mod continued_backup;
mod convert;
pub mod copy_engine;
mod copy_log;
pub mod engines;
mod folder;
mod follow;
mod group;
mod group_view;
pub mod health;
mod help;
mod import;
mod indexes;
pub mod load;
pub mod local_cluster;
pub mod meeting;
mod moment;
pub mod other_server;
mod permissions;
pub mod print_config;
mod rebuild_manifest;
mod redirect;
mod remote;
mod reply_fields;
mod seed;
pub mod sources;
mod splice;
mod subcommands;
mod tls_options;
mod together;
mod tool;
mod torn_tail;
pub mod upgrade_order;
mod url;
mod usage;
