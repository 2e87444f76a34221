// One key: its properties, its actions and its value.

import { button, el } from "../ui/dom.js";
import { counted, duration, size } from "../ui/format.js";
import { Panel } from "../ui/loading.js";
import { badge, data, empty, note } from "../ui/widgets.js";
import { collectionValue } from "./collection.js";
import { KeyEditor } from "./editor.js";
import { stringValue } from "./string.js";
import { COLLECTIONS } from "./types.js";
/** @import { ViewContext } from "../ui/loading.js" */

/** @param {ViewContext} context @param {string} key @param {(key: string | null) => void} reopen after a change of name, type or existence */
export async function keyDetail(context, key, reopen) {
  const { session } = context;
  const type = await session.call("TYPE", key);
  if (type === "none") return empty("This key does not exist", "It may have expired or been deleted.");
  const { lengthCommand, noun } = COLLECTIONS[type] ?? { lengthCommand: "STRLEN", noun: "byte" };
  const editor = new KeyEditor(session, key, type, refresh);
  const value = (type === "string" ? stringValue : collectionValue)(context, editor);
  const properties = new Panel(context);
  const title = el("h2", { className: "grow", tabIndex: -1 }, badge(type), " ", data(key, 1000));
  let expiresAt = -1;

  /** A property that the user may not read is left out. @param {AbortSignal} signal */
  async function describe(signal) {
    const commands = [["TYPE"], [lengthCommand], ["PTTL"], ["MEMORY", "USAGE"]].map((command) => [...command, key]);
    const [typeNow, length, leftMs, bytes] = await session.pipeline(commands);
    if (typeNow !== type && !signal.aborted) reopen(key);
    expiresAt = leftMs >= 0 ? Date.now() + leftMs : -1;
    const expiry = leftMs >= 0 ? `expires in ${duration(leftMs / 1000)}` : leftMs === -1 && "no expiry";
    return note(
      [length >= 0 && counted(length, noun), bytes > 0 && `${size(bytes)} in memory`, expiry]
        .filter(Boolean)
        .join(" · "),
    );
  }

  async function refresh() {
    await Promise.all([properties.load(describe), value.pager.refresh()]);
    // The button that had the focus may have gone with its row.
    if (document.activeElement === document.body) title.focus({ preventScroll: true });
  }

  const actions = [
    button("Refresh", refresh),
    button("Expiry", () => editor.editExpiry(expiresAt - Date.now())),
    button("Rename", () => editor.rename().then((name) => name !== null && reopen(name))),
    button("Delete", () => editor.delete().then((isDeleted) => isDeleted && reopen(null)), "danger"),
  ];
  await refresh();
  return el(
    "div",
    "stack",
    el("div", "tools", title, el("div", "tools", ...actions)),
    properties.element,
    value.element,
  );
}
