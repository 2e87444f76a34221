// Adds up the memory of keys by type and by prefix, in bounded space.

import { succeeded } from "../client/connection.js";

const LARGEST_KEPT = 20;
const PREFIXES_MAX = 5000;
const KEYS_PER_STEP = 250;

/** @typedef {{ name: string, keys: number, bytes: number }} Group */

/** @param {Map<string, Group>} groups @param {string} name @param {number} bytes */
function addTo(groups, name, bytes) {
  const group = groups.get(name) ?? { name, keys: 0, bytes: 0 };
  group.keys += 1;
  group.bytes += bytes;
  groups.set(name, group);
}

export class Census {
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

  /** @param {string} prefix Only keys below it count. They are grouped by the next part of their name. */
  constructor(prefix) {
    this.prefix = prefix;
  }

  /** Measures the next keys. @param {import("../client/session.js").Session} session @param {AbortSignal} signal */
  async step(session, signal) {
    const pattern = `${this.prefix.replace(/[*?[\]\\]/g, "\\$&")}*`;
    /** @type {[string, unknown[]]} */
    const [cursor, found] = await session.call("SCAN", this.#cursor, "MATCH", pattern, "COUNT", KEYS_PER_STEP);
    const keys = found.filter((key) => typeof key === "string");
    const commands = [...keys.map((key) => ["TYPE", key]), ...keys.map((key) => ["MEMORY", "USAGE", key])];
    const replies = succeeded(await session.pipeline(commands));
    signal.throwIfAborted();
    keys.forEach((key, at) => this.#add(key, replies[at], replies[keys.length + at]));
    this.largest = this.largest.sort((a, b) => b.bytes - a.bytes).slice(0, LARGEST_KEPT);
    this.#cursor = cursor;
    this.isComplete = cursor === "0";
  }

  /** @param {string} key @param {string} type @param {number | null} bytes */
  #add(key, type, bytes) {
    if (bytes === null || type === "none" || this.largest.some((known) => known.key === key)) return;
    const prefix = key.slice(0, key.indexOf(":", this.prefix.length) + 1);
    this.keys += 1;
    this.bytes += bytes;
    this.largest.push({ key, type, bytes });
    addTo(this.types, type, bytes);
    addTo(this.prefixes, this.prefixes.has(prefix) || this.prefixes.size < PREFIXES_MAX ? prefix : "", bytes);
  }
}
