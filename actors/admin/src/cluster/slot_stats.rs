//! CLUSTER SLOT-STATS: the keys and the load of each slot that this node's group owns.

use super::{parse_slot, view};
use crate::wrong_subcommand;
use simurgh_node::client::Client;
use simurgh_node::replies::number_field;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, HashSlot, SlotSet};
use simurgh_storage::{Shards, slot_for};

/// In the order of the reply. All but the first need `cluster-slot-stats-enabled`.
const METRICS: [&str; 4] = ["key-count", "cpu-usec", "network-bytes-in", "network-bytes-out"];

const LIMIT_DEFAULT: usize = 16;

/// ORDERBY metric \[LIMIT limit\] \[ASC | DESC\].
#[derive(Clone, Copy, Debug)]
struct Ranking {
    /// An index into [`METRICS`].
    metric: usize,
    limit: usize,
    is_ascending: bool,
}

impl Ranking {
    fn parse(args: &Args<'_>, metrics: &[&str]) -> Result<Self, CommandError> {
        let metric = metrics.iter().position(|name| args.is(3, name));
        let metric = metric.ok_or(CommandError::Text("ERR Unrecognized sort metric for ORDERBY."))?;
        let (mut limit, mut is_ascending, mut index) = (None, None, 4);
        while index < args.len() {
            let is_repeated = if let Some(word) = args.get(index + 1).filter(|_| args.is(index, "LIMIT")) {
                index += 1;
                limit.replace(parse_limit(word)?).is_some()
            } else if args.is(index, "ASC") || args.is(index, "DESC") {
                is_ascending.replace(args.is(index, "ASC")).is_some()
            } else {
                return Err(CommandError::Syntax);
            };
            if is_repeated {
                return Err(CommandError::Text("ERR Multiple filters of the same type are disallowed."));
            }
            index += 1;
        }
        Ok(Self { metric, limit: limit.unwrap_or(LIMIT_DEFAULT), is_ascending: is_ascending.unwrap_or(false) })
    }

    /// Slots with equal figures stay in their order.
    fn apply(self, rows: &mut Vec<(HashSlot, [u64; 4])>) {
        rows.sort_by_key(|(_, figures)| if self.is_ascending { figures[self.metric] } else { !figures[self.metric] });
        rows.truncate(self.limit);
    }
}

fn parse_limit(word: &[u8]) -> Result<usize, CommandError> {
    let limit = parse_i64(word).and_then(|limit| usize::try_from(limit).ok());
    limit
        .filter(|limit| (1..=usize::from(HashSlot::COUNT)).contains(limit))
        .ok_or(CommandError::Text("ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."))
}

fn parse_range(args: &Args<'_>) -> Result<SlotSet, CommandError> {
    let (first, last) = (parse_slot(args.at(3))?, parse_slot(args.at(4))?);
    if first > last {
        return Err(CommandError::Owned(format!(
            "ERR Start slot number {first} is greater than end slot number {last}"
        )));
    }
    Ok(SlotSet::range(first, last))
}

/// CLUSTER SLOT-STATS SLOTSRANGE first last, or CLUSTER SLOT-STATS ORDERBY metric \[LIMIT limit\] \[ASC | DESC\].
pub fn slot_stats(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let owned = client.node.slots().routes().and_then(|routes| Some(routes.group()?.slots.clone())).unwrap_or_default();
    let metrics = if client.live().settings.on(ConfigKey::ClusterSlotStatsEnabled) { &METRICS } else { &METRICS[..1] };
    let (slots, ranking) = if args.is(2, "SLOTSRANGE") && args.len() == 5 {
        (parse_range(args)?.intersection(&owned), None)
    } else if args.is(2, "ORDERBY") {
        (owned, Some(Ranking::parse(args, metrics)?))
    } else {
        return Err(wrong_subcommand(args, "CLUSTER"));
    };
    let row = |slot| {
        let keys = shards.shard(client.node.store().layout().shard_of_slot(slot_for(slot))).keys_in_slot(slot);
        let load = client.node.stats().slot_loads.of(slot);
        (slot, [keys as u64, load.nanos / 1000, load.bytes_in, load.bytes_out])
    };
    let mut rows: Vec<_> = slots.iter().map(row).collect();
    if let Some(ranking) = ranking {
        ranking.apply(&mut rows);
    }
    let reply = &mut client.reply;
    reply.array(rows.len());
    for (slot, figures) in rows {
        reply.array(2);
        reply.count(slot.index());
        reply.map(metrics.len());
        metrics.iter().zip(figures).for_each(|(name, figure)| number_field(reply, name, figure));
    }
    Ok(())
}
