// Deletes the keys that match a pattern: a preview, then a job that goes on while other views are used.

import { preview } from "../client/bytes.js";
import { isInCluster } from "../client/cluster.js";
import { ConnectionLost, succeeded } from "../client/connection.js";
import { isDenied, ReplyError } from "../client/resp.js";
import { dialog } from "../ui/dialog.js";
import { button, el, fill, select } from "../ui/dom.js";
import { bytesField } from "../ui/fields.js";
import { count, counted } from "../ui/format.js";
import { Panel } from "../ui/loading.js";
import { data, job, note } from "../ui/widgets.js";
import { byName, scanFilter } from "./pages.js";
import { TYPE_FILTERS } from "./types.js";
/** @import { Connection } from "../client/connection.js" */
/** @import { Session } from "../client/session.js" */

const NAMES_SHOWN = 50;
const STEP_KEYS = 4000;
/** One UNLINK holds all its shards, so it gets few keys. */
const UNLINK_KEYS = 250;
const TYPING_MS = 300;

/** Counts the matches of a pattern, and shows the first of them. */
class DeletionPreview {
  /** The search on the screen, once all its matches are counted. @type {{ pattern: string, type: string, total: number } | null} */
  shown = null;
  #status = el("p", { role: "status" });
  #names = el("div", { className: "value names", tabIndex: 0, ariaLabel: "Matching keys", hidden: true });
  #session;
  #scope;
  #panel;

  /** @param {import("../ui/loading.js").ViewContext} context */
  constructor(context) {
    this.#session = context.session;
    this.#scope = isInCluster(context.poller.info) ? " in this node's slots" : "";
    this.#panel = new Panel(context);
    this.element = el("div", "stack", this.#status, this.#names, this.#panel.element);
  }

  /** @param {() => { pattern: string, type: string }} read */
  search(read) {
    this.shown = null;
    this.#names.hidden = true;
    fill(this.#status);
    return this.#panel.load(async (signal) => {
      const { pattern, type } = read();
      if (!pattern)
        return note("Enter a pattern, such as session:*. Write \\ before a *, ?, [ or \\ that is part of a name.");
      await new Promise((resolve) => setTimeout(resolve, TYPING_MS));
      const total = await this.#count(pattern, type, signal);
      const [all] = await this.#session.pipeline([["DBSIZE"]]);
      if (total > 0 && total >= all) return el("p", "notice bad", `These are all keys of the database${this.#scope}.`);
      return total > NAMES_SHOWN ? note(`Only ${NAMES_SHOWN} of them are shown.`) : el("div");
    });
  }

  /** @param {string} pattern @param {string} type @param {AbortSignal} signal */
  async #count(pattern, type, signal) {
    const place = `in database ${this.#session.database}${this.#scope}`;
    const names = new Set();
    let total = 0;
    let cursor = "0";
    do {
      signal.throwIfAborted();
      const filter = scanFilter(pattern, type);
      const [next, found] = await this.#session.call("SCAN", cursor, "COUNT", STEP_KEYS, ...filter);
      signal.throwIfAborted();
      cursor = next;
      total += found.length;
      if (names.size < NAMES_SHOWN && found.length > 0) {
        for (const name of found.slice(0, NAMES_SHOWN - names.size)) names.add(name);
        fill(this.#names, ...[...names].sort(byName).map((name) => el("div", {}, data(name))));
        this.#names.hidden = false;
      }
      if (cursor === "0") this.shown = { pattern, type, total };
      const state = cursor === "0" ? `${total === 1 ? "matches" : "match"} ${place}.` : `found so far ${place}…`;
      fill(this.#status, el("strong", {}, counted(total, "key")), ` ${state}`);
    } while (cursor !== "0");
    return total;
  }

  get hasMatches() {
    return !this.#names.hidden;
  }
}

/** Runs on a connection of its own, so that it keeps its database. The session dispatches "deleted" at its end. */
class Deletion {
  #deleted = 0;
  #skipped = 0;
  #isStopped = false;
  #status = el("span", "grow");
  #progress = el("progress", { ariaLabel: "Deleted so far" });
  #control = button("Stop deleting", () => (this.#isStopped = true));
  #connection;

  /** @param {Connection} connection */
  constructor(connection) {
    this.#connection = connection;
  }

