// The small parts that views are made of.

import { preview } from "../client/bytes.js";
import { isDenied } from "../client/resp.js";
import { el } from "./dom.js";
import { TYPE_LABELS, percent } from "./format.js";
/** @import { Child } from "./dom.js" */

/** @param {string} title @param {Child[]} children */
export const card = (title, ...children) =>
  el("section", { className: "card", ariaLabel: title }, el("h2", {}, title), ...children);

/** @param {string} label @param {string} value @param {string} detail */
export const tile = (label, value, detail) =>
  el(
    "section",
    { className: "card tile", ariaLabel: label },
    el("h2", {}, label),
    el("strong", {}, value),
    note(detail),
  );

/** @param {string} text */
export const note = (text) => el("p", "note", text);

/** @param {string} title */
export const empty = (title, hint = "") => el("div", "empty", el("strong", {}, title), note(hint));

/** @param {string} type */
export const badge = (type) => el("span", `badge type-${type}`, TYPE_LABELS.get(type) ?? type);

export const brand = () => el("div", "brand", el("img", { src: "console/icon.svg", alt: "" }), "Simurgh");

/** @param {unknown} error */
export function failure(error) {
  const message = error instanceof Error ? error.message : String(error);
  const [, slot, owner] = /^(?:MOVED|ASK) (\d+) (\S+)$/.exec(message) ?? [];
  if (slot)
    return el("p", { className: "notice", role: "alert" }, `This is in slot ${slot}. Ask the node at ${owner}.`);
  if (!isDenied(error)) return el("p", { className: "notice bad", role: "alert" }, message);
  return el(
    "p",
    { className: "notice", role: "alert" },
    el("strong", {}, "Not permitted."),
    message.slice("NOPERM".length),
  );
}

/** @param {Record<string, Child>} entries Those without a value are left out. */
export function facts(entries) {
  return el(
    "dl",
    {},
    ...Object.entries(entries).map(([name, value]) => value && el("div", {}, el("dt", {}, name), el("dd", {}, value))),
  );
}

/** A key or a value. @param {Parameters<typeof preview>[0]} value @param {number} [limit] */
export function data(value, limit) {
  if (value === "") return el("em", "note", "empty");
  const { text, isEscaped } = preview(value, limit);
  return el("bdi", isEscaped ? { className: "data escaped", title: "Binary, shown with escapes" } : "data", text);
}

/** @param {number} share from 0 to 1 */
export function bar(share) {
  const filled = el("span");
  filled.style.width = percent(Math.min(share || 0, 1));
  return el("span", "share", el("span", "bar", filled), el("span", {}, percent(share)));
}

/** @param {string} text */
export function toast(text) {
  const message = el("p", {}, text);
  document.querySelector(".toasts")?.replaceChildren(message);
  setTimeout(() => message.remove(), 3000);
}

/** Shows work that goes on in the background, above every view. Returns its element. @param {Child[]} children */
export function job(...children) {
  const element = el("div", "job tools", ...children);
  document.querySelector(".jobs")?.append(element);
  return element;
}
