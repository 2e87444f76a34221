//! A replica of Redis or Valkey drops a command that it lacks, with the rest of its transaction, and still acknowledges it.
//!
//! So its link ends before such a command. The replica must then make a full sync, which `foreign_snapshot.rs` refuses for as long
//! as the data has something that it cannot read.

use super::LinkError;
use super::command_probe::{ProbeTarget, has_database, knows_command};
use super::needed_commands::{is_in_every_replica, is_in_redis_8, named, needed_database, needed_for_arguments};
use super::replica_link::ReplicaLink;
use crate::role::news::ReplicaNews;
use simurgh_cluster::replication::{CommandSplitter, FieldExpirySupport};
use simurgh_kernel::net::Address;
use simurgh_protocol::command::{CommandSpec, Renames};
use std::collections::BTreeSet;

const KEPT_BYTES_MAX: usize = 1 << 20;
/// The last database of Redis and Valkey with their default settings.
const USUAL_LAST_DATABASE: u64 = 15;

/// What a replica has said about a command.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Support {
    Present,
    Absent,
    /// Its port gives no clear answer.
    Unknown,
}

impl Support {
    /// Fails with a part of a message, unless the command is there.
    pub fn require(self, command: &CommandSpec) -> Result<(), String> {
        let name = command.name.to_ascii_uppercase();
        match self {
            Self::Present => Ok(()),
            Self::Absent => Err(format!("this replica lacks {name}")),
            Self::Unknown => Err(format!("this replica's port does not tell the primary whether it has {name}")),
        }
    }
}

/// What some bytes of the stream need.
#[derive(Default)]
struct Needs {
    /// Only those that are needed for the first time.
    commands: Vec<&'static CommandSpec>,
    highest_database: u64,
    has_library: bool,
}

/// Looks through the bytes that a link sends for commands that the replica is not known to have.
#[derive(Default)]
pub(super) struct StreamWatch {
    splitter: CommandSplitter,
    /// The beginning of a command or a transaction.
    unfinished: Vec<u8>,
    /// The commands that the replica has, or is being asked about.
    settled: BTreeSet<&'static str>,
    /// The replica is not asked for the databases up to this one.
    settled_database: u64,
}

impl StreamWatch {
    fn new_needs(&mut self, bytes: &[u8], renames: &Renames) -> Result<Needs, LinkError> {
        self.unfinished.extend_from_slice(bytes);
        let mut needs = Needs::default();
        let mut checked = 0;
        while let Some(commands) = self.splitter.split(&self.unfinished[checked..])? {
            for (args, _) in commands.iter() {
                // A command that is unknown here too is one that this node passes on for its primary.
                let Some(command) = renames.lookup_recorded(args.at(0), args.get(1)).command() else { continue };
                let needed = [Some(command.spec()), needed_for_arguments(command.spec(), &args)].into_iter().flatten();
                let new = needed.filter(|needed| self.settled.insert(needed.name) && !is_in_every_replica(needed));
                needs.commands.extend(new);
                needs.highest_database = needs.highest_database.max(needed_database(command.spec(), &args));
                needs.has_library |= matches!(command.spec().name, "function|load" | "function|restore");
            }
            checked += commands.bytes.len();
        }
        if checked > 0 {
            self.unfinished.drain(..checked);
            self.unfinished.shrink_to(KEPT_BYTES_MAX);
        }
        Ok(needs)
    }
}

impl<'a> ReplicaLink<'a> {
    /// Whether the replica is Redis or Valkey while a plug-in is loaded.
    pub(super) fn lacks_plugins(&self) -> bool {
        self.profile.is_foreign_server() && self.node.scripting().plugins_version() != 0
    }

    /// A tool that reads changes listens nowhere, and announces the port of its connection. It applies no command.
    fn is_tool(&self) -> bool {
        matches!(&self.client.address.remote, Address::Tcp(remote) if remote.port() == self.profile.port)
    }

