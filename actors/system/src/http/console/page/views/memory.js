// Memory: the totals, and a sample or a full scan of the keys by type, prefix and size.

import { address } from "../client/address.js";
import { fromText, toLine } from "../client/bytes.js";
import { enterDatabase, keyLink } from "../keys/address.js";
import { KeyTally } from "../keys/tally.js";
import { separator } from "../keys/prefixes.js";
import { KeySample } from "../keys/sample.js";
import { button, el, fill, form, searchBox } from "../ui/dom.js";
import { clock, compact, count, counted, size } from "../ui/format.js";
import { Panel, followInfo } from "../ui/loading.js";
import { Table, column, numeric } from "../ui/table.js";
import { badge, bar, card, data, empty, note, tile } from "../ui/widgets.js";
/** @import { ViewContext } from "../ui/loading.js" */

const SAMPLE_DRAWS = 5000;
/** Up to this many keys are all measured without asking, unless finding them takes a long scan. */
const MEASURED_KEYS = 100_000;
const SEARCHED_KEYS = 2_000_000;
/** A database of up to this many keys is scanned anew at each visit. */
const QUICK_KEYS = 10_000;
const SCANS_KEPT = 32;

/** @typedef {Map<string, { tally: KeyTally, endedMs: number }>} KeptScans By database, separator and prefix, the oldest first. */

/** A full scan takes long, so it outlives the view. @type {WeakMap<import("../client/session.js").Session, KeptScans>} */
const keptScans = new WeakMap();

/** @param {ViewContext} context */
function totals(context) {
  const tiles = el("div", "tiles four");
  return followInfo(context, tiles, (info) =>
    fill(
      tiles,
      tile("Used", size(info.used_memory), `peak ${size(info.used_memory_peak)}`),
      tile("Keys and values", size(info.used_memory_dataset), `${size(info.used_memory_dataset_plain)} plain, with indexes`),
      tile("Resident", size(info.used_memory_rss), `of ${size(info.total_system_memory)} installed`),
      tile("Limit", +info.maxmemory ? size(info.maxmemory) : "None", info.maxmemory_policy),
    ),
  );
}

/** @param {KeyTally} tally @param {number} scale how many keys one measured key stands for @param {number} database */
function breakdown(tally, scale, database) {
  const hint = tally.prefix && "A prefix is the exact start of a name, without wildcards.";
  if (tally.keys === 0) return el("div", "card", empty(tally.isComplete ? "No keys" : "No keys found so far", hint));
  const suffix = tally.isComplete ? "" : scale > 1 ? " (estimate)" : " (so far)";
  const amounts = [
    numeric("Keys", "keys", (keys) => (scale > 1 ? `≈ ${compact(scale * keys)}` : count(keys))),
    numeric("Memory", "bytes", (bytes) => (scale > 1 ? `≈ ${size(scale * bytes)}` : size(bytes))),
    column("Share", ({ bytes }) => bar(bytes / tally.bytes), "number"),
  ];

  /** @param {string} title @param {KeyTally["types"]} groups @param {(name: string) => Node} label */
  function grouped(title, groups, label) {
    const table = new Table([column(title, ({ name }) => label(name), "main"), ...amounts], null, 20);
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
    numeric("Memory", "bytes", size),
    column("Share", ({ bytes }) => bar(bytes / tally.bytes), "number"),
  ]);
  const groups = el(
    "div",
    "columns",
    grouped("Type", tally.types, badge),
    grouped("Prefix", tally.prefixes, prefixLink),
  );
  return el(
    "div",
    "stack",
    groups,
    scale > 1
      ? card("Largest keys", note("A sample would miss them. Scan all keys to find them."))
      : card(`Largest keys${suffix}`, largest.show(tally.largest)),
  );
}

/** @param {number} database @param {string} prefix */
const prefixAddress = (database, prefix) => address("#memory", { db: database, prefix });

/** Shows an estimate from a sample, and the exact figures after a full scan. */
class MemoryReport {
  #status = el("p", "note grow");
  #control = button("Stop", () => this.#onControl());
  /** The last sample and its figures. @type {{ tally: KeyTally, sample: KeySample } | null} */
  #estimate = null;
  #isReading = false;
  #full;
  #kept;
  #keptName;
  #session;
  #panel;

