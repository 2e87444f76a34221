// Shows a string. One that is too long to edit is read in pages.

import { STRING_BYTES_MAX } from "../client/resp.js";
import { button, el } from "../ui/dom.js";
import { count, size } from "../ui/format.js";
import { data } from "../ui/widgets.js";
import { Pager } from "./pager.js";
import { unchanged } from "./transaction.js";
import { valueField } from "./types.js";
/** @import { ViewContext } from "../ui/loading.js" */

const PAGE_BYTES = 32 * 1024;

/** @param {ViewContext} context @param {import("./editor.js").KeyEditor} editor */
export function stringValue(context, editor) {
  const { session } = context;
  const { key } = editor;

  async function read(from = 0) {
    const length = await session.call("STRLEN", key);
    if (length <= STRING_BYTES_MAX)
      return { rows: [{ value: await session.call("GETRANGE", key, 0, STRING_BYTES_MAX) }], next: null };
    const ahead = await session.call("GETRANGE", key, from, from + PAGE_BYTES + 2);
    // A page ends after a whole UTF-8 character.
    const value = ahead.slice(0, PAGE_BYTES + ahead.slice(PAGE_BYTES).search(/[^\x80-\xbf]|$/));
    const end = from + value.length;
    return {
      rows: [{ value, range: `Bytes ${count(from)} to ${count(end)} of ${count(length)}.` }],
      next: end < length ? end : null,
    };
  }

  /** @param {string} old */
  function edit(old) {
    editor.edit("Edit value", [valueField(old)], ([value]) => ({
      conditions: [unchanged(["GET", key], old)],
      writes: [["SET", key, value, "KEEPTTL"]],
    }));
  }

  const pager = new Pager(context, read, ([{ value, range = "" }]) => {
    const isWhole = !range && typeof value === "string";
    const action = isWhole
      ? button("Edit value", () => edit(value), "primary")
      : el("p", "notice", `${range} Values over ${size(STRING_BYTES_MAX)} are read-only here.`);
    return el(
      "div",
      "stack",
      el("div", { className: "value", tabIndex: 0 }, data(value, Infinity)),
      el("div", {}, action),
    );
  });
  return { element: pager.element, pager };
}
