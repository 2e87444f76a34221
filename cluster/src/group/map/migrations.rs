//! Migrations in the map. One entry begins each, one notes that its target has accepted it, and one ends it: with a change of owner,
//! or without.

use super::{ClusterMap, Refusal};
use crate::group::names::{GroupId, LogEnd, NodeId};
use crate::group::versions::ProtocolVersion;
use simurgh_protocol::SlotSet;

/// How many migrations may run at once.
const RUNNING_MAX: usize = 1024;
/// How many that have ended are remembered.
const ENDED_MAX: usize = 64;

/// Where a migration stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MigrationState {
    /// The source still owns the slots.
    Running,
    /// The target owns them.
    Succeeded,
    /// An operator has ended it.
    Cancelled,
    /// It has ended for this reason.
    Failed(String),
}

/// Slots that move atomically.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// The slots.
    pub slots: SlotSet,
    /// The source.
    pub from: GroupId,
    /// The target.
    pub to: GroupId,
    /// The primaries of both when it began.
    pub primaries: (NodeId, NodeId),
    /// Where it stands.
    pub state: MigrationState,
    /// The target has found these slots empty, so any key that it has in them came from the source. Until then none is sent.
    pub is_accepted: bool,
}

impl ClusterMap {
    /// The migrations that have not ended, with their numbers.
    pub fn running_migrations(&self) -> impl Iterator<Item = (u64, &Migration)> {
        let all = self.migrations.iter().map(|(number, migration)| (*number, migration));
        all.filter(|(_, migration)| migration.state == MigrationState::Running)
    }

    pub(super) fn check_at_rest(&self, slots: &SlotSet) -> Result<(), Refusal> {
        match self.running_migrations().find_map(|(_, migration)| migration.slots.intersection(slots).first()) {
            Some(slot) => Err(format!("Slot {slot} is being migrated")),
            None => Ok(()),
        }
    }

    pub(super) fn begin_migration(
        &mut self,
        version: ProtocolVersion,
        slots: &SlotSet,
        to: GroupId,
    ) -> Result<(), Refusal> {
        let first = slots.first().ok_or("no slot is named")?;
        let from = self.owner_of(first).ok_or_else(|| format!("Slot {first} has no owner"))?;
        let (source, target) = (&self.groups[&from], &self.groups[&to]);
        if !slots.without(&source.slots).is_empty() {
            return Err("The slots of one migration must have one owner".to_owned());
        }
        if from == to {
            return Err("The target already owns these slots".to_owned());
        }
        self.check_at_rest(slots)?;
        if let Some(slot) = self.groups.values().flat_map(|group| group.open.keys()).find(|slot| slots.contains(**slot))
        {
            return Err(format!("Slot {slot} is being moved by CLUSTER SETSLOT"));
        }
        let (Some(sender), Some(receiver)) = (source.current_reign(), target.current_reign()) else {
            return Err("The source or the target is electing its primary. Try again".to_owned());
        };
        if self.running_migrations().count() >= RUNNING_MAX {
            return Err(format!("At most {RUNNING_MAX} migrations can run at once"));
        }
        let (primaries, state) = ((sender.primary, receiver.primary), MigrationState::Running);
        let number = self.migrations.last_key_value().map_or(1, |(last, _)| last + 1);
        // Version 3 has no entry for the acceptance.
        let is_accepted = version < ProtocolVersion::V4;
        self.migrations.insert(number, Migration { slots: slots.clone(), from, to, primaries, state, is_accepted });
        let ended = self.migrations.iter().filter(|(_, migration)| migration.state != MigrationState::Running);
        for old in ended.rev().skip(ENDED_MAX).map(|(number, _)| *number).collect::<Vec<_>>() {
            self.migrations.remove(&old);
        }
        Ok(())
    }

    pub(super) fn accept_migration(&mut self, number: u64) -> Result<(), Refusal> {
        let running = self.migrations.get_mut(&number).filter(|it| it.state == MigrationState::Running);
        running.ok_or("it has ended")?.is_accepted = true;
        Ok(())
    }

    /// Ends a running migration, and returns it.
    fn end_migration(&mut self, number: u64, state: MigrationState) -> Option<Migration> {
        let migration = self.migrations.get_mut(&number).filter(|it| it.state == MigrationState::Running)?;
        migration.state = state;
        Some(migration.clone())
    }

    pub(super) fn finish_migration(&mut self, number: u64, offset: u64) -> Result<(), Refusal> {
        let Migration { slots, from, to, .. } =
            self.end_migration(number, MigrationState::Succeeded).ok_or("it has ended")?;
        let target = self.groups.get_mut(&to).ok_or("the target has gone")?;
        target.arrived = target.arrived.max(LogEnd { epoch: target.epoch(), offset });
        self.hand_over(&slots, Some(from).filter(|from| self.groups.contains_key(from)), to);
        Ok(())
    }

    pub(super) fn cancel_migration(&mut self, number: u64) -> Result<(), Refusal> {
        let cancelled =
            self.end_migration(number, MigrationState::Cancelled).ok_or("The migration has ended already")?;
        self.leave_over(&cancelled);
        Ok(())
    }

    pub(super) fn fail_migration(&mut self, number: u64, reason: &str, is_untouched: bool) {
        if let Some(failed) =
            self.end_migration(number, MigrationState::Failed(reason.to_owned())).filter(|_| !is_untouched)
        {
            self.leave_over(&failed);
        }
    }

    fn leave_over(&mut self, ended: &Migration) {
        if let Some(target) = self.groups.get_mut(&ended.to).filter(|_| ended.is_accepted) {
            target.leftovers = target.leftovers.union(&ended.slots);
        }
    }

    /// A new source has no fence, and a new target may lack keys.
    pub(super) fn fail_migrations_at_election(&mut self, group: GroupId) {
        self.fail_migrations_of(group, "a group has elected a primary meanwhile");
    }

    pub(super) fn fail_migrations_of(&mut self, group: GroupId, reason: &str) {
        let touched =
            self.running_migrations().filter(|(_, migration)| migration.from == group || migration.to == group);
        for number in touched.map(|(number, _)| number).collect::<Vec<_>>() {
            self.fail_migration(number, reason, false);
        }
    }
}
