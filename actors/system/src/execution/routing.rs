//! The admission rules of cluster mode: which node serves a request, and which requests no cluster would take.
//!
//! One group serves all slots. So its primary refuses only keys of several slots, and the other nodes answer `-MOVED`.

use crate::client::Client;
use crate::client::state::ScriptRules;
use crate::execution::cases::SpecialCases;
use crate::scripting::intent::declares_writes;
use crate::shards::placement::Placement;
use simurgh_cluster::group::SlotMap;
use simurgh_cluster::{HashSlot, RoutingError};
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, CommandFlags, ConnectionCommand, DataCommand, Origin, each_key};
use simurgh_protocol::config::{ClusterConfig, ConfigKey};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use std::sync::atomic::Ordering::Acquire;
use std::time::Duration;

const PUBLISH: Command = Command::Connection(ConnectionCommand::Publish);
const SPUBLISH: Command = Command::Connection(ConnectionCommand::Spublish);
const SSUBSCRIBE: Command = Command::Connection(ConnectionCommand::Ssubscribe);
const SUNSUBSCRIBE: Command = Command::Connection(ConnectionCommand::Sunsubscribe);

/// The error reply for a request that is not served here.
pub(crate) fn routing_error(error: RoutingError) -> CommandError {
    if error == RoutingError::Down { CommandError::ClusterDown } else { CommandError::Routing(error.to_string()) }
}

/// The slots of a request's keys and shard channels.
#[derive(Clone, Copy, Debug, Default)]
struct RequestSlots {
    first: Option<HashSlot>,
    are_several: bool,
}

impl RequestSlots {
    fn add_key(&mut self, key: &[u8]) {
        let slot = HashSlot::of_key(key);
        self.are_several |= *self.first.get_or_insert(slot) != slot;
    }

    fn add_command(&mut self, command: Command, args: &Args<'_>) {
        if matches!(command, SPUBLISH | SSUBSCRIBE | SUNSUBSCRIBE) {
            command.spec().key_range.positions(args.len()).for_each(|index| self.add_key(args.at(index)));
            return;
        }
        // The handler has the better error for keys that cannot be found.
        let mut with_keys = *self;
        if each_key(command.spec(), args, |key| with_keys.add_key(args.at(key.index))).is_ok() {
            *self = with_keys;
        }
    }
}

/// Judges the requests of one client on a node in cluster mode.
pub(super) struct Router<'a> {
    client: &'a Client,
    config: &'a ClusterConfig,
}

impl<'a> Router<'a> {
    /// `None` unless the node has `cluster-enabled yes`.
    #[inline]
    pub fn of(client: &'a Client) -> Option<Self> {
        client.live().config.cluster.as_ref().map(|config| Self { client, config })
    }

    /// Whether this is a primary on which nothing but cluster mode can refuse a data command.
    pub fn is_only_rule(&self) -> bool {
        self.client.special_cases() == SpecialCases::ROLE
            && !self.client.node.store.replication.is_replica()
            && !self.client.node.store.awaits_base()
            && self.client.live().config.replication.replicas_min == 0
    }

    /// Whether a primary takes this command with any arguments.
    #[inline]
    pub fn needs_no_check(command: DataCommand, placement: &Placement) -> bool {
        matches!(placement, Placement::Key(_))
            && !matches!(command, DataCommand::Move | DataCommand::Sort | DataCommand::SortRo)
    }

    /// Whether a command may run, or be queued by MULTI. A script's keys are judged by [`Router::check_script_call`].
    #[inline(never)]
    pub fn check(&self, origin: Origin, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        if origin == Origin::Client {
            self.check_request(command, args)?;
            if self.client.queues(command) {
                return Ok(());
            }
        }
        self.check_reach(command, args)
    }

    /// Refuses a client's request if its keys lie in several slots, or if it belongs on the primary.
    fn check_request(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let store = &self.client.node.store;
        let is_replica = store.replication.is_replica();
        if !is_replica && (self.config.allows_cross_slot || command.spec().takes_one_key()) {
            return Ok(());
        }
        let mut slots = RequestSlots::default();
        slots.add_command(command, args);
        let transaction = self.client.transaction_run_by(command);
        for (command, args) in transaction.into_iter().flat_map(|transaction| transaction.commands()) {
            slots.add_command(command, &args);
        }
        if slots.are_several && !self.config.allows_cross_slot {
            return Err(routing_error(RoutingError::CrossSlot));
        }
        // Only the primary's messages reach the subscribers of all nodes.
        let slot = if command == PUBLISH { Some(HashSlot::of_key(args.at(1))) } else { slots.first };
        let gets_loading_error =
            store.loading.is_loading.load(Acquire) && !command.spec().flags.contains(CommandFlags::LOADING);
        let Some(slot) = slot.filter(|_| is_replica && !gets_loading_error) else { return Ok(()) };
        let is_served = match command {
            // An arbiter has no link to the primary, so it hears no messages.
            SSUBSCRIBE | SUNSUBSCRIBE => !self.client.live().settings.on(ConfigKey::GroupArbiter),
            PUBLISH | SPUBLISH => false,
            Command::Data(_) | Command::Connection(_) | Command::Server(_) | Command::Plugin(_) => {
                self.reads_here() && !self.writes(command, args)
            }
        };
        if is_served {
            return Ok(());
        }
        let target = self.client.node.group.view().and_then(|view| SlotMap(&view).target());
        Err(routing_error(target.map_or(RoutingError::Down, |target| RoutingError::Moved(slot, target))))
    }

