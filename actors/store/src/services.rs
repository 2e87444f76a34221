//! The supervision tree: each actor and endless task of a node, its parent, and what follows its panic.
//!
//! A shard has no task: its hold stops the node after a panic. A connection has no entry, and a panic closes it.

use simurgh_kernel::actor::{Policy, Service};

macro_rules! services {
    ($($constant:ident = $name:literal, $parent:literal, $policy:ident;)*) => {
        $(pub const $constant: Service = Service { name: $name, parent: $parent, policy: Policy::$policy };)*

        pub const ALL: &[Service] = &[$($constant),*];
    };
}

services! {
    SHARD = "shard", "supervisor", StopNode;
    SOCKETS = "sockets", "supervisor", StopNode;
    LISTENER = "listener", "sockets", Restart;
    TIMER = "timer", "supervisor", Restart;
    LEARNER = "learner", "supervisor", Restart;
    COLD_TIMER = "cold_timer", "supervisor", Restart;
    TLS_WATCH = "tls_watch", "supervisor", Restart;
    HEARTBEAT = "heartbeat", "supervisor", Restart;
    HTTP = "http", "supervisor", Restart;
    CONSOLE_HISTORY = "console_history", "supervisor", Restart;
    SAMPLER = "sampler", "supervisor", Restart;
    TRACE_EXPORT = "trace_export", "supervisor", Restart;
    AUDIT = "audit", "supervisor", StopNode;
    WATCHDOG = "watchdog", "supervisor", StopNode;
    LOG_WRITER = "log_writer", "supervisor", StopNode;
    LOG_ON_CORE = "log_on_core", "log_writer", StopNode;
    LOG_RELAY = "log_relay", "log_writer", StopNode;
    SNAPSHOTTER = "snapshotter", "supervisor", StopNode;
    LOG_PRUNER = "log_pruner", "snapshotter", Restart;
    CHECKPOINTER = "checkpointer", "supervisor", StopNode;
    RECOUNT = "recount", "checkpointer", Restart;
    INDEXER = "indexer", "supervisor", StopNode;
    INDEX_BUILD = "index_build", "indexer", StopNode;
    INDEX_HINTS = "index_hints", "indexer", Restart;
    INDEX_EXPIRY = "index_expiry", "indexer", Restart;
    CATALOG = "catalog", "indexer", Restart;
    ROLE = "role", "supervisor", StopNode;
    PRIMARY_LINK = "primary_link", "role", StopNode;
    REPLICA_LINK = "replica_link", "role", Close;
    SLOT_EXPORT = "slot_export", "role", StopNode;
    SLOT_PURGE = "slot_purge", "role", Restart;
    GROUP = "group", "supervisor", StopNode;
    STATE_FILE = "state_file", "group", StopNode;
    CONTACT_FILE = "contact_file", "group", Restart;
    BOOT_MARKS = "boot_marks", "group", Restart;
    EPOCH_FILE = "epoch_file", "group", Restart;
    USERS_FILE = "users_file", "group", Restart;
    BUS = "bus", "group", Restart;
    BUS_LINK = "bus_link", "group", Close;
    MESSAGE_RELAY = "message_relay", "group", Restart;
    SENTINEL_PORT = "sentinel_port", "group", Restart;
}
