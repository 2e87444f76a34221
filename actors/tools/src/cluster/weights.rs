//! Measures the slots of a cluster: their keys, their memory, or the processor time of their commands.

use super::figures::size_text;
use super::plan::SlotWeights;
use super::replies::{number_of, slot_of};
use super::survey::{Survey, SurveyedGroup};
use crate::group::access::GroupAccess;
use crate::remote::RemoteServer;
use crate::reply_fields::{field, items_of};
use crate::together::together;
use anyhow::{Context as _, Result, bail};
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;
use std::collections::BTreeMap;
use std::time::Duration;

const KEYS_SAMPLED: &str = "5";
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
            Self::Load(time) => gather(survey, access, async |server, _| load(server, time).await).await,
        }
    }
}

pub async fn key_counts(survey: &Survey, access: &GroupAccess) -> Result<SlotWeights> {
    gather(survey, access, async |server, _| statistic(server, "key-count").await).await
}

/// Asks all primaries at once. Each counts only for its own slots.
async fn gather(
    survey: &Survey,
    access: &GroupAccess,
    ask: impl AsyncFn(&mut RemoteServer, &SurveyedGroup) -> Result<SlotNumbers>,
) -> Result<SlotWeights> {
    let asked = survey.owners().map(async |group| ask(&mut group.charted.primary.connect(access).await?, group).await);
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
async fn memory(server: &mut RemoteServer, group: &SurveyedGroup) -> Result<SlotNumbers> {
    let (info, counts) = (group.serving_info()?, statistic(server, "key-count").await?);
    let slots: Vec<HashSlot> = counts.into_iter().filter(|&(_, keys)| keys > 0).map(|(slot, _)| slot).collect();
    let mut sizes = SlotNumbers::new();
    for (database, _) in info.databases() {
        server.ask(&["SELECT", database]).await?;
        for slots in slots.chunks(SLOTS_AT_ONCE) {
            for (slot, bytes) in slots.iter().zip(sample(server, slots).await?) {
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

/// For each slot, its number of keys times the mean size of a few.
async fn sample(server: &mut RemoteServer, slots: &[HashSlot]) -> Result<Vec<u64>> {
    let mut requests = Vec::new();
    for slot in slots.iter().map(ToString::to_string) {
        encode_command(&mut requests, ["CLUSTER", "COUNTKEYSINSLOT", &slot].into_iter().map(str::as_bytes));
        encode_command(&mut requests, ["CLUSTER", "GETKEYSINSLOT", &slot, KEYS_SAMPLED].into_iter().map(str::as_bytes));
    }
    let listed = ask_all(server, &requests, 2 * slots.len()).await?;
    let listed = listed.as_chunks().0;
    let keys: Vec<&Value> = listed.iter().flat_map(|[_, keys]| items_of(keys)).collect();
    requests.clear();
    for key in &keys {
        let key = if let Value::Bulk(key) = key { key.as_slice() } else { &[] };
        encode_command(&mut requests, [&b"MEMORY"[..], b"USAGE", key].into_iter());
    }
    let mut usages = ask_all(server, &requests, keys.len()).await?.into_iter();
    let estimate = |[count, keys]: &[Value; 2]| {
        // A key that has gone meanwhile has no size.
        let sizes: Vec<u64> =
            usages.by_ref().take(items_of(keys).len()).filter_map(|usage| number_of(&usage)).collect();
        let mean = sizes.iter().map(|size| size / sizes.len() as u64).sum::<u64>();
        mean.saturating_mul(number_of(count).unwrap_or(0))
    };
    Ok(listed.iter().map(estimate).collect())
}

async fn ask_all(server: &mut RemoteServer, requests: &[u8], count: usize) -> Result<Vec<Value>> {
    server.send(requests).await?;
    let mut replies = Vec::with_capacity(count);
    for _ in 0..count {
        let reply = server.reply().await?;
        if let Value::Error(text) = &reply {
            bail!("cannot sample the keys of {}: {}", server.url.address, String::from_utf8_lossy(text));
        }
        replies.push(reply);
    }
    Ok(replies)
}