    /// Whether the client has sent READONLY, and this replica's data is good enough for it.
    fn reads_here(&self) -> bool {
        self.client.shared.reads_on_replica() && self.client.may_see_copy() && !self.client.lags()
    }

    fn writes(&self, command: Command, args: &Args<'_>) -> bool {
        declares_writes(&self.client.node.scripting, command, args)
            || self.client.transaction_run_by(command).is_some_and(|transaction| transaction.writes())
    }

    /// Refuses a command that reaches into another database or, by a pattern, into another slot.
    fn check_reach(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let has_one_database = self.config.databases == 1;
        let refuse = |text| Err(CommandError::Text(text));
        match command {
            Command::Connection(ConnectionCommand::Select) => match self.check_database(args.at(1)) {
                Err(_) if has_one_database => refuse("ERR SELECT is not allowed in cluster mode"),
                verdict => verdict,
            },
            Command::Data(DataCommand::Move) if has_one_database => refuse("ERR MOVE is not allowed in cluster mode"),
            Command::Data(DataCommand::Move) => self.check_database(args.at(2)),
            Command::Data(DataCommand::Copy) => (4..args.len())
                .filter(|index| args.is(index - 1, "DB"))
                .try_for_each(|index| self.check_database(args.at(index))),
            Command::Data(DataCommand::Swapdb) => refuse("ERR SWAPDB is not allowed in cluster mode"),
            Command::Data(DataCommand::Sort | DataCommand::SortRo) if !self.config.allows_cross_slot => {
                check_sort_patterns(args)
            }
            Command::Data(_) | Command::Connection(_) | Command::Server(_) | Command::Plugin(_) => Ok(()),
        }
    }

    /// A word that is no number of 32 bits gets its error from the handler.
    fn check_database(&self, word: &[u8]) -> Result<(), CommandError> {
        let number = parse_i64(word).filter(|number| i32::try_from(*number).is_ok());
        let is_allowed = number.is_none_or(|number| (0..i64::from(self.config.databases)).contains(&number));
        if is_allowed { Ok(()) } else { Err(CommandError::DatabaseOutOfRange) }
    }

    /// Refuses a script's command that leaves its slots. `own` is the slot of a script that may use only one.
    #[inline(never)]
    pub fn check_script_call(
        &self,
        command: Command,
        args: &Args<'_>,
        own: &mut ScriptSlot,
    ) -> Result<(), CommandError> {
        let is_replica = self.client.node.store.replication.is_replica();
        if is_replica && matches!(command, PUBLISH | SPUBLISH) {
            return Err(CommandError::Text("ERR In cluster mode, a script can publish only on the primary"));
        }
        let mut slots = RequestSlots::default();
        slots.add_command(command, args);
        let Some(slot) = slots.first else { return Ok(()) };
        if slots.are_several && !self.config.allows_cross_slot {
            let name = command.spec().name;
            return Err(CommandError::Owned(format!(
                "ERR Command '{name}' in script attempted to access keys that don't hash to the same slot"
            )));
        }
        if is_replica && !self.client.shared.reads_on_replica() {
            return Err(CommandError::Text("ERR Script attempted to access a non local key in a cluster node"));
        }
        if let ScriptSlot::One(own) = own
            && !self.config.allows_cross_slot
            && *own.get_or_insert(slot) != slot
        {
            return Err(CommandError::Text("ERR Script attempted to access keys that do not hash to the same slot"));
        }
        Ok(())
    }
}

/// The slots that a running script may use.
#[derive(Clone, Copy, Debug)]
pub(super) enum ScriptSlot {
    Any,
    /// The slot of its declared keys, or else of the first key that it uses.
    One(Option<HashSlot>),
}

impl ScriptSlot {
    /// For a script with these rules and declared keys.
    #[inline]
    pub fn new(client: &Client, rules: ScriptRules, keys: &[&[u8]]) -> Self {
        if rules.has_one_slot && client.live().config.cluster.is_some() {
            Self::One(keys.first().map(|key| HashSlot::of_key(key)))
        } else {
            Self::Any
        }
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

/// Holds requests during an election, because several client libraries give up at the first `-CLUSTERDOWN`.
#[derive(Debug)]
pub(crate) struct ElectionWait;

impl ElectionWait {
    /// Whether the client should wait before its refused request is tried again. It waits in vain only once in an epoch, so
    /// that a long pipeline fails soon.
    #[cold]
    pub(super) fn is_due(client: &Client) -> bool {
        let view = client.node.group.view();
        view.is_some_and(|view| SlotMap(&view).may_get_target() && view.epoch != client.session.epoch_awaited_in_vain)
    }

    /// Waits until a node serves the slots, for one `group-timeout-ms` at most.
    pub async fn perform(client: &mut Client) {
        let (node, patience) = (client.node.clone(), Duration::from_millis(client.live().config.group_timeout_ms));
        let is_over = || {
            let view = node.group.view();
            !node.store.replication.is_replica()
                || view.is_none_or(|view| SlotMap(&view).target().is_some() || !SlotMap(&view).may_get_target())
        };
        if time::timeout(patience, node.group.until(is_over)).await.is_err() {
            client.session.epoch_awaited_in_vain = node.group.view().map_or(0, |view| view.epoch);
        }
    }
}
