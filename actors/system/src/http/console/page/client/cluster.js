// Reads the map of a cluster, as this node has heard it.

import { succeeded } from "./connection.js";
/** @import { Fields } from "./info.js" */

export const SLOTS = 16384;
export const CLUSTER_COMMANDS = ["cluster|overview", "cluster|myid"];

/**
 * @typedef {object} ClusterNode The last three are missing for a node that this one does not hear.
 * @property {string} id @property {string} name @property {string} address @property {string} zone
 * @property {string} role @property {string} health @property {number} voter
 * @property {number} [keys] @property {number} [memory_bytes] @property {number} [commands_per_second]
 */
/** @typedef {[first: number, last: number]} SlotRange */
/** @typedef {{ id: string, number: number, ranges: SlotRange[], slot_count: number, nodes: ClusterNode[] }} ClusterGroup */
/** @typedef {{ ranges: SlotRange[], source_node: string, target_node: string, state: string, message: string }} Migration */
/** @typedef {{ ownId: string, state: string, groups: ClusterGroup[], migrations: Migration[] }} Cluster */

/** @param {Fields | undefined} info */
export const isInCluster = (info) => info?.cluster_enabled === "1";

/** @param {string} text such as "0-99 105" @returns {SlotRange[]} */
const parseRanges = (text) =>
  [...text.matchAll(/(\d+)(?:-(\d+))?/g)].map(([, first, last]) => [+first, +(last ?? first)]);

/** @param {Map<string, any>} reply @returns {any} */
function withRanges(reply) {
  const { slots, ...rest } = Object.fromEntries(reply);
  return { ...rest, ranges: parseRanges(slots) };
}

/**
 * Groups are numbered in the order of their ids, so that a group keeps its colour while slots move.
 * @param {import("./session.js").Session} session @returns {Promise<Cluster>}
 */
export async function readCluster(session) {
  const [overview, ownId] = succeeded(await session.pipeline(["OVERVIEW", "MYID"].map((verb) => ["CLUSTER", verb])));
  const { state, groups, migrations } = Object.fromEntries(overview);
  /** @type {any[]} */
  const byId = groups.map(withRanges).sort((/** @type {any} */ a, /** @type {any} */ b) => (a.id < b.id ? -1 : 1));
  return {
    ownId,
    state,
    groups: byId.map((group, at) => ({ ...group, number: at + 1, nodes: group.nodes.map(Object.fromEntries) })),
    migrations: migrations.map(withRanges),
  };
}

/** @param {ClusterGroup} group */
export const primaryOf = (group) => group.nodes.find(({ role, health }) => role === "primary" && health !== "fail");

/** @param {SlotRange[]} ranges */
export const countSlots = (ranges) => ranges.reduce((total, [first, last]) => total + last - first + 1, 0);

/** A group may have thousands of ranges, so only the first are named. @param {SlotRange[]} ranges */
export function describeRanges(ranges, shown = 4) {
  const texts = ranges.slice(0, shown).map(([first, last]) => (first === last ? `${first}` : `${first}–${last}`));
  return texts.join(", ") + (ranges.length > shown ? ` and ${ranges.length - shown} more` : "");
}
