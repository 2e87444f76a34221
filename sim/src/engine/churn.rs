//! Makes checkpoints and drops keys at random moments, so that commands meet keys in every state. It judges what only a node with
//! an engine can get wrong:
//!
//! * E4, E8: dropping the clean entries changes no data and no encoding.
//! * E6: the counts of each database equal a walk over its keys.
//! * E7, E9: each head has its due record and its parts, and no record is left over.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use simurgh_kernel::{core, time};
use simurgh_storage::Shard;
use simurgh_storage::cold::audit_space;
use simurgh_store::persistence::old_data::OldData;
use simurgh_system::Node;

use super::disk::{SharedFaults, without_faults};
use crate::audit::{Contents, Way};
use crate::features::Feature;
use crate::options::Course;
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// A new replica answers nothing until its first sync, which may never end while its engine fails every fifth batch.
const FIRST_SYNC_PATIENCE_NS: u64 = 20_000_000_000;

/// Runs for as long as the node does.
pub async fn run(world: SimWorld, node: Arc<Node>, faults: SharedFaults) {
    let mut random = SeededRandom::of(world.options.seed, "churn");
    let is_swarm = world.options.course == Course::Swarm;
    // A replica stops at a failed read, and exact workloads take no error for an answer.
    let reads_one_in = if is_swarm && world.nodes.len() == 1 { *random.pick(&[0, 0, 3, 10, 100]) } else { 0 };
    let added_one_in = if world.options.adds(Feature::FailingEngine) { 5 } else { 0 };
    let batches_one_in = if is_swarm { *random.pick(&[0, 0, 3, 10]) } else { added_one_in };
    let pause_ms_max = *random.pick(if is_swarm { &[4, 20, 100] } else { &[50, 200, 1000] });
    if reads_one_in > 0 && world.options.adds(Feature::FailingEngine) {
        core::spawn(super::transaction::judge(world.clone()));
    }
    let patience_end_ns = time::monotonic_ns() + FIRST_SYNC_PATIENCE_NS;
    let mut has_served = false;
    while !node.store().shutdown().is_asked() && world.findings().is_empty() {
        {
            let is_calm =
                if is_swarm { world.is_healed() } else { world.are_steps_over() || world.are_engines_spared() };
            has_served |= node.store().old_data().get() == OldData::Served;
            let is_calm = is_calm || (!has_served && time::monotonic_ns() > patience_end_ns);
            Feature::FailingEngine.note_if(!is_calm && batches_one_in > 0);
            let mut faults = faults.lock().unwrap_or_else(PoisonError::into_inner);
            (faults.reads_one_in, faults.batches_one_in) =
                if is_calm { (0, 0) } else { (reads_one_in, batches_one_in) };
        }
        let pause_ms_max = if world.is_healed() { 1000 } else { pause_ms_max };
        time::sleep(Duration::from_millis(random.between(1, pause_ms_max))).await;
        // A round reads all data, and little of it changes while a group's workloads rest.
        if world.options.has_groups() && world.is_resting() && !random.chance(1000 / pause_ms_max) {
            continue;
        }
        // A checkpoint begins a new increment. A write may wait for those syncs, which `group::cost` would count as its own.
        let are_syncs_counted = world.nodes.iter().any(|node| node.platter.has_sync_time());
        if random.chance(2) && !are_syncs_counted {
            node.store().want_checkpoint();
        }
        // The reference judges the data of stories.
        if let Err(what) = drop_and_judge(&node, random.chance(if world.options.scene.is_some() { 16 } else { 2 })) {
            world.find(Finding::Broken, what);
        }
    }
}

/// Drops the unchanged keys from memory, unless a shard is busy.
pub fn drop_and_judge(node: &Node, judges: bool) -> Result<(), String> {
    let all = node.store().shards().all();
    // The hold outlives the judge, because its end runs the requests that wait for it.
    let Some(mut held) = crate::busy::try_hold(node, all) else { return Ok(()) };
    without_faults(|| {
        for index in all.iter() {
            let shard = held.get(index);
            let before = judges.then(|| read(shard)).transpose()?;
            if shard.resident_keys() > 0 {
                shard.drop_all(&mut Vec::new());
                tally::reach("keys were dropped from memory");
            }
            let Some((contents, encodings)) = before else { continue };
            let after = read(shard)?;
            if let Some(difference) = contents.difference_from_copy(&after.0, Way::Engine, None) {
                return Err(format!("E4: dropping keys has changed the data: {difference}"));
            }
            if let Some((before, after)) = encodings.iter().zip(&after.1).find(|(before, after)| before != after) {
                return Err(format!("E8: dropping keys has changed {before:?} to {after:?}"));
            }
        }
        if let Some(tier) = node.store().tier().filter(|_| judges) {
            // A space that is being loaded has the pages of a large value before its head.
            let mut is_served = |id: &u64| all.iter().any(|index| held.get(index).database_with(*id).is_some());
            for id in tier.used_space_ids().iter().filter(|id| is_served(id)) {
                audit_space(&*tier.view(), *id).map_err(|error| format!("E9: {error}"))?;
            }
        }
        Ok(())
    })
}

/// The encoding of each key, by its database and its name.
type Encodings = BTreeMap<(usize, String), &'static str>;

/// Reads a shard's data, and judges its counts.
fn read(shard: &Shard) -> Result<(Contents, Encodings), String> {
    let (mut contents, mut encodings) = (Contents::default(), Encodings::new());
    for (number, database) in shard.used_databases() {
        let (mut keys, mut expiring) = (0, 0);
        let walked = database.for_each_value(|entry| {
            (keys, expiring) = (keys + 1, expiring + usize::from(entry.expires_at().is_some()));
            encodings.insert((number, entry.key().escape_ascii().to_string()), entry.encoding_name());
            contents.add(number, entry);
        });
        walked.map_err(|error| format!("E4: {error}"))?;
        let counted = (database.len(), database.expiring());
        if counted != (keys, expiring) {
            return Err(format!(
                "E6: database {number} counts {counted:?} keys, and a walk finds {:?}",
                (keys, expiring)
            ));
        }
    }
    Ok((contents, encodings))
}
