//! The target's side of a migration. Under `Rules::IMPORT` the source may write the arriving slots, and nothing else.

use crate::client::incoming::Prepared;
use crate::client::session::{ImportSession, Session};
use crate::client::state::MemoryHeadroom;
use crate::execution::admit::Admission;
use crate::execution::admit::residence::Residence;
use crate::execution::admit::role_rules::check_role;
use crate::execution::admit::routing::add_keys;
use simurgh_cluster::HashSlot;
use simurgh_protocol::command::{Command, OtherDatabases, Senders};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, ShardSet};
use simurgh_storage::cluster_slot_at;
use simurgh_store::shard::placement::Placement;

impl ImportSession {
    /// The migration of a connection that runs under `Rules::IMPORT`.
    pub(super) fn of(session: &Session) -> &Self {
        session.import.as_ref().expect("the rules of an import come with its session")
    }

    /// Whether this node still takes the migration's commands. The caller holds a shard, so the answer lasts.
    pub(crate) fn check_running(&self, admission: &Admission<'_>) -> Result<(), CommandError> {
        let routes = admission.session.node.slots.routes().filter(|routes| routes.assignment.map.id == self.cluster);
        if routes.is_none_or(|routes| routes.running(self.number).is_none()) {
            return Err(CommandError::Text("ERR the migration has ended"));
        }
        if admission.room == MemoryHeadroom::None {
            return Err(CommandError::Text("OOM the slots do not fit into maxmemory"));
        }
        Residence(admission.session).check_write(true)?;
        admission.check_disk().and(check_role(admission.session))
    }

    /// The first of these requests, as far as each changes one key of the arriving slots.
    #[inline(never)]
    pub(super) fn plainly_covered<'r>(
        &self,
        admission: &Admission<'_>,
        requests: &'r [Prepared],
        held: ShardSet,
    ) -> &'r [Prepared] {
        let is_covered = |next: &&Prepared| {
            let (Some(command), Placement::Key(key)) = (next.plain, &next.placement) else { return false };
            held.has(key.shard())
                && self.slots.contains(cluster_slot_at(key.slot.into()))
                && Command::Data(command).may_come_from(Senders::IMPORT)
        };
        let count = requests.iter().take_while(is_covered).count();
        if count > 0 && self.check_running(admission).is_ok() { &requests[..count] } else { &[] }
    }

    /// Takes the place of all other rules. The source has applied them, and CLUSTER SYNCSLOTS has needed a permission.
    #[cold]
    pub(super) fn admit(
        &self,
        admission: &Admission<'_>,
        command: Command,
        args: &Args<'_>,
    ) -> Result<(), CommandError> {
        self.check_running(admission)?;
        if command.spec().other_databases == OtherDatabases::Selects {
            let databases =
                admission.session.live.config.cluster.as_ref().map_or(0, |cluster| i64::from(cluster.databases));
            let is_there = parse_i64(args.at(1)).is_some_and(|number| number < databases);
            return if is_there {
                Ok(())
            } else {
                Err(CommandError::Owned(format!(
                    "ERR the slots have keys in database {}, and the target has cluster-databases {databases}",
                    args.at(1).escape_ascii()
                )))
            };
        }
        let mut keys = Vec::new();
        add_keys(command, args, &mut keys);
        let is_arriving = !keys.is_empty() && keys.iter().all(|key| self.slots.contains(HashSlot::of_key(key)));
        if command.may_come_from(Senders::IMPORT) && (is_arriving || !command.spec().has_keys()) {
            return Ok(());
        }
        Err(CommandError::Owned(format!("ERR '{}' is no change of the arriving slots", command.spec().name)))
    }
}
