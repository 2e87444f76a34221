// All slots as one bar, in the colours of their groups. Slots that are moving have a line below them.
// Slots without a primary are a thin red band.

import { SLOTS, describeRanges, primaryOf } from "../client/cluster.js";
import { el, svg } from "./dom.js";
/** @import { ClusterGroup, Migration, SlotRange } from "../client/cluster.js" */

const COLOURS = 6;
/** A single slot would be a tenth of a pixel wide. */
const MARK_SLOTS_MIN = 48;

/** @param {ClusterGroup} group */
const colourOf = (group) => `owner-${(group.number - 1) % COLOURS}`;

/** @param {ClusterGroup} group */
export const groupLabel = (group) =>
  el("span", { className: `owner ${colourOf(group)}`, title: group.id }, `Group ${group.number}`);

/** One path for any number of ranges. @param {SlotRange[]} ranges @param {string} className @param {string} hint */
function blocks(ranges, className, hint, { top = 0, height = 30, widthMin = 1 } = {}) {
  const outlines = ranges.map(([first, last]) => {
    const width = Math.max(last - first + 1, widthMin);
    return `M${Math.min(first, SLOTS - width)} ${top}h${width}v${height}h${-width}z`;
  });
  const [path, title] = [svg("path", { class: className, d: outlines.join("") }), svg("title", {})];
  title.append(`${hint}: ${describeRanges(ranges)}`);
  path.append(title);
  return path;
}

/** @param {ClusterGroup[]} groups @param {Migration[]} running */
export function slotBar(groups, running) {
  const picture = svg("svg", {
    viewBox: `0 0 ${SLOTS} 38`,
    preserveAspectRatio: "none",
    role: "img",
    "aria-label": "Slots by group",
  });
  const mark = { top: 33, height: 5, widthMin: MARK_SLOTS_MIN };
  picture.append(
    svg("rect", { width: String(SLOTS), height: "30" }),
    ...groups.map((group) =>
      primaryOf(group)
        ? blocks(group.ranges, colourOf(group), `Group ${group.number}`)
        : blocks(group.ranges, "unserved", `Group ${group.number}, without a primary`, { top: 11, height: 8 }),
    ),
    ...running.map(({ ranges }) => blocks(ranges, "moving", "Moving", mark)),
  );
  const axis = ["0", running.length > 0 ? "Underlined slots are moving" : "", String(SLOTS - 1)];
  return el("div", "slot-bar", picture, el("div", "tools spread note", ...axis.map((text) => el("span", {}, text))));
}
