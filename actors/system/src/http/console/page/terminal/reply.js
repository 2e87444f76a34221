// Writes a reply in the style of redis-cli.

import { Truncated, preview, quote } from "../client/bytes.js";
import { count } from "../ui/format.js";
/** @import { Frame } from "../client/resp.js" */

const LINES_MAX = 2000;
const CHARACTERS_MAX = 300_000;
/** @type {Record<string, string>} */
const LABELS = { "-": "(error) ", "!": "(error) ", ":": "(integer) ", ",": "(double) ", "(": "(big number) " };

/** @param {Frame} frame @returns {Generator<string>} */
function* lines({ type, value }) {
  if (Array.isArray(value)) yield* elements(value, type === "%");
  else if (value === null) yield "(nil)";
  else if (value instanceof Truncated)
    yield `${preview(value, 4096).text} (truncated; ${count(value.length)} bytes in all)`;
  else if (type === "$") yield quote(value);
  else if (type === "#") yield value === "t" ? "(true)" : "(false)";
  else for (const line of value.split(/\r?\n/)) yield (LABELS[type] ?? "") + preview(line, CHARACTERS_MAX).text;
}

/** @param {Frame[]} frames @param {boolean} isMap @returns {Generator<string>} */
function* elements(frames, isMap) {
  const length = isMap ? frames.length / 2 : frames.length;
  if (length === 0) yield "(empty)";
  for (let at = 0; at < length; at++) {
    const number = String(at + 1).padStart(String(length).length);
    let prefix = isMap ? `${number}# ${[...lines(frames[2 * at])].join(" ")} => ` : `${number}) `;
    for (const line of lines(frames[isMap ? 2 * at + 1 : at])) {
      yield prefix + line;
      prefix = " ".repeat(prefix.length);
    }
  }
}

/** @param {Frame} frame */
export function formatReply(frame) {
  const shown = [];
  let characters = 0;
  for (const line of lines(frame)) {
    if (shown.length === LINES_MAX || characters > CHARACTERS_MAX)
      return `${shown.join("\n")}\n… (the rest is not shown)`;
    shown.push(line);
    characters += line.length;
  }
  return shown.join("\n");
}