  /** @param {Session} session @param {number} database @param {{ pattern: string, type: string, total: number }} search */
  async run(session, database, { pattern, type, total }) {
    const subject = `${preview(pattern, 60).text}${type && ` of type ${type}`} in database ${database}`;
    const element = job(this.#status, this.#progress, this.#control);
    const running = new AbortController();
    addEventListener("beforeunload", (event) => event.preventDefault(), running);
    session.addEventListener("state", () => session.state === "ended" && this.#connection.close(), running);
    const report = () => {
      fill(this.#status, `Deleting ${subject}: ${counted(this.#deleted, "key")} so far…`);
      this.#progress.value = (this.#deleted + this.#skipped) / total;
    };
    const outcome = await this.#deleteAll(scanFilter(pattern, type), report).then(
      (isComplete) => (isComplete ? "" : " Stopped before the end."),
      (error) => ` Stopped: ${error.message}${error instanceof ConnectionLost ? " A few more may be deleted." : ""}`,
    );
    running.abort();
    this.#connection.close();
    const skipped = this.#skipped > 0 ? ` Kept ${count(this.#skipped)} that you may not delete here.` : "";
    fill(this.#status, `Deleted ${counted(this.#deleted, "key")} matching ${subject}.${skipped}${outcome}`);
    fill(
      element,
      this.#status,
      button("Dismiss", () => element.remove()),
    );
    session.dispatchEvent(new Event("deleted"));
  }

  /** Returns true if the scan has reached its end. @param {string[]} filter @param {() => void} report */
  async #deleteAll(filter, report) {
    let cursor = "0";
    do {
      report();
      /** @type {[string, unknown[]]} */
      const [next, found] = await this.#connection.call("SCAN", cursor, "COUNT", STEP_KEYS, ...filter);
      const keys = found.filter((key) => typeof key === "string");
      this.#skipped += found.length - keys.length;
      while (keys.length > 0 && !this.#isStopped) await this.#unlink(keys.splice(0, UNLINK_KEYS));
      if (this.#isStopped) return false;
      cursor = next;
    } while (cursor !== "0");
    return true;
  }

  /**
   * One forbidden key refuses the whole command, as several slots do in cluster mode. The keys are then tried one by one.
   * @param {string[]} keys
   */
  async #unlink(keys) {
    let replies = await this.#connection.pipeline([["UNLINK", ...keys]]);
    const hasSeveralSlots = replies[0] instanceof ReplyError && replies[0].code === "CROSSSLOT";
    if (isDenied(replies[0]) || hasSeveralSlots)
      replies = await this.#connection.pipeline(keys.map((key) => ["UNLINK", key]));
    for (const reply of replies) {
      if (typeof reply === "number") this.#deleted += reply;
      else if (isDenied(reply)) this.#skipped += 1;
    }
    succeeded(replies.filter((reply) => !isDenied(reply)));
  }
}

/** @param {import("../ui/loading.js").ViewContext} context @param {string} pattern @param {string} type the first choices */
export async function deleteByPattern(context, pattern, type) {
  const { session } = context;
  const closed = new AbortController();
  const matches = new DeletionPreview({ ...context, signal: AbortSignal.any([context.signal, closed.signal]) });
  const field = bytesField("Pattern", pattern);
  const search = () => matches.search(() => ({ pattern: field.read(), type: types.value }));
  const types = select("Type", TYPE_FILTERS, search, type);

  async function submit() {
    const { shown, hasMatches } = matches;
    if (!hasMatches) throw new Error("Nothing was deleted: the preview shows no key.");
    if (!shown) throw new Error("Nothing was deleted: the preview had not counted all matches.");
    const { database } = session;
    new Deletion(await session.connect("console-delete", database)).run(session, database, shown);
  }

  field.element.oninput = field.element.onchange = (event) => {
    // The checkbox converts the text in its own change handler.
    const isCheckbox = /** @type {HTMLInputElement} */ (event.target).type === "checkbox";
    if (isCheckbox === (event.type === "change")) search();
  };
  // Enter in a field would press Delete.
  field.element.onkeydown = (event) => event.key !== "Enter";
  search();
  const warning = note("Deleting cannot be undone. It goes on in the background while this tab is open.");
  const body = [field.element, el("label", "field", "Type", types), matches.element, warning];
  await dialog({ title: "Delete by pattern", body, action: "Delete matching keys", isDestructive: true, submit });
  closed.abort();
}
