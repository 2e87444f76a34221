// Shows one page, with buttons for its neighbours.

import { button, el } from "../ui/dom.js";
import { Panel } from "../ui/loading.js";
import { empty } from "../ui/widgets.js";

export class Pager {
  /** Where each page up to the current one starts. @type {any[]} */
  #starts = [undefined];
  #following = null;
  #previous = button("Previous", () => this.#starts.length > 1 && this.#go(this.#starts.slice(0, -1)));
  #next = button("Next", () => this.#following !== null && this.#go([...this.#starts, this.#following]));
  #number = el("span", "note");
  #controls = el("div", { className: "pager", hidden: true }, this.#previous, this.#number, this.#next);
  #panel;
  #read;
  #render;

  /**
   * @param {import("../ui/loading.js").ViewContext} context
   * @param {(from: any, signal: AbortSignal) => Promise<import("./pages.js").Page>} read @param {(rows: any[]) => Node} render
   */
  constructor(context, read, render) {
    this.#panel = new Panel(context);
    this.#read = read;
    this.#render = render;
    this.element = el("div", "stack", this.#panel.element, this.#controls);
    // A cursor does not outlive a restart of the server.
    context.session.addEventListener("reconnected", () => !this.#controls.hidden && this.restart(), context);
  }

  restart() {
    return this.#go([undefined]);
  }

  refresh() {
    return this.#go(this.#starts);
  }

  /** @param {any[]} starts */
  #go(starts) {
    return this.#panel.load(async (signal) => {
      const { rows, next } = await this.#read(starts.at(-1), signal);
      signal.throwIfAborted();
      this.#starts = starts;
      this.#following = next;
      // A button that is really disabled would lose the keyboard focus.
      this.#previous.ariaDisabled = String(starts.length === 1);
      this.#next.ariaDisabled = String(next === null);
      this.#number.textContent = `Page ${starts.length}`;
      this.#controls.hidden = starts.length === 1 && next === null;
      if (rows.length > 0 || this.#controls.hidden) return this.#render(rows);
      return next === null ? empty("Nothing more") : empty("No match so far", "Next continues the search.");
    });
  }
}
