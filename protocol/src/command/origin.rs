//! Where a command or a change comes from.

/// The origin decides which checks apply to a command, whether it may wait, and how its changes are announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A request of a connection. Every check applies, and it may wait for a key.
    Client,
    /// A queued command that EXEC runs. Memory and disk were checked for the transaction as a whole.
    Transaction,
    /// `redis.call`. Memory and disk are checked up to the script's first write.
    Script,
    /// A command from this replica's primary. No limit refuses it, and no key expires while it runs.
    Primary,
    /// A request from the source of a migration of slots. It has run there, so no key expires while it runs here.
    Import,
    /// A record of the append-only file. It is never refused, and no key expires while it runs.
    Replay,
    /// Expiry by the timer, or eviction.
    Timer,
}
