//! Who may send a command besides a client: the `also_from` of its row.

bitflags::bitflags! {
    /// The senders that are limited to some commands. The flags `noscript` and `no_multi` limit scripts and transactions.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub struct Senders: u8 {
        /// The primary of this replica. It may send every data command, and must not administer its replicas.
        const PRIMARY = 1;
        /// The source of a migration of slots. It may send every data command that changes the keys that it names.
        const IMPORT = 1 << 1;
        /// A plug-in's command. It may call every data command that has keys and names them all.
        const PLUGIN = 1 << 2;
    }
}
