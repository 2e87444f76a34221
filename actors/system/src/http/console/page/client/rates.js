// Turns two readings of the server's counters into one point of the plots.

import { commandStats, sum, unsyncedBytes } from "./info.js";

/** @typedef {{ info: import("./info.js").Fields, buckets: Map<number, number> }} Reading */
/** @typedef {Record<string, number>} Point NaN marks a figure that is not known. */

/** The console's polling would dominate the plots of a quiet server. */
const POLLING = ["info", "latency|histogram"];

/** Calls of all commands by upper bound in microseconds. @param {Map<string, Map<string, any>>} histograms */
export function mergeHistograms(histograms) {
  const buckets = new Map();
  for (const [command, histogram] of histograms) {
    if (POLLING.includes(command)) continue;
    let below = 0;
    for (const [bound, calls] of histogram.get("histogram_usec")) {
      buckets.set(bound, (buckets.get(bound) ?? 0) + calls - below);
      below = calls;
    }
  }
  return buckets;
}

/** @param {Reading} before @param {Reading} after @param {number} share */
function percentile(before, after, share) {
  const added = [...after.buckets].map(([bound, calls]) => [bound, calls - (before.buckets.get(bound) ?? 0)]);
  let left = share * sum(added, ([, calls]) => calls);
  if (left <= 0 || before.buckets.size === 0) return NaN;
  return added.sort(([a], [b]) => a - b).find(([, calls]) => (left -= calls) <= 0)?.[0] ?? NaN;
}

/** Null if a restart or CONFIG RESETSTAT lies between. @param {Reading} before @param {Reading} after @returns {Point | null} */
export function pointBetween(before, after) {
  const growth = (/** @type {string} */ field) => +after.info[field] - +before.info[field];
  const seconds = growth("server_time_usec") / 1e6;
  if (before.info.run_id !== after.info.run_id || seconds <= 0 || growth("total_commands_processed") < 0) return null;
  const [old, now] = [before, after].map(({ info }) =>
    commandStats(info).filter(({ name }) => !POLLING.includes(name)),
  );
  const [calls, micros] = ["calls", "usec"].map(
    (field) => sum(now, (row) => row[field]) - sum(old, (row) => row[field]),
  );
  if (calls < 0) return null;
  return {
    time: Date.now(),
    commands: calls / seconds,
    errors: growth("total_error_replies") / seconds,
    mean: calls > 0 ? micros / calls : NaN,
    p99: percentile(before, after, 0.99),
    input: growth("total_net_input_bytes") / seconds,
    output: growth("total_net_output_bytes") / seconds,
    cpu: (growth("used_cpu_sys") + growth("used_cpu_user")) / seconds,
    hitRate: growth("keyspace_hits") / (growth("keyspace_hits") + growth("keyspace_misses")),
    used: +after.info.used_memory,
    resident: +after.info.used_memory_rss,
    unsynced: unsyncedBytes(after.info),
  };
}
