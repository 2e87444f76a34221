//! The state that all connections of a node share. `lifecycle` builds and starts it.

use crate::access::audit::AuditTrail;
use crate::access::log::AclLog;
use crate::access::tls::NodeTls;
use crate::convoy::ConvoyGuard;
use crate::cores::ServingCores;
use crate::idle_sockets::IdleSockets;
use crate::listening::Listening;
use crate::long_jobs::LongJobs;
use crate::observers::Observers;
use crate::peer_pool::PeerPool;
use crate::readers::Readers;
use crate::registry::Clients;
use crate::registry::shared::ClientShared;
use crate::role::{NewRoleOwner, RoleOwner};
use simurgh_kernel::core::Core;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::net::AddressBook;
use simurgh_protocol::config::Config;
use simurgh_script_registry::Scripting;
use simurgh_store::configuration::Configuration;
use simurgh_store::control::debug::DebugSwitches;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::persistence::Store;
use simurgh_store::routes::SlotTable;
use simurgh_store::shard::hold::ShardLocks;
use simurgh_store::shard::owed_turns::OwedTurns;
use simurgh_store::shard::wide_credit::WideCredit;
use simurgh_store::stats::Stats;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

/// A node.
pub struct Node {
    pub(crate) store: Arc<Store>,
    /// For the request path alone. Other code sends messages to `store.shards()`.
    pub(crate) locks: Arc<ShardLocks>,
    pub(crate) clients: Arc<Clients>,
    pub(crate) observers: Observers,
    pub(crate) listening: Listening,
    pub(crate) configuration: Arc<Configuration>,
    has_transient_import: AtomicBool,
    pub(crate) scripting: Arc<Scripting>,
    pub(crate) stats: Arc<Stats>,
    pub(crate) process: NodeProcess,
    pub(crate) cores: ServingCores,
    pub(crate) shards_per_core: usize,
    pub(crate) wide_credit: WideCredit,
    pub(crate) owed_turns: OwedTurns,
    pub(crate) debug: Arc<DebugSwitches>,
    pub(crate) role: Arc<dyn RoleOwner>,
    pub(crate) group: Arc<GroupHandle>,
    pub(crate) slots: SlotTable,
    pub(crate) peers: PeerPool,
    pub(crate) migration_sockets: IdleSockets,
    pub(crate) addresses: AddressBook,
    pub(crate) readers: Readers,
    pub(crate) long_jobs: LongJobs,
    pub(crate) convoys: ConvoyGuard,
    pub(crate) tls: NodeTls,
    pub(crate) audit: Option<Arc<AuditTrail>>,
    acl_log: Lock<AclLog>,
}

/// How a node was started.
pub struct NodeProcess {
    /// Forty hexadecimal digits, new at each start.
    pub run_id: String,
    /// In milliseconds of Unix time.
    pub started_ms: i64,
    /// The number of threads that serve connections.
    pub cores: usize,
    /// The file that CONFIG REWRITE writes.
    pub config_file: Option<String>,
    /// Applies the directives of the text log to the process.
    pub configure_log: Option<fn(&Config)>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Node({})", self.process.run_id)
    }
}

/// The parts that other crates use. An actor takes its handles from here when it starts.
impl Node {
    /// Shards, stream and files.
    #[inline]
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    #[inline]
    pub fn clients(&self) -> &Arc<Clients> {
        &self.clients
    }

    #[inline]
    pub fn observers(&self) -> &Observers {
        &self.observers
    }

    #[inline]
    pub fn listening(&self) -> &Listening {
        &self.listening
    }

    #[inline]
    pub fn configuration(&self) -> &Arc<Configuration> {
        &self.configuration
    }

    #[inline]
    pub fn scripting(&self) -> &Arc<Scripting> {
        &self.scripting
    }

    /// The figures of INFO.
    #[inline]
    pub fn stats(&self) -> &Arc<Stats> {
        &self.stats
    }

    #[inline]
    pub fn process(&self) -> &NodeProcess {
        &self.process
    }

    #[inline]
    pub fn cores(&self) -> &ServingCores {
        &self.cores
    }

    #[inline]
    pub fn debug(&self) -> &Arc<DebugSwitches> {
        &self.debug
    }

    #[inline]
    pub fn role(&self) -> &Arc<dyn RoleOwner> {
        &self.role
    }

