//! Measures the slots of a cluster: their keys, their memory, or the processor time of their commands.

use super::figures::size_text;
use super::plan::SlotWeights;
use super::replies::{number_of, slot_of};
use super::survey::{Survey, SurveyedGroup};
use crate::group::access::GroupAccess;
use crate::pipeline::Pipeline;
use crate::remote::RemoteServer;
use crate::reply_fields::{field, items_of};
use crate::together::together;
use anyhow::{Context as _, Result};
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// The slots that have keys share this many samples. Where hash tags fill only a few slots, a few samples would decide the sum.
const KEYS_SAMPLED: usize = 4096;
const KEYS_PER_SLOT_MIN: usize = 5;
/// The slots that are sampled in one round trip. It is small, because the primary has clients to serve.
const SLOTS_AT_ONCE: usize = 64;
/// A server without keys may report this much for its data, so a smaller excess over the samples means nothing.
const NOISE_BYTES: f64 = (8 << 20) as f64;

type SlotNumbers = BTreeMap<HashSlot, u64>;

/// What the groups should share evenly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    Slots,
    /// In bytes.
    Memory,
    /// In microseconds of commands, during this time.
    Load(Duration),
}

impl Measure {
    pub fn name(self) -> &'static str {
        match self {
            Self::Slots => "slots",
            Self::Memory => "memory",
            Self::Load(_) => "load",
        }
    }

    pub fn text(self, weight: u64) -> String {
        match self {
            Self::Slots => weight.to_string(),
            Self::Memory => size_text(weight),
            Self::Load(time) => format!("{:.1} ms/s", weight as f64 / 1000.0 / time.as_secs_f64()),
        }
    }

    pub async fn weigh(self, survey: &Survey, access: &GroupAccess) -> Result<SlotWeights> {
        match self {
            Self::Slots => Ok(SlotWeights::all(1)),
            Self::Memory => gather(survey, access, async |server, group| memory(server, group).await).await,
            Self::Load(time) => gather(survey, access, async |mut server, _| load(&mut server, time).await).await,
        }
    }
}

pub async fn key_counts(survey: &Survey, access: &GroupAccess) -> Result<SlotWeights> {
    gather(survey, access, async |mut server, _| statistic(&mut server, "key-count").await).await
}

/// Asks all primaries at once. Each counts only for its own slots.
async fn gather(
    survey: &Survey,
    access: &GroupAccess,
    ask: impl AsyncFn(RemoteServer, &SurveyedGroup) -> Result<SlotNumbers>,
) -> Result<SlotWeights> {
    let asked = survey.owners().map(async |group| ask(group.charted.primary.connect(access).await?, group).await);
    let mut weights = SlotWeights::all(0);
    for (group, numbers) in survey.owners().zip(together(asked).await?) {
        let own = numbers.into_iter().filter(|(slot, _)| group.charted.slots.contains(*slot));
        own.for_each(|(slot, number)| weights.add(slot, number));
    }
    Ok(weights)
}

async fn statistic(server: &mut RemoteServer, name: &str) -> Result<SlotNumbers> {
    let reply = server.ask(&["CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", "16383"]).await?;
    let entry = |entry: &Value| {
        let [slot, numbers] = items_of(entry) else { return None };
        Some((slot_of(slot)?, number_of(field(numbers, name))?))
    };
    let numbers: Option<_> = items_of(&reply).iter().map(entry).collect();
    let address = &server.url.address;
    numbers
        .with_context(|| format!("{address} does not count {name}. Set cluster-slot-stats-enabled yes on every node"))
}

/// The counters run since the start, so only their growth tells the present load.
async fn load(server: &mut RemoteServer, time: Duration) -> Result<SlotNumbers> {
    let before = statistic(server, "cpu-usec").await?;
    time::sleep(time).await;
    let mut numbers = statistic(server, "cpu-usec").await?;
    numbers.iter_mut().for_each(|(slot, used)| *used = used.saturating_sub(*before.get(slot).unwrap_or(&0)));
    Ok(numbers)
}

/// Samples tell how the memory is spread over the slots. INFO tells its sum, with the large keys that samples miss.
async fn memory(mut server: RemoteServer, group: &SurveyedGroup) -> Result<SlotNumbers> {
    let info = group.serving_info()?;
    let counts = statistic(&mut server, "key-count").await?;
    let slots: Vec<HashSlot> = counts.into_iter().filter(|&(_, keys)| keys > 0).map(|(slot, _)| slot).collect();
    let keys_per_slot = (KEYS_SAMPLED / slots.len().max(1)).max(KEYS_PER_SLOT_MIN);
    let mut sizes = SlotNumbers::new();
    let mut pipeline = Pipeline::new(server);
    for (database, _) in info.databases() {
        pipeline.server.ask(&["SELECT", database]).await?;
        for slots in slots.chunks(SLOTS_AT_ONCE) {
            let sampled = sample(&mut pipeline, slots, keys_per_slot)
                .await
                .with_context(|| format!("cannot sample the keys of {}", group.charted.primary.address))?;
            for (slot, bytes) in slots.iter().zip(sampled) {
                let size = sizes.entry(*slot).or_default();
                *size = size.saturating_add(bytes);
            }
        }
    }
    let sampled: f64 = sizes.values().map(|&size| size as f64).sum();
    // With a storage engine, memory holds only a part of the data.
    let used = info.number("used_memory_dataset").max(info.number("engine_data_bytes")) as f64;
    if sampled > 0.0 && used > 0.0 {
        let total = sampled.clamp(used - NOISE_BYTES, used);
        sizes.values_mut().for_each(|size| *size = (*size as f64 * total / sampled) as u64);
    }
    Ok(sizes)
}

/// For each slot, its number of keys times the mean size of up to `keys_per_slot` of them.
async fn sample(pipeline: &mut Pipeline, slots: &[HashSlot], keys_per_slot: usize) -> Result<Vec<u64>> {
    let count = keys_per_slot.to_string();
    for slot in slots.iter().map(ToString::to_string) {
        pipeline.push(&[b"CLUSTER", b"COUNTKEYSINSLOT", slot.as_bytes()]);
        pipeline.push(&[b"CLUSTER", b"GETKEYSINSLOT", slot.as_bytes(), count.as_bytes()]);
    }
    let listed = pipeline.exchange().await?;
    let listed = listed.as_chunks().0;
    for key in listed.iter().flat_map(|[_, keys]| items_of(keys)) {
        let key = if let Value::Bulk(key) = key { key.as_slice() } else { &[] };
        pipeline.push(&[b"MEMORY", b"USAGE", key]);
    }
    let mut usages = pipeline.exchange().await?.into_iter();
    let estimate = |[count, keys]: &[Value; 2]| {
        // A key that has gone meanwhile has no size.
        let sizes: Vec<u64> =
            usages.by_ref().take(items_of(keys).len()).filter_map(|usage| number_of(&usage)).collect();
        let mean = sizes.iter().copied().fold(0, u64::saturating_add).checked_div(sizes.len() as u64).unwrap_or(0);
        mean.saturating_mul(number_of(count).unwrap_or(0))
    };
    Ok(listed.iter().map(estimate).collect())
}
