// Durability: what a crash would lose now, and the state of the data files.

import { unsyncedBytes } from "../client/info.js";
import { el, fill, isInUse } from "../ui/dom.js";
import { count, counted, dateTime, percent, size } from "../ui/format.js";
import { followInfo, whileAnswering } from "../ui/loading.js";
import { Plot } from "../ui/plot.js";
import { card, facts, tile } from "../ui/widgets.js";
/** @import { Fields } from "../client/info.js" */
/** @import { ViewContext } from "../ui/loading.js" */

/** The acknowledged writes at risk from a crash and from a power loss, each with its reason. @param {Fields} info @param {string} [mode] */
function risks(info, mode) {
  const both = (/** @type {string[]} */ ...risk) => [risk, risk];
  if (info.aof_enabled !== "1") {
    return both(
      info.storage_engine
        ? counted(info.engine_changed_keys, "changed key")
        : counted(info.rdb_changes_since_last_save, "change"),
      `The append-only file is off. Only the last ${info.storage_engine ? "checkpoint" : "snapshot"} survives.`,
    );
  }
  if (info.aof_base_missing === "1") return both("Recent writes", "The append-only file has no base yet.");
  const isReplicated = info.group_durability === "replicated";
  if ((isReplicated || info.group_durability === "quorum") && +info.group_weakened_writes > 0) {
    return both(
      "Weakened writes",
      `CLIENT DURABILITY has waived the quorum for ${counted(info.group_weakened_writes, "write")} so far.`,
    );
  }
  const copies = `Replies wait until ${info.group_acks} of ${info.group_members} members have their writes`;
  if (info.group_durability === "quorum") return both("Nothing", `${copies} on disk.`);
  if (isReplicated && +info.group_acks > 1) {
    return [
      ["Nothing", `${copies} in their files.`],
      ["Nothing", "If all those machines lose power at once, the writes that are not yet synced are lost."],
    ];
  }
  if (!isReplicated && info.group_role === "primary" && +info.group_members > 1) {
    return both("Recent writes", "Replication is asynchronous. A failover loses what has not reached the successor.");
  }
  if (mode === "always") return both("Nothing", "Replies wait until their writes are on the disk.");
  const unsynced = unsyncedBytes(info);
  const power =
    unsynced > 0
      ? [`Up to ${size(unsynced)}`, "These writes are not yet synced."]
      : ["Nothing", "All writes so far are synced."];
  if (info.aof_last_write_status === "err" && mode === "deferred")
    return [[power[0], "The disk refuses writes."], power];
  if (mode === "deferred") return [["About 10 ms of writes", "Replies do not wait for the file."], power];
  return [["Nothing", "Replies wait until the kernel has their writes."], power];
}

/** @param {string} isRunning @param {string} status */
const jobState = (isRunning, status) =>
  isRunning === "1" ? "running" : status === "ok" ? "idle" : "failed; see the log";

/** @param {Fields} info @param {string} [mode] */
function appendOnlyFile(info, mode) {
  if (info.aof_enabled !== "1") return facts({ State: "off" });
  return facts({
    State: info.aof_last_write_status === "ok" ? "on" : "cannot be written",
    appendfsync: info.group_durability === "quorum" ? "always, for the quorum" : mode,
    Position: count(info.aof_position),
    "Synced up to": count(info.aof_synced_position),
    "Waiting to be written": size(info.aof_buffer_length),
    Size: size(info.aof_current_size),
    Rewrite: jobState(info.aof_rewrite_in_progress, info.aof_last_bgrewrite_status),
  });
}

/** @param {Fields} info */
function snapshots(info) {
  return facts({
    State: jobState(info.rdb_bgsave_in_progress, info.rdb_last_bgsave_status),
    Progress: info.rdb_bgsave_in_progress === "1" && `${info.current_fork_perc}%`,
    "Last save or start": dateTime(1000 * +info.rdb_last_save_time),
    "Changes since then": count(info.rdb_changes_since_last_save),
    Saves: count(info.rdb_saves),
  });
}

/** @param {Fields} info */
function storageEngine(info) {
  const [lookups, coldReads] = [+info.engine_lookups, +info.engine_cold_reads];
  return facts({
    Engine: info.storage_engine,
    "Keys in memory": count(info.engine_resident_keys),
    Hits: lookups > 0 && percent(Math.max(0, 1 - coldReads / lookups)),
    "Cold reads": count(coldReads),
    "Failed reads": +info.engine_read_errors > 0 && count(info.engine_read_errors),
    Data: size(info.engine_data_bytes) + (+info.engine_max_size > 0 ? ` of ${size(info.engine_max_size)}` : ""),
    Files: size(info.engine_disk_bytes),
    Checkpoint: jobState(info.engine_checkpoint_in_progress, info.engine_last_checkpoint_status),
    Checkpoints: count(info.engine_checkpoints),
    "Keys for the next one": count(info.engine_changed_keys),
  });
}

/** @param {ViewContext} context */
export function durability(context) {
  const cards = el("div", "columns");
  const plot = new Plot("Writes not yet on the disk", { unsynced: "Unsynced" }, size);
  return followInfo(context, el("div", "stack", whileAnswering(context, cards), plot.element), (info) => {
    plot.element.hidden = info.aof_enabled !== "1";
    plot.show(context.poller.points);
    if (isInUse(cards)) return;
    const [crash, power] = risks(info, info.aof_fsync);
    fill(
      cards,
      tile("Lost if the process crashes now", crash[0], crash[1]),
      tile("Lost if the power fails now", power[0], power[1]),
      card("Append-only file", appendOnlyFile(info, info.aof_fsync)),
      card("Snapshots", snapshots(info)),
      info.storage_engine && card("Storage engine", storageEngine(info)),
    );
  });
}
