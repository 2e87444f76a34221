//! The admission rules of cluster mode: which node serves a request, and which requests no cluster would take.
//!
//! `Ownership` decides. A primary asks it only for keys of several slots, or of a slot that the node's table does not show as
//! served.

use crate::client::incoming::Prepared;
use crate::client::session::{Asking, Session};
use crate::execution::admit::residence::database_after;
use crate::execution::admit::role_rules::{LOADING, is_unhindered_primary, lags, may_see_copy};
use crate::execution::admit::route_wait::RouteWait;
use simurgh_cluster::group::{ClientRoute, EndpointType, GroupId, SlotMap};
use simurgh_cluster::{ClusterHealth, HashSlot, RoutedRequest, RoutingError, SlotAccess, Standing};
use simurgh_kernel::net::Address;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, OtherDatabases, ServerCommand, each_key};
use simurgh_protocol::config::{ClusterConfig, ConfigKey};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, ShardSet};
use simurgh_script_registry::intent::declares_writes;
use simurgh_storage::Shards;
use simurgh_storage::blocking::Waiter;
use simurgh_storage::cold::Need;
use simurgh_store::routes::Routes;
use simurgh_store::shard::placement::Placement;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Whether shard channels give the command its slot.
pub(super) fn is_channel(command: Command) -> bool {
    command.has(CommandTraits::ROUTED_WITHOUT_KEYS) && command.spec().flags.contains(CommandFlags::PUBSUB)
}

/// Whether the slots of its keys are all that cluster mode must check of a command.
#[inline]
fn stays_with_its_keys(command: Command) -> bool {
    command.spec().other_databases == OtherDatabases::None && !command.has(CommandTraits::FORMS_KEYS)
}

/// Appends the words that give a command its slot.
pub(super) fn add_keys<'k>(command: Command, args: &Args<'k>, keys: &mut Vec<&'k [u8]>) {
    // Any node can begin a scan.
    if command == Command::Server(ServerCommand::Clusterscan) && args.at(1) == b"0" {
        return;
    }
    if command.has(CommandTraits::ROUTED_WITHOUT_KEYS) {
        return keys.extend(command.spec().key_range.positions(args.len()).map(|index| args.at(index)));
    }
    let (spec, before) = (command.spec(), keys.len());
    if each_key(spec, args, |key| keys.push(args.at(key.index))).is_err() {
        // The handler answers with an error.
        keys.truncate(before);
    }
}

/// Refuses a migration or a query of another group that has come in plain text, if this node has `tls-cluster yes`.
pub fn check_encryption(session: &Session) -> Result<(), CommandError> {
    if session.live.settings.on(ConfigKey::TlsCluster) && !client_route(session).is_tls {
        return Err(CommandError::Text(
            "ERR a node with tls-cluster yes has refused a plain connection. Set it on all nodes",
        ));
    }
    Ok(())
}

/// How the client reaches the cluster.
pub fn client_route(session: &Session) -> ClientRoute {
    let settings = &session.live.settings;
    let endpoint_type = match settings.choice(ConfigKey::ClusterPreferredEndpointType) {
        "hostname" => EndpointType::Hostname,
        "unknown-endpoint" => EndpointType::Unknown,
        _ => EndpointType::Ip,
    };
    let Address::Tcp(local) = &session.shared.address.local else {
        return ClientRoute { endpoint_type, ..ClientRoute::default() };
    };
    let is_announced =
        [ConfigKey::ClusterAnnounceIp, ConfigKey::ReplicaAnnounceIp].iter().any(|key| settings.filled(*key).is_some());
    let ip = local.ip().to_canonical();
    let is_tls = local.port() == session.live.config.tls_port;
    ClientRoute { endpoint_type, is_tls, is_ipv6: ip.is_ipv6(), own_host: (!is_announced).then(|| ip.to_string()) }
}

/// Whether this node is a replica of a cluster whose keys the client may read.
pub fn reads_replica(session: &Session, routes: &Routes) -> bool {
    Router::of(session).is_some_and(|router| router.standing(routes) == Standing::ReadableReplica)
}

/// Judges the requests of one client on a node in cluster mode.
pub(crate) struct Router<'a> {
    session: &'a Session,
    pub(super) config: &'a ClusterConfig,
}

