//! TIME: the wall clock, which is frozen during a transaction, and during a script until that counts as busy.

use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_protocol::command::Origin;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// For how long a script's clock is frozen if `busy-reply-threshold` is 0.
const FROZEN_MS_DEFAULT: u64 = 5000;
/// A short script sees one time even under a tiny threshold, as in Redis, which notices a busy script only now and then.
const FROZEN_MS_MIN: u64 = 500;

/// TIME: seconds of Unix time and the microseconds of the second.
pub fn time(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let now_us = if is_frozen(client) { client.batch.now_us } else { time::wall_us() };
    client.reply.array(2);
    client.reply.bulk_integer(now_us.div_euclid(1_000_000));
    client.reply.bulk_integer(now_us.rem_euclid(1_000_000));
    Ok(())
}

/// As in Redis, the clock of a busy script runs, so a script that waits for a time ends. Its keys still do not expire.
fn is_frozen(client: &Client) -> bool {
    let threshold_ms = client.live().config.busy_reply_threshold_ms;
    let frozen_ms = if threshold_ms == 0 { FROZEN_MS_DEFAULT } else { threshold_ms.max(FROZEN_MS_MIN) };
    let is_busy = client.origin() == Origin::Script
        && time::wall_us().abs_diff(client.batch.now_us) / 1000 >= frozen_ms
        && client.node.scripting().running.of(client.shared.id).is_some_and(|it| it.own_ns() / 1_000_000 >= frozen_ms);
    client.session.rules.is_nested && !is_busy
}
