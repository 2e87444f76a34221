//! The special cases that a request may have to consider, as one word of flags.

use crate::client::state::MemoryHeadroom;
use crate::execution::admit::Admission;
use crate::execution::admit::role_rules::has_role_rules;

bitflags::bitflags! {
    /// No data command changes any of these, so they are decided once for a run of data commands. Nearly always none is set.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct SpecialCases: u32 {
        const UNAUTHENTICATED = 1;
        /// Between MULTI and EXEC.
        const QUEUING = 1 << 1;
        /// Memory is full and no key may be evicted.
        const OUT_OF_MEMORY = 1 << 2;
        /// The append-only file or the last snapshot has failed.
        const DISK_FAILING = 1 << 3;
        const SUBSCRIBED = 1 << 4;
        const LOADING = 1 << 5;
        /// A client of the node is a monitor.
        const MONITORED = 1 << 6;
        const PAUSED = 1 << 7;
        /// CLIENT REPLY drops replies.
        const SILENT = 1 << 8;
        /// The client's reads are tracked for its cache.
        const CACHING = 1 << 9;
        /// The node is a replica, its role may refuse writes, or it is in cluster mode.
        const ROLE = 1 << 10;
        /// CLIENT DURABILITY NEXT waits for a write, or writes without a quorum are counted.
        const NOTED_WRITES = 1 << 11;
        /// The node has a storage engine.
        const ENGINE = 1 << 12;
        /// The user lacks some permission.
        const RESTRICTED = 1 << 20;
        /// The user has limits, the node keeps an audit trail, or HOTKEYS is tracking.
        const METERED = 1 << 21;
    }
}

impl Admission<'_> {
    /// The cases that apply now.
    #[inline(always)]
    pub(crate) fn special_cases(&self) -> SpecialCases {
        let (session, store) = (self.session, &self.session.node.store);
        let mut cases = SpecialCases::empty();
        cases.set(SpecialCases::UNAUTHENTICATED, !session.authenticated);
        cases.set(SpecialCases::RESTRICTED, session.identity.is_restricted);
        cases.set(SpecialCases::METERED, session.identity.is_metered);
        cases.set(SpecialCases::QUEUING, session.transaction.is_some());
        cases.set(SpecialCases::OUT_OF_MEMORY, self.room == MemoryHeadroom::None);
        cases.set(SpecialCases::DISK_FAILING, store.log().status().refuses || store.snapshots().save_failed());
        cases.set(SpecialCases::ROLE, has_role_rules(session));
        cases.set(SpecialCases::SUBSCRIBED, session.is_subscriber);
        cases.set(SpecialCases::LOADING, store.loading().is_loading());
        cases.set(SpecialCases::MONITORED, session.node.observers.monitors.has_any());
        cases.set(SpecialCases::PAUSED, store.pause().is_active());
        cases.set(SpecialCases::SILENT, self.reply.mode.is_silent());
        cases.set(SpecialCases::CACHING, session.caching.tracks_reads || session.caching.is_opted);
        cases.set(SpecialCases::NOTED_WRITES, session.notes_writes());
        cases.set(SpecialCases::ENGINE, store.layout().tier.is_some());
        cases
    }
}