  /** @param {ViewContext} context @param {string} prefix */
  constructor(context, prefix) {
    this.#session = context.session;
    this.#kept = keptScans.get(this.#session) ?? /** @type {KeptScans} */ (new Map());
    keptScans.set(this.#session, this.#kept);
    this.#keptName = JSON.stringify([this.#session.database, separator(), prefix]);
    this.#full = this.#kept.get(this.#keptName)?.tally ?? new KeyTally(prefix);
    this.#panel = new Panel(context);
    this.elements = [el("div", "tools", this.#status, this.#control), this.#panel.element];
    this.#load(async (signal) => (this.#full.isComplete ? undefined : this.#begin(signal)));
  }

  #onControl() {
    if (this.#isReading) {
      this.#isReading = false;
      return;
    }
    if (this.#full.isComplete) this.#full = new KeyTally(this.#full.prefix);
    this.#load((signal) => this.#scan(signal));
  }

  /** @param {(signal: AbortSignal) => Promise<void>} read */
  #load(read) {
    this.#panel.load(async (signal) => {
      this.#isReading = true;
      this.#control.textContent = "Stop";
      try {
        await read(signal);
      } catch (error) {
        // A cursor does not outlive a restart of the server.
        if (!signal.aborted) this.#full = new KeyTally(this.#full.prefix);
        throw error;
      } finally {
        if (!signal.aborted) this.#finish();
      }
      const { tally = this.#full, sample = undefined } = this.#estimate ?? {};
      return breakdown(tally, sample?.scale ?? 1, this.#session.database);
    });
  }

  /** @param {AbortSignal} signal */
  async #begin(signal) {
    const { prefix } = this.#full;
    this.#full = new KeyTally(prefix);
    this.#estimate = null;
    const total = await this.#session.call("DBSIZE");
    if (total <= MEASURED_KEYS) return this.#scan(signal);
    const [tally, sample] = [new KeyTally(prefix), new KeySample(total)];
    while (this.#isReading && sample.draws < SAMPLE_DRAWS) {
      fill(this.#status, `Sampling: ${counted(sample.size, "key")} so far…`);
      await tally.measure(this.#session, await sample.draw(this.#session, signal), signal);
    }
    this.#estimate = { tally, sample };
    if (sample.scale * tally.keys <= MEASURED_KEYS && total <= SEARCHED_KEYS) await this.#scan(signal);
  }

  /** Goes on where the last scan was stopped. @param {AbortSignal} signal */
  async #scan(signal) {
    const total = await this.#session.call("DBSIZE");
    while (this.#isReading && !this.#full.isComplete) {
      fill(this.#status, `Scanning: ${counted(this.#full.keys, "key")} so far…`);
      await this.#full.scan(this.#session, signal);
    }
    if (!this.#full.isComplete) return;
    this.#estimate = null;
    this.#keep(total);
  }

  /** @param {number} total keys in the database */
  #keep(total) {
    const scan = { tally: this.#full, endedMs: Date.now() };
    this.#kept.delete(this.#keptName);
    if (total > QUICK_KEYS) this.#kept.set(this.#keptName, scan);
    if (this.#kept.size > SCANS_KEPT) this.#kept.delete([...this.#kept.keys()][0]);
  }

  #finish() {
    const { keys, bytes, isComplete } = this.#full;
    this.#isReading = false;
    this.#control.textContent = isComplete ? "Refresh" : "Scan all keys";
    if (!this.#estimate) {
      const extent = isComplete ? "Full scan of" : "Stopped after";
      const kept = isComplete && this.#kept.get(this.#keptName);
      const time = kept ? ` at ${clock(kept.endedMs)}` : "";
      return fill(
        this.#status,
        (isComplete || keys > 0) && `${extent} ${counted(keys, "key")}${time}: ${size(bytes)}.`,
      );
    }
    const { tally, sample } = this.#estimate;
    const whole = `About ${size(sample.scale * tally.bytes)} in ${compact(sample.scale * tally.keys)} keys`;
    const source = `scaled from a random sample of ${count(sample.size)} of ${counted(sample.total, "key")}`;
    fill(this.#status, `${whole}, ${source}. A rare large key can be missed, or count too much.`);
  }
}

/** @param {ViewContext} context */
export async function memory(context) {
  const prefix = context.query.get("prefix") ?? "";
  const input = searchBox("Key prefix");
  input.value = toLine(prefix);
  // The field cannot hold a binary prefix, so its text is read only if it was edited.
  // `user:*` is how a prefix is often written.
  const read = () => (input.value === toLine(prefix) ? prefix : fromText(input.value.replace(/\*$/, "")));
  context.tools.append(form("tools", () => location.assign(prefixAddress(context.session.database, read())), input));
  await enterDatabase(context);
  return el("div", "stack", totals(context), ...new MemoryReport(context, prefix).elements);
}
