// Adds up the memory of keys by type and by prefix, in bounded space.

import { succeeded } from "../client/connection.js";
import { prefixPattern } from "./pages.js";
import { separator } from "./prefixes.js";
/** @import { Session } from "../client/session.js" */

const LARGEST_KEPT = 20;
const PREFIXES_MAX = 5000;
const KEYS_PER_STEP = 500;
/** A step that finds few keys to measure may look at more. */
const SPARSE_STEP_KEYS = 4000;

/** @typedef {{ name: string, keys: number, bytes: number }} Group */

/** @param {Map<string, Group>} groups @param {string} name @param {number} bytes */
function addTo(groups, name, bytes) {
  const group = groups.get(name) ?? { name, keys: 0, bytes: 0 };
  group.keys += 1;
  group.bytes += bytes;
  groups.set(name, group);
}

export class KeyTally {
  keys = 0;
  bytes = 0;
  isComplete = false;
  /** @type {Map<string, Group>} */
  types = new Map();
  /** @type {Map<string, Group>} */
  prefixes = new Map();
  /** @type {{ key: string, type: string, bytes: number }[]} */
  largest = [];
  #cursor = "0";
  #stepKeys = KEYS_PER_STEP;
  #separator = separator();

  /** @param {string} prefix Only keys below it count. They are grouped by the next part of their name. */
  constructor(prefix) {
    this.prefix = prefix;
  }

  /** Measures the next keys of a full scan. @param {Session} session @param {AbortSignal} signal */
  async scan(session, signal) {
    const pattern = prefixPattern(this.prefix);
    /** @type {[string, unknown[]]} */
    const [cursor, found] = await session.call("SCAN", this.#cursor, "MATCH", pattern, "COUNT", this.#stepKeys);
    await this.measure(session, found, signal);
    this.#stepKeys = found.length < KEYS_PER_STEP / 4 ? SPARSE_STEP_KEYS : KEYS_PER_STEP;
    this.#cursor = cursor;
    this.isComplete = cursor === "0";
  }

  /** @param {Session} session @param {unknown[]} found @param {AbortSignal} signal */
  async measure(session, found, signal) {
    const keys = found.filter((key) => typeof key === "string").filter((key) => key.startsWith(this.prefix));
    const commands = [...keys.map((key) => ["TYPE", key]), ...keys.map((key) => ["MEMORY", "USAGE", key])];
    const replies = keys.length > 0 ? succeeded(await session.pipeline(commands)) : [];
    signal.throwIfAborted();
    keys.forEach((key, at) => this.#add(key, replies[at], replies[keys.length + at]));
    this.largest = this.largest.sort((a, b) => b.bytes - a.bytes).slice(0, LARGEST_KEPT);
  }

  /** @param {string} key @param {string} type @param {number | null} bytes */
  #add(key, type, bytes) {
    if (bytes === null || type === "none" || this.largest.some((known) => known.key === key)) return;
    const end = key.indexOf(this.#separator, this.prefix.length);
    const prefix = end < 0 ? "" : key.slice(0, end + this.#separator.length);
    this.keys += 1;
    this.bytes += bytes;
    this.largest.push({ key, type, bytes });
    addTo(this.types, type, bytes);
    addTo(this.prefixes, this.prefixes.has(prefix) || this.prefixes.size < PREFIXES_MAX ? prefix : "", bytes);
  }
}