    #[inline]
    pub fn group(&self) -> &Arc<GroupHandle> {
        &self.group
    }

    #[inline]
    pub fn slots(&self) -> &SlotTable {
        &self.slots
    }

    #[inline]
    pub fn peers(&self) -> &PeerPool {
        &self.peers
    }

    #[inline]
    pub fn migration_sockets(&self) -> &IdleSockets {
        &self.migration_sockets
    }

    #[inline]
    pub fn addresses(&self) -> &AddressBook {
        &self.addresses
    }

    #[inline]
    pub fn readers(&self) -> &Readers {
        &self.readers
    }

    #[inline]
    pub fn tls(&self) -> &NodeTls {
        &self.tls
    }

    #[inline]
    pub fn audit(&self) -> Option<&Arc<AuditTrail>> {
        self.audit.as_ref()
    }
}

impl Node {
    /// A node without clients or sockets.
    pub fn new(
        mut store: Store,
        process: NodeProcess,
        audit: Option<Arc<AuditTrail>>,
        new_role_owner: NewRoleOwner,
    ) -> Arc<Self> {
        let clients = Arc::new(Clients::new(store.stats().clone()));
        Arc::new_cyclic(|node: &Weak<Self>| Self {
            locks: store.unshared_shards().open_request_path(node.clone()),
            observers: Observers::new(clients.clone(), store.layout().hasher.clone()),
            clients,
            listening: Listening::default(),
            configuration: store.configuration().clone(),
            has_transient_import: AtomicBool::new(false),
            scripting: store.scripting().clone(),
            stats: store.stats().clone(),
            peers: PeerPool::new(process.cores),
            migration_sockets: IdleSockets::default(),
            addresses: AddressBook::default(),
            readers: Readers::new(process.cores),
            long_jobs: LongJobs::new(process.cores),
            convoys: ConvoyGuard::default(),
            shards_per_core: store.layout().shards / process.cores,
            cores: ServingCores::new(process.cores),
            process,
            wide_credit: WideCredit::default(),
            owed_turns: OwedTurns::default(),
            debug: store.shards().context.debug.clone(),
            role: new_role_owner(store.take_role_publisher()),
            group: Arc::default(),
            slots: SlotTable::new(store.layout().hasher.is_for_cluster()),
            tls: NodeTls::default(),
            audit,
            acl_log: Lock::default(),
            store: Arc::new(store),
        })
    }

    /// The thread with this number among those that serve connections.
    pub fn core(&self, index: usize) -> &Core {
        &self.cores.get().expect("clients exist only once the cores do")[index]
    }

    /// Whether `import-mode` is on, and ends with the connections of its tool.
    pub fn has_transient_import(&self) -> bool {
        self.has_transient_import.load(Relaxed)
    }

    /// The caller holds `Configuration::changing`.
    pub fn set_transient_import(&self, is_on: bool) {
        self.has_transient_import.store(is_on, Relaxed);
    }

    /// The entries of ACL LOG.
    pub fn acl_log(&self) -> LockGuard<'_, AclLog> {
        self.acl_log.lock()
    }

    /// Closes a client's connection. The client is unlisted and gets no more output at once, before its socket closes.
    pub fn kill_client(&self, shared: &Arc<ClientShared>) {
        let epoch = self.store.replication().epoch();
        shared.kill();
        if shared.is_primary.load(Relaxed) {
            self.role.note_link_killed(epoch);
        }
        self.clients.remove(shared.id);
        self.observers.pubsub.unsubscribe_all(&self.store.layout().hasher, shared);
    }

    /// Whether this node serves slots of a cluster.
    pub fn is_primary_with_slots(&self) -> bool {
        let has_slots = self.slots.routes().is_some_and(|it| it.group().is_some_and(|group| !group.slots.is_empty()));
        has_slots && !self.store.replication().is_replica()
    }

    /// Removes a client from the registry and from all that it observes.
    pub fn forget_client(&self, shared: &ClientShared) {
        self.clients.remove(shared.id);
        self.clients.uncount_memory(shared);
        self.observers.forget(shared);
    }
}

/// Removes the client from the node's registry however its connection ends.
pub struct Registered {
    pub node: Arc<Node>,
    pub shared: Arc<ClientShared>,
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.node.forget_client(&self.shared);
    }
}
