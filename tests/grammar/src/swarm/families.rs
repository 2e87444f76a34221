//! The families of commands from which a seed draws its subset.

use crate::scope::KeyKind::{self, Array, Hash, HyperLogLog, Json, List, Set, SortedSet, Stream, String, VectorSet};
use crate::scope::SketchKind::{Bloom, CountMin, Cuckoo, TDigest, TopK};
use crate::{CommandGenerator, RequestWords};
use Subject::{AnyKey, Kind};

/// The keys that a family works on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    /// Keys of one kind. A seed without such keys lacks the family.
    Kind(KeyKind),
    AnyKey,
}

/// Commands that a seed takes or leaves together.
#[derive(Debug)]
pub(super) struct Family {
    pub subject: Subject,
    pub percent_of_seeds: u64,
    /// How often it is drawn beside the others, for each key that it works on.
    pub share: usize,
    pub make: Rule,
}

type Rule = fn(&mut CommandGenerator) -> RequestWords;

const fn family(subject: Subject, percent_of_seeds: u64, share: usize, make: Rule) -> Family {
    Family { subject, percent_of_seeds, share, make }
}

pub(super) const FAMILIES: &[Family] = &[
    family(AnyKey, 100, 10, CommandGenerator::swarm_filling),
    family(AnyKey, 85, 10, CommandGenerator::swarm_expiry),
    family(AnyKey, 50, 3, |rules| rules.expiry().0),
    family(AnyKey, 70, 6, CommandGenerator::swarm_generic),
    family(AnyKey, 50, 4, CommandGenerator::swarm_moving),
    family(AnyKey, 50, 4, CommandGenerator::swarm_walk),
    family(AnyKey, 35, 3, CommandGenerator::swarm_restore),
    family(AnyKey, 30, 1, CommandGenerator::swarm_flush),
    family(AnyKey, 35, 3, CommandGenerator::swarm_publish),
    family(Kind(String), 85, 24, |rules| rules.string().0),
    family(Kind(String), 50, 12, |rules| rules.bitmap().0),
    family(Kind(String), 50, 10, CommandGenerator::swarm_conditional_string),
    family(Kind(Array), 100, 30, |rules| rules.array().0),
    family(Kind(HyperLogLog), 100, 20, CommandGenerator::swarm_hyperloglog),
    family(Kind(Hash), 100, 24, |rules| rules.hash().0),
    family(Kind(Hash), 70, 10, CommandGenerator::swarm_field_expiry),
    family(Kind(List), 90, 24, |rules| rules.list().0),
    family(Kind(List), 50, 6, CommandGenerator::lmovem),
    family(Kind(List), 70, 10, CommandGenerator::swarm_blocking_list),
    family(Kind(List), 40, 4, CommandGenerator::swarm_sort),
    family(Kind(Set), 100, 24, |rules| rules.set_group().0),
    family(Kind(Set), 50, 3, CommandGenerator::set_810),
    family(Kind(Set), 60, 4, CommandGenerator::swarm_random_pop),
    family(Kind(Set), 30, 3, CommandGenerator::swarm_sort),
    family(Kind(SortedSet), 85, 24, |rules| rules.sorted_set().0),
    family(Kind(SortedSet), 40, 2, CommandGenerator::sorted_set_810),
    family(Kind(SortedSet), 40, 14, |rules| rules.geo().0),
    family(Kind(SortedSet), 70, 8, CommandGenerator::swarm_blocking_sorted_set),
    family(Kind(SortedSet), 30, 3, CommandGenerator::swarm_sort),
    family(Kind(Stream), 100, 24, |rules| rules.stream().0),
    family(Kind(Stream), 80, 12, CommandGenerator::swarm_consumer),
    family(Kind(Stream), 60, 16, |rules| rules.stream_88().0),
    family(Kind(Stream), 40, 2, CommandGenerator::limited_read),
    family(Kind(KeyKind::Sketch(Bloom)), 100, 40, |rules| rules.sketch(Bloom)),
    family(Kind(KeyKind::Sketch(Cuckoo)), 100, 40, |rules| rules.sketch(Cuckoo)),
    family(Kind(KeyKind::Sketch(CountMin)), 100, 40, |rules| rules.sketch(CountMin)),
    family(Kind(KeyKind::Sketch(TopK)), 100, 40, |rules| rules.sketch(TopK)),
    family(Kind(KeyKind::Sketch(TDigest)), 100, 40, |rules| rules.sketch(TDigest)),
    family(Kind(VectorSet), 100, 40, |rules| rules.vector_set().0),
    family(Kind(Json), 100, 40, |rules| rules.json().0),
    family(Kind(KeyKind::Series), 100, 40, |rules| rules.series().0),
    family(Kind(Hash), 80, 50, CommandGenerator::swarm_search),
    family(Kind(Json), 70, 50, CommandGenerator::swarm_search),
    family(Kind(KeyKind::Suggestions), 100, 40, CommandGenerator::swarm_suggestion),
];
