//! `simurgh cluster recover`: looks at all nodes that run, shows a plan and what may be lost, and carries it out.
//!
//! Each step looks again and does only what is still needed, so a second run goes on where one was interrupted.
//!
//! | file | subject |
//! | --- | --- |
//! | `participants` | the nodes that answer, and what each has |
//! | `plan` | what is wrong, in words |
//! | `strays` | moves keys to the owners of their slots |

mod participants;
mod plan;
mod strays;

use super::chart::Chart;
use super::figures::{counted, ranges_text};
use super::survey::Survey;
use crate::group::access::GroupAccess;
use crate::together::together;
use anyhow::{Context as _, Result, bail};
use participants::{FoundNode, Participants};
use plan::RecoveryPlan;
use simurgh_kernel::time;
use simurgh_protocol::SlotSet;
use simurgh_protocol::config::HostPort;
use std::io::Write;
use std::time::Duration;

/// Without a majority, CLUSTER MEET may have no reply until later. The nodes hear each other by then.
const MEETING_PATIENCE: Duration = Duration::from_secs(2);
/// A group that can elect a primary by itself does so within this time, and then gives up nothing.
const ELECTION_PATIENCE: Duration = Duration::from_secs(3);

/// Returns false if it has only shown a plan.
pub async fn recover(
    access: &GroupAccess,
    addresses: Vec<HostPort>,
    accepts_loss: bool,
    out: &mut dyn Write,
) -> Result<bool> {
    let participants = Participants::take(access, addresses).await?;
    participants.write(out)?;
    let plan = RecoveryPlan::of(&participants, participants.chart(access).await.ok().as_ref());
    let steps = plan.steps();
    if steps.is_empty() {
        writeln!(out, "\nAll slots are served, and each key is at its owner. There is nothing to recover.")?;
        return Ok(true);
    }
    writeln!(out, "\nThe plan:")?;
    (1..).zip(&steps).try_for_each(|(number, step): (usize, _)| writeln!(out, "{number}. {step}"))?;
    if !accepts_loss {
        writeln!(
            out,
            "\nNothing was changed. Start every node that can still start. Then add --accept-loss to go on."
        )?;
        return Ok(false);
    }
    writeln!(out)?;
    let recovery = Recovery { access, participants: &participants };
    let done = async {
        recovery.regain_majority(&plan).await?;
        recovery.elect(&plan, out).await?;
        recovery.cover_slots(&plan, out).await?;
        strays::move_all(access, &participants, out).await?;
        Survey::take_when_settled(&access.at(&participants.newest().address)).await
    };
    let survey = done.await.context("the recovery has stopped. Run the command again to go on")?;
    let keys: u64 = survey.owners().filter_map(|group| Some(group.serving_info().ok()?.keys())).sum();
    writeln!(
        out,
        "The cluster serves all slots, with {}. `simurgh cluster status` shows what is left to do.",
        counted(keys, "key")
    )?;
    Ok(true)
}

struct Recovery<'a> {
    access: &'a GroupAccess,
    participants: &'a Participants,
}

