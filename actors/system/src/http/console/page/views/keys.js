// Keys: the list beside the chosen key. A narrow screen shows one of the two.

import { enterDatabase, keyAddress } from "../keys/address.js";
import { keyDetail } from "../keys/detail.js";
import { createKey } from "../keys/editor.js";
import { keyList } from "../keys/list.js";
import { dialog } from "../ui/dialog.js";
import { button, el } from "../ui/dom.js";
import { bytesField } from "../ui/fields.js";
import { Panel } from "../ui/loading.js";
import { empty } from "../ui/widgets.js";
/** @import { ViewContext } from "../ui/loading.js" */

/** @param {ViewContext} context */
export async function keys(context) {
  const { session, query, tools } = context;
  await enterDatabase(context);
  const list = keyList(context, open);
  const detail = new Panel(context);
  const back = button("← All keys", () => open(null), "quiet narrow-only");
  const element = el(
    "div",
    "browser",
    list.element,
    el("section", { className: "card", ariaLabel: "Chosen key" }, back, detail.element),
  );

  /** @param {string | null} key */
  function open(key) {
    if (context.signal.aborted) return;
    history.replaceState(null, "", keyAddress(session.database, key));
    element.classList.toggle("has-key", key !== null);
    list.mark(key);
    detail.load(async (signal) =>
      key === null
        ? empty("No key chosen", "Choose a key to see and edit it.")
        : keyDetail({ ...context, signal }, key, reopen),
    );
  }

  /** @param {string | null} key */
  function reopen(key) {
    list.pager.refresh();
    open(key);
  }

  /** Needs neither the time nor the permission for SCAN. */
  async function openByName() {
    const name = bytesField("Name");
    if (await dialog({ title: "Open a key", body: [name.element], action: "Open", submit: name.read }))
      open(name.read());
  }

  const create = () => createKey(session).then((key) => key !== null && reopen(key));
  tools.append(button("Open by name", openByName), button("New key", create, "primary"));
  open(query.get("key"));
  return element;
}
