// The terminal's output. It keeps only the newest entries and draws once per frame, so MONITOR cannot flood the page.

import { el, fill } from "../ui/dom.js";

const ENTRIES_MAX = 500;
const CHARACTERS_MAX = 2_000_000;

export class Transcript {
  #list = el("div");
  element = el("div", { className: "transcript data", role: "log", ariaLabel: "Output", tabIndex: 0 }, this.#list);
  /** @type {{ text: string, className: string, node?: HTMLElement }[]} */
  #entries = [];
  #characters = 0;
  #frame = 0;

  /** @param {string} text */
  print(text, className = "") {
    this.#entries.push({ text, className });
    this.#characters += text.length;
    while (this.#entries.length > ENTRIES_MAX || (this.#characters > CHARACTERS_MAX && this.#entries.length > 1)) {
      const [oldest] = this.#entries.splice(0, 1);
      this.#characters -= oldest.text.length;
      oldest.node?.remove();
    }
    this.#frame ||= requestAnimationFrame(() => this.#draw());
  }

  clear() {
    this.#entries = [];
    this.#characters = 0;
    fill(this.#list);
  }

  #draw() {
    this.#frame = 0;
    for (const entry of this.#entries) entry.node ??= this.#list.appendChild(el("div", entry.className, entry.text));
  }
}
