// Memory: the totals, and a sample or a full scan of the keys by type, prefix and size.

import { fromText, preview } from "../client/bytes.js";
import { enterDatabase, keyLink } from "../keys/address.js";
import { Census } from "../keys/census.js";
import { button, el, fill, form, searchBox } from "../ui/dom.js";
import { counted, size } from "../ui/format.js";
import { Panel, followInfo } from "../ui/loading.js";
import { Table, column, numeric } from "../ui/table.js";
import { badge, bar, card, data, empty, tile } from "../ui/widgets.js";
/** @import { ViewContext } from "../ui/loading.js" */

const SAMPLE_KEYS = 5000;
/** Ends a sample below a rare prefix. */
const SAMPLE_STEPS = 200;

/** @param {ViewContext} context */
function totals(context) {
  const tiles = el("div", "tiles four");
  return followInfo(context, tiles, (info) =>
    fill(
      tiles,
      tile("Used", size(info.used_memory), `peak ${size(info.used_memory_peak)}`),
      tile("Keys and values", size(info.used_memory_dataset), "in all databases"),
      tile("Resident", size(info.used_memory_rss), `of ${size(info.total_system_memory)} installed`),
      tile("Limit", +info.maxmemory ? size(info.maxmemory) : "None", info.maxmemory_policy),
    ),
  );
}

/** @param {Census} census @param {number} database */
function breakdown(census, database) {
  if (census.keys === 0) return el("div", "card", empty(census.isComplete ? "No keys" : "No keys found so far"));
  const suffix = census.isComplete ? "" : " (sample)";
  const amounts = [
    numeric("Memory", "bytes", size),
    column("Share", ({ bytes }) => bar(bytes / census.bytes), "number"),
  ];

  /** @param {string} title @param {Census["types"]} groups @param {(name: string) => Node} label */
  function grouped(title, groups, label) {
    const table = new Table(
      [column(title, ({ name }) => label(name), "main"), numeric("Keys", "keys"), ...amounts],
      null,
      20,
    );
    return card(
      `By ${title.toLowerCase()}${suffix}`,
      table.show([...groups.values()].sort((a, b) => b.bytes - a.bytes)),
    );
  }

  /** @param {string} prefix */
  const prefixLink = (prefix) =>
    prefix ? el("a", { href: prefixAddress(database, prefix) }, data(prefix)) : el("em", "note", "other keys");
  const largest = new Table([
    column("Key", ({ key }) => keyLink(database, key), "main"),
    column("Type", ({ type }) => badge(type)),
    ...amounts,
  ]);
  const groups = el(
    "div",
    "columns",
    grouped("Type", census.types, badge),
    grouped("Prefix", census.prefixes, prefixLink),
  );
  return el("div", "stack", groups, card(`Largest keys${suffix}`, largest.show(census.largest)));
}

/** @param {number} database @param {string} prefix */
const prefixAddress = (database, prefix) => `#memory?db=${database}&prefix=${encodeURIComponent(prefix)}`;

/** @param {ViewContext} context @param {string} prefix */
function scanner(context, prefix) {
  const { session } = context;
  const panel = new Panel(context);
  const status = el("p", "note grow");
  const control = button("Stop", () =>
    isScanning ? (isScanning = false) : panel.load((signal) => scan(signal, census.isComplete)),
  );
  let census = new Census(prefix);
  let isScanning = false;

  /** @param {AbortSignal} signal @param {boolean} isSample starts afresh; otherwise the last scan continues to its end */
  async function scan(signal, isSample) {
    if (isSample) census = new Census(prefix);
    isScanning = true;
    control.textContent = "Stop";
    try {
      for (let step = 0; isScanning && !census.isComplete; step++) {
        if (isSample && (census.keys >= SAMPLE_KEYS || step === SAMPLE_STEPS)) break;
        fill(status, `Scanning: ${counted(census.keys, "key")} so far…`);
        await census.step(session, signal);
      }
    } catch (error) {
      // A cursor does not outlive a restart of the server.
      if (!signal.aborted) census = new Census(prefix);
      throw error;
    } finally {
      if (!signal.aborted) finish();
    }
    return breakdown(census, session.database);
  }

  function finish() {
    const keys = counted(census.keys, "key");
    const sample = `Sample of ${keys}. The figures below cover only these, so larger keys may exist.`;
    isScanning = false;
    control.textContent = census.isComplete ? "Refresh" : "Scan all keys";
    fill(status, census.isComplete ? `Full scan of ${keys}.` : census.keys > 0 && sample);
  }

  panel.load((signal) => scan(signal, true));
  return [el("div", "tools", status, control), panel.element];
}

/** @param {ViewContext} context */
export async function memory(context) {
  const prefix = context.query.get("prefix") ?? "";
  const input = searchBox("Key prefix");
  input.value = preview(prefix, Infinity).text;
  context.tools.append(
    form("tools", () => location.assign(prefixAddress(context.session.database, fromText(input.value))), input),
  );
  await enterDatabase(context);
  return el("div", "stack", totals(context), ...scanner(context, prefix));
}
