//! Timelines whose nodes have a storage engine. Any course but the operator's runs them, with its own judges.
//!
//! | file | subject |
//! | --- | --- |
//! | `disk` | the model engine on a simulated disk, with its faults |
//! | `churn` | makes checkpoints and drops keys at random moments, and judges both |
//! | `transaction` | judges EXEC while reads fail |

#[cfg(madsim)]
pub mod churn;
pub mod disk;
#[cfg(madsim)]
pub mod transaction;

use simurgh_protocol::config::{ConfigKey, ConfigValues};

use crate::disk::Platter;
use crate::features::Feature;
use crate::options::{Course, TimelineOptions};
use crate::random::SeededRandom;
use crate::settings;

/// Whether this node has an engine. Some have none, so that the judges compare the two kinds.
fn has_engine(options: &TimelineOptions, node: usize) -> bool {
    let is_plain =
        (1..options.nodes).contains(&node) && SeededRandom::of(options.seed, &format!("engine of {node}")).chance(3);
    options.adds(Feature::Engine) && !is_plain
}

/// Gives the node its engine, if it has one. Returns whether it has.
pub fn configure(options: &TimelineOptions, node: usize, platter: &Platter, values: &mut ConfigValues) -> bool {
    let config = values.config();
    // A judge's server may get the snapshot of a node without an engine, beside an old log that an engine would refuse.
    let is_judge_of_snapshot =
        node >= options.nodes && !config.append_only && disk::root_in(platter, &config.names.append_dir_name).is_none();
    if !has_engine(options, node) || is_judge_of_snapshot {
        return false;
    }
    Feature::Engine.note();
    settings::set(values, ConfigKey::StorageEngine, "fjall");
    let mut random = SeededRandom::of(options.seed, "settings of engines");
    // Only the swarm takes a refusal for an answer, and only keys with an expiry may go without a judge missing them.
    if options.course == Course::Swarm && node < options.nodes {
        if !options.swarm.has(ConfigKey::MaxMemoryPolicy) && random.chance(5) {
            settings::set(values, ConfigKey::EngineMaxSize, random.pick::<&str>(&["2kb", "8kb"]));
            settings::set(
                values,
                ConfigKey::MaxMemoryPolicy,
                random.pick::<&str>(&["noeviction", "volatile-lru", "volatile-ttl"]),
            );
        }
        settings::set(values, ConfigKey::EngineDropKeys, settings::yes_or_no(random.chance(12)));
        settings::set(values, ConfigKey::EngineCacheSize, random.pick::<&str>(&["0", "1mb"]));
    }
    true
}