    /// Asks the replica for a command, unless its handshake has told.
    pub(super) fn support_of(&self, command: &'static CommandSpec) -> impl Future<Output = Support> + use<'a> {
        let node = self.node;
        let target = ProbeTarget::of(node, self.client, &self.profile);
        let is_tool = self.is_tool();
        let reads_field_expiry = self.profile.field_expiry() != FieldExpirySupport::Unknown;
        let is_presumed = (reads_field_expiry && command.docs.group == "hash")
            || ((reads_field_expiry || self.profile.is_valkey()) && command.name == "waitaof")
            || (self.profile.is_redis_8() && is_in_redis_8(command));
        async move {
            if is_tool {
                return Support::Present;
            }
            match Box::pin(knows_command(node, target, command)).await {
                Some(true) => Support::Present,
                Some(false) => Support::Absent,
                None if is_presumed => Support::Present,
                None => Support::Unknown,
            }
        }
    }

    pub(super) fn explain_unloadable_library(&self) -> Option<String> {
        self.node.store().scripting().explain_unloadable(self.profile.is_valkey())
    }

    /// Asks the replica for a database. One that gives no answer is taken to have the usual number.
    pub(super) async fn explain_missing_database(&mut self, number: u64) -> Result<Option<String>, LinkError> {
        if self.watch.as_ref().is_none_or(|watch| number <= watch.settled_database) || self.is_tool() {
            return Ok(None);
        }
        let target = ProbeTarget::of(self.node, self.client, &self.profile);
        let settled = match self.wait(Box::pin(has_database(self.node, target, number))).await? {
            Some(true) => number,
            Some(false) => return Ok(Some(format!("this replica lacks database {number}"))),
            None if number <= USUAL_LAST_DATABASE => USUAL_LAST_DATABASE,
            None => {
                return Ok(Some(format!(
                    "this replica's port does not tell the primary whether it has database {number} (the primary logs in \
                     there with its masterauth)"
                )));
            }
        };
        if let Some(watch) = &mut self.watch {
            watch.settled_database = settled;
        }
        Ok(None)
    }

    /// Fails if the replica may drop a write among these next bytes of the stream.
    pub(super) async fn check_applicable(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        let Some(watch) = &mut self.watch else { return Ok(()) };
        let needs = watch.new_needs(bytes, &self.node.configuration().renames)?;
        if self.lacks_plugins() {
            return Err(self.demand_full_sync("a plug-in is loaded, whose writes it would drop".to_owned()));
        }
        if needs.has_library
            && let Some(why) = self.explain_unloadable_library()
        {
            return Err(self.demand_full_sync(why));
        }
        if let Some(why) = self.explain_missing_database(needs.highest_database).await? {
            return Err(self.demand_full_sync(format!("{why}, so it would drop or misplace a write")));
        }
        for command in needs.commands {
            if let Err(why) = self.wait(self.support_of(command)).await?.require(command) {
                return Err(self.demand_full_sync(format!("{why}, so it would drop a write")));
            }
        }
        Ok(())
    }

    /// A replica without the search module loads a snapshot and skips its indexes. It may follow, as for a move, but does not count.
    pub(super) async fn check_indexes(&mut self) -> Result<(), LinkError> {
        if !self.profile.is_foreign_server() {
            return Ok(());
        }
        let store = self.node.store();
        let has_indexes = !store.indexes().index_set().catalog.is_empty();
        let command = named("ft.create");
        let lack = if has_indexes { self.wait(self.support_of(command)).await?.require(command).err() } else { None };
        let was_known = store.replication().peers().replicas.get(&self.client.id).is_some_and(|it| it.lacks_indexes);
        self.tell(ReplicaNews::LacksIndexes(lack.is_some()));
        if let Some(why) = lack.filter(|_| !was_known) {
            tracing::warn!(
                "There are search indexes, and {why}. It does not count for WAIT, min-replicas-to-write or FAILOVER"
            );
        }
        Ok(())
    }

    /// Whether this replica's last link has ended before something that it lacks.
    pub(super) fn needs_full_sync(&self) -> bool {
        let peers = self.node.store().replication().peers();
        peers.replicas.get(&self.client.id).is_some_and(|replica| replica.needs_full_sync)
    }

    pub(super) fn demand_full_sync(&self, why: String) -> LinkError {
        self.tell(ReplicaNews::NeedsFullSync(true));
        LinkError::Refused(why)
    }
}