impl<'a> Router<'a> {
    /// `None` unless the node has `cluster-enabled yes`.
    #[inline]
    pub fn of(session: &'a Session) -> Option<Self> {
        session.live.config.cluster.as_ref().map(|config| Self { session, config })
    }

    /// The first of these requests, as far as a primary takes them with any arguments. The client's only special case must be
    /// its role.
    #[inline]
    pub fn plainly_served<'r>(&self, requests: &'r [Prepared], held: ShardSet) -> &'r [Prepared] {
        let node = &self.session.node;
        if !is_unhindered_primary(self.session) {
            return &[];
        }
        let is_served = |next: &&Prepared| {
            matches!(next.placement, Placement::Key(key) if held.has(key.shard()) && node.slots.serves_place(key.slot.into()))
                && next.plain.is_some_and(|command| stays_with_its_keys(Command::Data(command)))
        };
        &requests[..requests.iter().take_while(is_served).count()]
    }

    fn is_primary(&self) -> bool {
        !self.session.node.store.replication().is_replica()
    }

    /// Whether a command may run, or be queued by MULTI. A script's keys are judged by `scripts.rs`.
    #[inline(never)]
    pub fn check(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        self.check_change_of_database(command, args)?;
        if self.session.rules.checks_requests {
            if !self.session.is_routed {
                let mut needs_keys = false;
                self.check_request(command, args, |_| {
                    needs_keys = true;
                    true
                })?;
                if needs_keys {
                    return Err(CommandError::SlotIsMoving);
                }
            }
            if self.session.queues(command) {
                return Ok(());
            }
        }
        if stays_with_its_keys(command) { Ok(()) } else { self.check_reach(command, args) }
    }

    /// Keys of an open slot move database by database. One that enters another database could stay behind, or exist on both sides.
    fn check_change_of_database(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let is_other = |index: usize| parse_i64(args.at(index)) != Some(self.session.database as i64);
        let others = command.spec().other_databases;
        let changes = others == OtherDatabases::MovesTo
            || (others == OtherDatabases::CopiesTo && others.words(args).any(is_other));
        let is_open = |routes: Arc<Routes>| routes.ownership.open.contains_key(&HashSlot::of_key(args.at(1)));
        if changes && self.config.databases > 1 && self.session.node.slots.routes().is_some_and(is_open) {
            return Err(self.reply_for(Some(RoutingError::TryAgain)));
        }
        Ok(())
    }

    /// Routes a request that [`Router::check`] has answered with `SlotIsMoving`. A command that MULTI queues holds no shard, so its
    /// keys are looked up at EXEC.
    pub fn check_with_keys(
        &self,
        command: Command,
        args: &Args<'_>,
        now_ms: i64,
        shards: &mut dyn Shards,
    ) -> Result<(), CommandError> {
        let (layout, session) = (self.session.node.store.layout(), self.session);
        let databases = self.databases_of_keys(command);
        self.check_request(command, args, |name| {
            let key = layout.hasher.key(name);
            let index = layout.shard_of(&key);
            let own = [session.database];
            !shards.held().has(index)
                || databases.get(name).map_or(&own[..], Vec::as_slice).iter().all(|database| {
                    let database = shards.shard(index).database_mut(*database);
                    // The command reports a key that cannot be read.
                    database.load(&key, Need::Head).is_err()
                        || database.get(&key).is_some_and(|it| it.expires_at().is_none_or(|at| at > now_ms))
                })
        })
    }

    /// For EXEC, the databases in which its transaction uses each key.
    fn databases_of_keys(&self, command: Command) -> BTreeMap<&'a [u8], Vec<usize>> {
        let (mut databases, mut selected) = (BTreeMap::<_, Vec<_>>::new(), self.session.database);
        for (command, args) in self.session.transaction_run_by(command).into_iter().flat_map(|it| it.commands()) {
            selected = database_after(command, &args, selected, self.config.databases as usize);
            let mut keys = Vec::new();
            add_keys(command, &args, &mut keys);
            for key in keys {
                let known = databases.entry(key).or_default();
                known.extend((!known.contains(&selected)).then_some(selected));
            }
        }
        databases
    }

    fn check_request(
        &self,
        command: Command,
        args: &Args<'_>,
        exists: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), CommandError> {
        let (session, flags) = (self.session, command.spec().flags);
        // Cluster clients repeat a request after this error. They give up at those of the node's role, which would come first.
        if session.node.store.loading().is_loading() && !flags.contains(CommandFlags::LOADING) {
            return Err(CommandError::Text(LOADING));
        }
        let mut keys = Vec::new();
        add_keys(command, args, &mut keys);
        let transaction = session.transaction_run_by(command);
        for (command, args) in transaction.into_iter().flat_map(|transaction| transaction.commands()) {
            add_keys(command, &args, &mut keys);
        }
        if keys.is_empty() {
            let may_write = flags.contains(CommandFlags::WRITE) || command.has(CommandTraits::RUNS_SCRIPT);
            let must_wait = (args.is(0, "CLUSTER") && !session.queues(command) && RouteWait::is_starting(session))
                || (may_write && RouteWait::awaits_own_election(session));
            return if must_wait { Err(CommandError::ClusterDown) } else { Ok(()) };
        }
        if self.is_plainly_served(&keys) {
            return Ok(());
        }
        let uses_no_keys = |(command, _): (Command, _)| {
            is_channel(command) || !(command.spec().has_keys() || command.has(CommandTraits::ROUTED_WITHOUT_KEYS))
        };
        let has_only_channels =
            is_channel(command) || transaction.is_some_and(|it| !it.writes() && it.commands().all(uses_no_keys));
        let access = match command {
            // An arbiter has no link to the primary, so it hears no messages.
            _ if has_only_channels && !session.live.settings.on(ConfigKey::GroupArbiter) => SlotAccess::Channel,
            _ if command.spec().name == "migrate" => SlotAccess::Migrate,
            _ if declares_writes(&session.node.scripting, command, args)
                || transaction.is_some_and(|it| it.writes()) =>
            {
                SlotAccess::Write
            }
            Command::Data(_) | Command::Connection(_) | Command::Server(_) | Command::Plugin(_) => SlotAccess::Read,
        };
        let is_asking = session.asking != Asking::No || flags.contains(CommandFlags::ASKING);
        // Read before the routes, because MULTI queues without a shard, and the map may change in between.
        let is_expected = session.node.slots.is_expected(HashSlot::of_key(keys[0]));
        self.route(&keys, access, is_asking, exists).map_err(|error| match error {
            Some(RoutingError::Moved(..))
                if is_expected && RouteWait::is_due(session, &CommandError::SlotInTransit) =>
            {
                CommandError::SlotInTransit
            }
            error => self.reply_for(error),
        })
    }

    pub(super) fn is_plainly_served(&self, keys: &[&[u8]]) -> bool {
        let mut slots = keys.iter().map(|key| HashSlot::of_key(key));
        self.is_primary()
            && slots
                .next()
                .is_some_and(|first| self.session.node.slots.serves(first) && slots.all(|slot| slot == first))
    }

    /// `Err(None)` on a node that is part of no cluster.
    pub(super) fn route(
        &self,
        keys: &[&[u8]],
        access: SlotAccess,
        is_asking: bool,
        exists: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), Option<RoutingError<GroupId>>> {
        let (routes, settings) = (self.session.node.slots.routes().ok_or(None)?, &self.session.live.settings);
        let health = match routes.assignment.is_cluster_down {
            true => ClusterHealth::Down {
                allows_reads: settings.on(ConfigKey::ClusterAllowReadsWhenDown),
                allows_channels: settings.on(ConfigKey::ClusterAllowPubsubshardWhenDown),
            },
            false => ClusterHealth::Up,
        };
        let (standing, allows_cross_slot) = (self.standing(&routes), self.config.allows_cross_slot);
        routes
            .ownership
            .route(&RoutedRequest { keys, access, is_asking, allows_cross_slot, standing, health }, exists)
            .map_err(Some)
    }

    fn standing(&self, routes: &Routes) -> Standing {
        let session = self.session;
        // The copy is that of another group from CLUSTER REPLICATE until the full sync.
        let has_own_copy =
            || session.node.store.log().head().place().is_some_and(|it| it.group == routes.assignment.group);
        if self.is_primary() {
            Standing::Primary
        } else if session.shared.reads_on_replica()
            && may_see_copy(session)
            && !lags(session)
            && !routes.assignment.is_behind
            && has_own_copy()
        {
            Standing::ReadableReplica
        } else {
            Standing::Replica
        }
    }

    /// A redirect to a group without a primary is `ClusterDown`, for which a request waits.
    fn reply_for(&self, error: Option<RoutingError<GroupId>>) -> CommandError {
        let redirect = |word: &str, slot: HashSlot, group: GroupId| {
            let (view, route) = (self.session.node.group.view()?, client_route(self.session));
            Some(CommandError::Routing(format!(
                "{word} {slot} {}",
                SlotMap { view: &view, route: &route }.target_in(group)?
            )))
        };
        let reply = error.and_then(|error| match error {
            RoutingError::Moved(slot, group) => redirect("MOVED", slot, group),
            RoutingError::Ask(slot, group) => redirect("ASK", slot, group),
            RoutingError::InTransit => Some(CommandError::SlotInTransit),
            RoutingError::TryAgain
            | RoutingError::CrossSlot
            | RoutingError::Unassigned
            | RoutingError::Down
            | RoutingError::DownForWrites => Some(CommandError::Routing(error.to_string())),
        });
        reply.unwrap_or(CommandError::ClusterDown)
    }

    /// Whether a blocked command may run now. Another client's write wakes it, so nothing has admitted it since it began to wait.
    pub fn may_run(&self, waiter: &Waiter) -> bool {
        let mut keys = Vec::new();
        add_keys(Command::Data(waiter.command), &waiter.args(), &mut keys);
        self.session.node.slots.routes().is_some_and(|routes| {
            let is_usable = |slot| {
                !routes.ownership.frozen.contains(slot)
                    && (routes.ownership.owns(slot) || routes.ownership.open.contains_key(&slot))
            };
            keys.iter().all(|key| is_usable(HashSlot::of_key(key)))
        })
    }

    /// The reply of a blocked command that belongs on another node now.
    pub fn redirect(&self, waiter: &Waiter) -> CommandError {
        let keys: Vec<&[u8]> = waiter.keys.iter().map(|key| &key[..]).collect();
        self.route(&keys, SlotAccess::Write, false, |_| true)
            .map_or_else(|error| self.reply_for(error), |()| CommandError::SlotInTransit)
    }

    /// A pattern may form keys of any slot, and those of other groups would count as missing.
    fn may_sort_across_slots(&self) -> bool {
        self.config.allows_cross_slot
            && self.session.node.slots.routes().is_some_and(|routes| routes.assignment.map.is_unsharded())
    }

    /// Refuses a command that reaches into another database or, by a pattern, into another slot.
    fn check_reach(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let has_one_database = self.config.databases == 1;
        let others = command.spec().other_databases;
        let in_range = others.words(args).try_for_each(|at| self.check_database(args.at(at)));
        let is_forbidden = match others {
            OtherDatabases::Selects => has_one_database && in_range.is_err(),
            OtherDatabases::MovesTo => has_one_database,
            OtherDatabases::Swaps => true,
            OtherDatabases::None | OtherDatabases::CopiesTo | OtherDatabases::All => false,
        };
        if is_forbidden {
            let name = command.spec().name.to_uppercase();
            return Err(CommandError::Owned(format!("ERR {name} is not allowed in cluster mode")));
        }
        if command.has(CommandTraits::FORMS_KEYS) && !self.may_sort_across_slots() {
            check_sort_patterns(args)?;
        }
        in_range
    }

    /// A word that is no number of 32 bits gets its error from the handler.
    fn check_database(&self, word: &[u8]) -> Result<(), CommandError> {
        let number = parse_i64(word).filter(|number| i32::try_from(*number).is_ok());
        let is_allowed = number.is_none_or(|number| (0..i64::from(self.config.databases)).contains(&number));
        if is_allowed { Ok(()) } else { Err(CommandError::DatabaseOutOfRange) }
    }
}

fn check_sort_patterns(args: &Args<'_>) -> Result<(), CommandError> {
    let (slot, mut index) = (HashSlot::of_key(args.at(1)), 2);
    while let Some(value) = args.get(index + 1) {
        let (option, forms_keys) = match () {
            () if args.is(index, "BY") => ("BY", value.contains(&b'*')),
            () if args.is(index, "GET") => ("GET", value != b"#"),
            () => ("", false),
        };
        if forms_keys && HashSlot::of_pattern(value) != Some(slot) {
            return Err(CommandError::Owned(format!(
                "ERR {option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."
            )));
        }
        index += if option.is_empty() && !args.is(index, "STORE") { 1 } else { 2 };
    }
    Ok(())
}
