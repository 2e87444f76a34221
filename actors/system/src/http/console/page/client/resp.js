// RESP: encodes requests, and parses replies as their pieces arrive.

import { Truncated, preview, toArray } from "./bytes.js";

/** @typedef {(import("./bytes.js").Bytes | number)[]} Command */
/** @typedef {{ type: string, value: any }} Frame `type` is the first byte. Numbers stay text, so they stay exact. */

/** Only the start of a longer string is kept. */
export const STRING_BYTES_MAX = 256 * 1024;
/** Limits the memory of the tab. Each element counts with some overhead. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;
const ELEMENT_OVERHEAD = 32;

/** An error reply. */
export class ReplyError extends Error {
  get code() {
    return this.message.split(" ")[0];
  }
}

/** @param {unknown} error */
export const isDenied = (error) => error instanceof ReplyError && error.code === "NOPERM";

/** @param {Command[]} commands */
export function encode(commands) {
  return toArray(commands.map((command) => `*${command.length}\r\n${command.map(encodeArgument).join("")}`).join(""));
}

/** @param {unknown} argument */
function encodeArgument(argument) {
  if (argument instanceof Truncated) throw new Error("This name or value is too long for the console.");
  const bytes = typeof argument === "number" ? String(argument) : argument;
  if (typeof bytes !== "string" || /[^\0-\xff]/.test(bytes)) throw new TypeError("An argument must be bytes.");
  return `$${bytes.length}\r\n${bytes}\r\n`;
}

/** @template T @param {T[]} items @returns {[T, T][]} */
export const pairs = (items) => Array.from({ length: items.length / 2 }, (_, at) => [items[2 * at], items[2 * at + 1]]);

/** @param {Frame} frame @returns {any} */
export function toValue({ type, value }) {
  if (type === "-" || type === "!") return new ReplyError(preview(value, 1000).text);
  if (type === ":") return Number(value);
  if (type === "%") return new Map(pairs(value.map(toValue)));
  return Array.isArray(value) ? value.map(toValue) : value;
}

/** The generators yield when they need more input. */
export class ReplyParser {
  #input = "";
  #at = 0;
  #kept = 0;
  #parsing = this.#frame();

  /** Yields the replies that `bytes` completes. @param {string} bytes */
  *feed(bytes) {
    this.#input = this.#input.slice(this.#at) + bytes;
    this.#at = 0;
    for (let step; (step = this.#parsing.next()).done;) {
      this.#parsing = this.#frame();
      this.#kept = 0;
      yield step.value;
    }
  }

  /** @returns {Generator<void, Frame>} */
  *#frame() {
    const line = yield* this.#line();
    const [type, text] = [line[0], line.slice(1)];
    if ("+-:,(#".includes(type)) return { type, value: text };
    if (type === "_" || text === "-1") return { type: "_", value: null };
    if (!/^[$!=*~>%|]\d+$/.test(line)) throw new Error("The reply is not RESP.");
    const length = Number(text);
    if (type === "=") return { type, value: (yield* this.#string(length, length)).slice("txt:".length) };
    if ("$!".includes(type)) {
      const start = yield* this.#string(length, Math.min(length, STRING_BYTES_MAX));
      return { type, value: start.length < length ? new Truncated(start, length) : start };
    }
    const value = [];
    while (value.length < ("%|".includes(type) ? 2 * length : length)) value.push(yield* this.#frame());
    return type === "|" ? yield* this.#frame() : { type, value };
  }

  *#line() {
    let end;
    while ((end = this.#input.indexOf("\r\n", this.#at)) < 0) yield;
    const line = this.#input.slice(this.#at, end);
    this.#at = end + 2;
    this.#charge(line.length + ELEMENT_OVERHEAD);
    return line;
  }

  /** @param {number} length @param {number} wanted */
  *#string(length, wanted) {
    this.#charge(wanted);
    let start = "";
    for (let left = length + 2; ; yield) {
      const piece = this.#input.slice(this.#at, this.#at + left);
      start += piece.slice(0, wanted - start.length);
      this.#at += piece.length;
      left -= piece.length;
      if (left === 0) return start;
    }
  }

  /** @param {number} bytes */
  #charge(bytes) {
    this.#kept += bytes;
    if (this.#kept > REPLY_BYTES_MAX)
      throw new Error("The reply is too large for the console. Ask for a smaller range.");
  }
}
