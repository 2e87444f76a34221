// The terminal's input, with history and completion.

import { VERBATIM, button, el, fill } from "../ui/dom.js";
import { note } from "../ui/widgets.js";
import { complete } from "./completion.js";

const HISTORY_MAX = 200;
const CANDIDATES_MAX = 12;

export class LineEditor {
  input = el("input", { ...VERBATIM, className: "data", ariaLabel: "Command", autofocus: true, enterKeyHint: "send" });
  hints = el("div", "hints");
  #table = new Map();
  /** The line being typed, then earlier ones. */
  #history = [""];
  #age = 0;
  /** @type {string[]} */
  #candidates = [];
  #chosen = -1;

  constructor() {
    this.input.oninput = () => this.#suggest();
    this.input.onkeydown = (event) => {
      if (event.key === "Tab" && !event.shiftKey && this.#candidates.length > 0)
        this.#choose((this.#chosen + 1) % this.#candidates.length);
      else if (event.key === "ArrowUp") this.#recall(this.#age + 1);
      else if (event.key === "ArrowDown") this.#recall(this.#age - 1);
      else return;
      event.preventDefault();
    };
  }

  /** @param {Map<string, any>} table the reply of COMMAND DOCS */
  learn(table) {
    this.#table = table;
    this.#suggest();
  }

  /** Empties the input. @param {boolean} remembers whether the line enters the history */
  accept(remembers) {
    if (remembers && this.input.value !== this.#history[1])
      this.#history = ["", this.input.value, ...this.#history.slice(1, HISTORY_MAX)];
    this.#age = 0;
    this.input.value = "";
    this.#suggest();
  }

  /** @param {number} age */
  #recall(age) {
    if (!(age in this.#history)) return;
    if (this.#age === 0) this.#history[0] = this.input.value;
    this.#age = age;
    this.input.value = this.#history[age];
    this.#suggest();
  }

  #suggest() {
    this.#candidates = complete(this.#table, this.input.value).candidates;
    this.#chosen = -1;
    this.#draw();
  }

  /** @param {number} index */
  #choose(index, isFinal = this.#candidates.length === 1) {
    const line = this.input.value;
    this.input.value = line.slice(0, line.lastIndexOf(" ") + 1) + this.#candidates[index] + (isFinal ? " " : "");
    this.input.focus();
    this.#chosen = index;
    if (isFinal) this.#suggest();
    else this.#draw();
  }

  #draw() {
    const { usage, summary } = complete(this.#table, this.input.value);
    const first = Math.max(0, this.#chosen + 1 - CANDIDATES_MAX);
    const choices = this.#candidates.map((name, at) =>
      button(name, () => this.#choose(at, true), at === this.#chosen ? "primary" : ""),
    );
    fill(
      this.hints,
      el("div", "tools", ...choices.slice(first, first + CANDIDATES_MAX)),
      el("p", "data", usage),
      note(summary),
    );
  }
}
