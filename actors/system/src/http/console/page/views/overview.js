// Overview: what needs attention, the main figures, and their plots.

import { databases, sum } from "../client/info.js";
import { el, fill, isInUse } from "../ui/dom.js";
import { compact, count, counted, duration, micros, percent, size } from "../ui/format.js";
import { followInfo } from "../ui/loading.js";
import { Plot } from "../ui/plot.js";
import { note, tile } from "../ui/widgets.js";
import { groupWarning } from "./group.js";
/** @import { Fields } from "../client/info.js" */
/** @import { ViewContext } from "../ui/loading.js" */

/** @param {Fields} info */
function warnings(info) {
  const isNearlyFull =
    +info.maxmemory > 0 && +info.used_memory > 0.9 * +info.maxmemory && info.maxmemory_policy === "noeviction";
  return [
    info.loading === "1" && `The data is loading: ${info.loading_loaded_perc} done.`,
    groupWarning(info),
    info.aof_last_write_status === "err" &&
      "The append-only file cannot be written, so writes are refused. Check the disk.",
    info.aof_last_bgrewrite_status === "err" &&
      "The last rewrite of the append-only file failed. The log names the cause.",
    info.rdb_last_bgsave_status === "err" && "The last snapshot failed. The log names the cause.",
    info.master_link_status === "down" &&
      info.group_role !== "arbiter" &&
      "The link to the primary is down, so the data may be stale.",
    isNearlyFull && "Over 90% of maxmemory is in use. At the limit, writes are refused.",
    +info.connected_clients > 0.9 * +info.maxclients && "Over 90% of maxclients are connected.",
  ].map((text) => text && el("p", "notice", text));
}

/** @param {Fields} info @param {import("../client/rates.js").Point} now */
function figures(info, now = {}) {
  const [keys, expiring] = ["keys", "expires"].map((field) => sum(databases(info), (database) => database[field]));
  return [
    tile("Commands/s", count(now.commands), `${compact(info.total_commands_processed)} in total`),
    tile("Keys", count(keys), `${compact(expiring)} with an expiry`),
    tile("Memory used", size(info.used_memory), +info.maxmemory ? `of ${size(info.maxmemory)}` : "no limit"),
    tile("Hit rate", percent(now.hitRate), `${compact(info.evicted_keys)} evicted`),
    tile("Clients", count(info.connected_clients), `${count(info.blocked_clients)} blocked`),
    tile("CPU", percent(now.cpu), "of one core"),
  ];
}

/** @param {ViewContext} context */
export function overview(context) {
  const { poller, tools } = context;
  const [notices, tiles] = [el("div", "stack"), el("div", "tiles")];
  const plots = [
    new Plot("Throughput", { commands: "Commands/s", errors: "Errors/s" }, compact),
    new Plot("Command latency", poller.isAudited ? { mean: "Mean" } : { mean: "Mean", p99: "99% within" }, micros),
    new Plot("Memory", { used: "Used", resident: "Resident" }, size),
    new Plot("Network per second", { input: "In", output: "Out" }, size),
  ];
  const content = el("div", "stack", notices, tiles, el("div", "columns", ...plots.map((plot) => plot.element)));
  return followInfo(context, content, (info) => {
    const role = info.group_role === "arbiter" ? "Arbiter" : info.role === "master" ? "Primary" : "Replica";
    fill(
      tools,
      note(
        `${role} · version ${info.simurgh_version} · ${counted(info.threads, "core")} · up ${duration(info.uptime_in_seconds)}`,
      ),
    );
    fill(notices, ...warnings(info));
    if (!isInUse(tiles)) fill(tiles, ...figures(info, poller.points.at(-1)));
    for (const plot of plots) plot.show(poller.points);
  });
}
