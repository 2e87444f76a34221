//! How commands run, by where they come from. Admission, the run loop and the commit read these values.
//!
//! A connection begins with [`Rules::CLIENT`]. EXEC and a script put their rules in force until they end, and
//! CLUSTER SYNCSLOTS BEGIN does so for the rest of its connection.

use simurgh_protocol::command::Origin;

/// The rules for the commands of one origin.
#[derive(Debug)]
pub struct Rules {
    /// Chooses the commands that are accepted, and the settings that their handlers get.
    pub origin: Origin,
    /// The checks of a whole request apply: password, rates, redirects, a replica's lag, loading.
    pub checks_requests: bool,
    /// When memory, disk and role refuse a write.
    pub write_checks: WriteChecks,
    /// The command is part of a larger unit that keeps its shards to the end, so it can wait for nothing.
    pub is_nested: bool,
    /// Who removes expired keys.
    pub expiry: Expiry,
    /// The change stream gets the received bytes instead of the effects, and nobody reads the replies.
    pub is_relayed: bool,
}

/// When memory, disk and role refuse a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteChecks {
    /// At each request. EXEC is judged by the commands that it will run.
    EachRequest,
    /// Up to the first write. A script that has begun to write must be able to finish.
    UntilFirstWrite,
    /// Never for the single command: its transaction, batch or migration is checked as a whole.
    AsAWhole,
}

/// Who removes expired keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// This node, unless it is a replica, is paused or is in `import-mode`.
    ByNode,
    /// The primary. A key exists for its commands until it deletes the key.
    ByPrimary,
    /// The source of the migration, as in `import-mode`.
    BySource,
}

impl Rules {
    /// A request of a connection.
    pub const CLIENT: &Self = &Self {
        origin: Origin::Client,
        checks_requests: true,
        write_checks: WriteChecks::EachRequest,
        is_nested: false,
        expiry: Expiry::ByNode,
        is_relayed: false,
    };

    /// A command that EXEC runs.
    pub const TRANSACTION: &Self = &Self {
        origin: Origin::Transaction,
        checks_requests: false,
        write_checks: WriteChecks::AsAWhole,
        is_nested: true,
        expiry: Expiry::ByNode,
        is_relayed: false,
    };

    /// A command that a script or a plug-in calls.
    pub const SCRIPT: &Self = &Self {
        origin: Origin::Script,
        checks_requests: false,
        write_checks: WriteChecks::UntilFirstWrite,
        is_nested: true,
        expiry: Expiry::ByNode,
        is_relayed: false,
    };

    /// A command in the stream of this replica's primary.
    pub const PRIMARY: &Self = &Self {
        origin: Origin::Primary,
        checks_requests: false,
        write_checks: WriteChecks::AsAWhole,
        is_nested: true,
        expiry: Expiry::ByPrimary,
        is_relayed: true,
    };

    /// A request that brings slots from another node.
    pub const IMPORT: &Self = &Self {
        origin: Origin::Import,
        checks_requests: false,
        write_checks: WriteChecks::AsAWhole,
        is_nested: false,
        expiry: Expiry::BySource,
        is_relayed: false,
    };
}
