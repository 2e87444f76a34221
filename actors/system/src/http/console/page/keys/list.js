// The searchable list of keys. It is one tab stop, and the arrow keys move within it.

import { isDenied } from "../client/resp.js";
import { el, form, searchBox, select } from "../ui/dom.js";
import { badge, data, empty } from "../ui/widgets.js";
import { Pager } from "./pager.js";
import { scanPage, toPattern } from "./pages.js";
import { TYPE_OPTIONS } from "./types.js";
/** @import { ViewContext } from "../ui/loading.js" */

/** @param {KeyboardEvent} event */
function moveFocus(event) {
  const row = /** @type {HTMLElement} */ (event.target);
  const next = { ArrowDown: row.nextElementSibling, ArrowUp: row.previousElementSibling }[event.key];
  if (!(next instanceof HTMLElement)) return;
  event.preventDefault();
  row.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
}

/** @param {ViewContext} context @param {(key: string) => void} open */
export function keyList(context, open) {
  const { session } = context;
  const input = searchBox("Search keys", "Text or pattern*");
  const type = select("Filter by type", [["", "All types"], ...TYPE_OPTIONS], find);
  const pager = new Pager(context, read, render);
  /** @type {string[]} */
  let filter = [];
  /** @type {Map<string, HTMLElement>} */
  let buttons = new Map();
  /** @type {string | null} */
  let current = null;

  function find() {
    filter = [...(input.value ? ["MATCH", toPattern(input.value)] : []), ...(type.value ? ["TYPE", type.value] : [])];
    pager.restart();
  }

  /** @param {any} from @param {AbortSignal} signal */
  async function read(from, signal) {
    const { rows: keys, next } = await scanPage(
      (cursor, count) => session.call("SCAN", cursor, "COUNT", count, ...filter),
      signal,
      from,
    );
    const named = keys.filter((key) => typeof key === "string");
    const types = await session.pipeline(named.map((key) => ["TYPE", key]));
    return { rows: keys.map((key) => [key, types[named.indexOf(key)]]).filter(([, type]) => type !== "none"), next };
  }

  /** @param {[string, unknown][]} rows */
  function render(rows) {
    buttons = new Map();
    for (const [key, type] of rows) {
      const label = badge(typeof type === "string" ? type : isDenied(type) ? "denied" : "?");
      buttons.set(
        key,
        el("button", { tabIndex: buttons.size === 0 ? 0 : -1, onclick: () => open(key) }, label, data(key)),
      );
    }
    mark(current);
    if (rows.length > 0) return el("div", { className: "key-list", onkeydown: moveFocus }, ...buttons.values());
    return filter.length > 0 ? empty("No key matches", "Names are case-sensitive.") : empty("This database is empty");
  }

  /** @param {string | null} chosen */
  function mark(chosen) {
    current = chosen;
    for (const [key, row] of buttons) row.ariaCurrent = key === chosen ? "true" : null;
  }

  input.oninput = () => input.value || find();
  input.onkeydown = (event) => {
    if (event.key !== "ArrowDown") return;
    event.preventDefault();
    buttons.values().next().value?.focus();
  };
  find();
  return {
    element: el(
      "section",
      { className: "card stack", ariaLabel: "Key list" },
      form("tools", find, input, type),
      pager.element,
    ),
    pager,
    mark,
  };
}
