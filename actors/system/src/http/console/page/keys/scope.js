// Says which part of a cluster's keys a view covers.

import { CLUSTER_COMMANDS, SLOTS, describeRanges, isInCluster, readCluster } from "../client/cluster.js";
import { permissions } from "../client/permissions.js";
import { el } from "../ui/dom.js";
import { count } from "../ui/format.js";
/** @import { ViewContext } from "../ui/loading.js" */

/** The group of this node, if the user may see it. @param {ViewContext} context */
async function ownGroup({ session }) {
  if (!(await permissions(session, CLUSTER_COMMANDS))(...CLUSTER_COMMANDS)) return undefined;
  const cluster = await readCluster(session).catch(() => null);
  return cluster?.groups.find(({ nodes }) => nodes.some(({ id }) => id === cluster.ownId));
}

/** Resolves to null if this node has all keys. @param {ViewContext} context */
export async function scopeNotice(context) {
  if (!isInCluster(context.poller.info)) return null;
  const group = await ownGroup(context);
  if (group?.slot_count === SLOTS) return null;
  const slots = group?.slot_count
    ? `: ${describeRanges(group.ranges)} (${count(group.slot_count)} of ${count(SLOTS)})`
    : group && ", and it has none";
  const text = `This shows only the keys in this node's slots${slots ?? ""}. For the others, open the console of a node in their group.`;
  return el("p", "notice plain", text, " ", el("a", { href: "#cluster" }, "See the map"));
}
