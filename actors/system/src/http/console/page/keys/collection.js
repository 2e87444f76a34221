// Shows a hash, list, set, sorted set or stream as pages of rows.

import { Truncated } from "../client/bytes.js";
import { pairs } from "../client/resp.js";
import { dialog } from "../ui/dialog.js";
import { button, el, form, searchBox } from "../ui/dom.js";
import { count, size } from "../ui/format.js";
import { Table, column } from "../ui/table.js";
import { data, empty, note } from "../ui/widgets.js";
import { Pager } from "./pager.js";
import { COLLECTIONS } from "./types.js";
/** @import { ViewContext } from "../ui/loading.js" */

/** @param {string | Truncated | string[]} value an array holds the fields of a stream entry @returns {Node} */
function cell(value, isExpanded = false) {
  if (!Array.isArray(value)) {
    const text = data(value, isExpanded ? Infinity : undefined);
    return value instanceof Truncated
      ? el("div", {}, text, note(`${size(value.length)}, too long to show in full or edit`))
      : text;
  }
  const shown = pairs(value).slice(0, isExpanded ? 1000 : 5);
  const lines = shown.map(([field, value]) =>
    el("div", {}, el("span", "note", data(field), ": "), cell(value, isExpanded)),
  );
  const omitted = value.length / 2 - shown.length;
  return el("div", {}, ...lines, omitted > 0 && note(`and ${count(omitted)} more`));
}

/** @param {ViewContext} context @param {import("./editor.js").KeyEditor} editor */
export function collectionValue(context, editor) {
  const { key } = editor;
  const { noun, titles, searchLabel, page, fields, add, change, remove } = COLLECTIONS[editor.type];
  const input = searchBox(searchLabel);
  let search = "";

  /** @param {any[]} row */
  function actions(row) {
    const subject = () => row.length > 1 && el("p", {}, `${titles[0]} `, data(row[0], 4096));
    const view = () => dialog({ title: `View ${noun}`, body: [subject(), el("div", "value", cell(row.at(-1), true))] });
    const open =
      change && row.every((value) => typeof value === "string")
        ? button(
            "Edit",
            () => editor.edit(`Edit ${noun}`, fields(row), (input) => change(key, row, input), subject()),
            "quiet",
          )
        : button("View", view, "quiet");
    const discard = button("Remove", () => editor.remove(noun, data(row[0]), () => remove(key, row)), "quiet danger");
    return el("span", {}, open, discard);
  }

  function find() {
    search = input.value;
    pager.restart();
  }

  const columns = titles.map((title, at) => column(title, (row) => cell(row[at]), "element"));
  const pager = new Pager(
    context,
    (from, signal) => page({ session: context.session, key, search, from, signal }),
    (rows) => new Table([...columns, column("", actions, "actions")], empty(`No ${noun} found`)).show(rows),
  );
  const adding = button(
    `Add ${noun}`,
    () => editor.edit(`Add ${noun}`, fields(), (input) => add(key, input)),
    "primary",
  );
  input.oninput = () => input.value || find();
  return { element: el("div", "stack", form("tools", find, input, adding), pager.element), pager };
}
