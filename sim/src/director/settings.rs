//! The directives that the added features give to a node at each start.

use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues};

use crate::features::Feature;
use crate::random::SeededRandom;
use crate::settings::set;
use crate::swarm::directives;
use crate::world::SimWorld;

/// `maxmemory`. The keys of the workloads fit, and those of a visitor do not.
pub(super) const MEMORY_BYTES: usize = 200_000;

/// Adds to the settings of the course, and overrides none of them.
pub fn add(world: &SimWorld, node: usize, values: &mut ConfigValues) {
    let options = &world.options;
    for key in options.added_directives() {
        if *values.origin(key) != ConfigSource::CommandLine {
            let mut random = SeededRandom::of(options.seed, &format!("{} of {node}", key.row().name));
            set(values, key, &directives::value(key, &mut random));
            Feature::Directives.note();
        }
    }
    if options.adds(Feature::MemoryLimit) && !world.are_steps_over() {
        // Judged keys have no expiry. But at a slot's change of owner all its keys are compared, so a cluster evicts none.
        let policies = ["noeviction", "volatile-lru", "volatile-ttl", "volatile-random"];
        let policy = *SeededRandom::of(options.seed, "policy").pick(&policies);
        set(values, ConfigKey::MaxMemory, &MEMORY_BYTES.to_string());
        set(values, ConfigKey::MaxMemoryPolicy, if options.groups > 1 { "noeviction" } else { policy });
    }
    let mode = String::from_utf8_lossy(&values.text(ConfigKey::AppendFsync)).parse::<Feature>();
    mode.expect("each mode is a feature").note_if(values.on(ConfigKey::AppendOnly));
}