impl Recovery<'_> {
    async fn regain_majority(&self, plan: &RecoveryPlan<'_>) -> Result<()> {
        if plan.outsiders.is_empty() {
            return Ok(());
        }
        let newest = self.participants.newest();
        let meet = async |other: &FoundNode| {
            let FoundNode { address: HostPort { host, port }, inventory } = other;
            let words = ["CLUSTER", "MEET", host, &port.to_string(), &inventory.bus_port.to_string()];
            let mut server = self.access.connect(&newest.address).await?;
            let _ = time::timeout(MEETING_PATIENCE, server.exchange(&words)).await;
            Ok(())
        };
        let are_all_in = async || -> Result<()> {
            let now = self.participants.take_again(self.access).await?;
            let others = now.nodes.iter().filter(|node| node.address != newest.address);
            together(others.filter(|node| !node.inventory.hears_majority()).map(meet)).await?;
            if !now.nodes.iter().any(|node| node.inventory.hears_majority()) {
                self.access.connect(&now.newest().address).await?.ask(&["CLUSTER", "RECOVER"]).await?;
            }
            match now.nodes.iter().find(|node| !node.inventory.hears_majority()) {
                Some(node) => bail!("{} has the state {}. See GROUP STATUS there", node.address, node.inventory.state),
                None => Ok(()),
            }
        };
        self.access.wait_for("the nodes have not formed a cluster", are_all_in).await
    }

    async fn elect(&self, plan: &RecoveryPlan<'_>, out: &mut dyn Write) -> Result<()> {
        let deadline_ns = time::monotonic_ns() + ELECTION_PATIENCE.as_nanos() as u64;
        let mut chosen = Vec::new();
        let all_serve = async || -> Result<()> {
            let now = self.participants.take_again(self.access).await?;
            let unserved = RecoveryPlan::of(&now, None).unserved;
            let Some(first) = unserved.first() else { return Ok(()) };
            // Only what the operator has seen in the plan is given up.
            let is_planned =
                |node: &FoundNode| plan.unserved.iter().any(|it| it.inventory.group == node.inventory.group);
            for node in unserved.iter().filter(|node| time::monotonic_ns() >= deadline_ns && is_planned(node)) {
                if !chosen.contains(&node.address) {
                    self.access.connect(&node.address).await?.ask(&["CLUSTER", "FAILOVER", "TAKEOVER"]).await?;
                    chosen.push(node.address.clone());
                    writeln!(out, "{} takes over its group.", node.address)?;
                }
            }
            bail!("the group of {} has no primary", first.address)
        };
        self.access.wait_for("not all groups serve", all_serve).await
    }

    /// Gives the slots that no running node has to groups that serve. A group with keys in such slots gets those.
    async fn cover_slots(&self, plan: &RecoveryPlan<'_>, out: &mut dyn Write) -> Result<()> {
        if plan.orphaned.is_empty() {
            return Ok(());
        }
        let (now, chart) =
            (self.participants.take_again(self.access).await?, self.participants.chart(self.access).await?);
        let mut orphaned = plan.orphaned.intersection(&RecoveryPlan::of(&now, Some(&chart)).orphaned);
        let mut primaries: Vec<&FoundNode> = now.nodes.iter().filter(|node| node.inventory.takes_writes).collect();
        // A group that has stray keys and no slots has most likely owned all slots around them.
        primaries.sort_by_key(|node| {
            (node.inventory.stray_slots.intersection(&orphaned).is_empty(), node.inventory.slots.len())
        });
        let heir = *primaries.first().context("no group serves, so none can take slots")?;
        for node in &primaries {
            self.access.connect(&node.address).await?.exchange(&["CLUSTER", "MIGRATION", "CANCEL", "ALL"]).await?;
        }
        for node in primaries.iter().rev() {
            let slots = if node.address == heir.address {
                orphaned.clone()
            } else {
                node.inventory.stray_slots.intersection(&orphaned)
            };
            if !slots.is_empty() {
                self.give(&slots, node, &chart).await?;
                writeln!(out, "{} gets the slots {}.", node.address, ranges_text(&slots))?;
                orphaned = orphaned.without(&slots);
            }
        }
        Ok(())
    }

    async fn give(&self, slots: &SlotSet, node: &FoundNode, chart: &Chart) -> Result<()> {
        let owned = slots.without(&chart.unowned());
        let mut server = self.access.connect(&node.address).await?;
        for (command, slots) in
            [("DELSLOTSRANGE", &owned), ("ADDSLOTSRANGE", slots)].into_iter().filter(|it| !it.1.is_empty())
        {
            let bounds = slots.ranges().flat_map(|(first, last)| [first.to_string(), last.to_string()]);
            server
                .ask(&["CLUSTER".to_owned(), command.to_owned()].into_iter().chain(bounds).collect::<Vec<_>>())
                .await?;
        }
        Ok(())
    }
}
