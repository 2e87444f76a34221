// Reads the server's counters while the tab is visible, and keeps their recent history.
// The server's own history fills the time before the page opened, and the time in which it was hidden.

import { ConnectionLost, succeeded } from "./connection.js";
import { commandStats, parseFields } from "./info.js";
import { mergeHistograms, pointBetween } from "./rates.js";
import { isDenied } from "./resp.js";

export const POLL_MS = 2000;
const HISTORY_MS = 5 * 60_000;
const SECTIONS = "server clients memory persistence engine stats replication group cpu commandstats cluster keyspace";
const INFO = ["INFO", ...SECTIONS.split(" ")];

/** Dispatches "reading". A denied command is not repeated, because each refusal enters ACL LOG. */
export class Poller extends EventTarget {
  #session;
  /** @type {import("./rates.js").Reading | null} */
  #last = null;
  #mayReadHistograms = true;
  #readings = 0;
  #readAt = -Infinity;
  /** @type {import("./rates.js").Point[]} */
  points = [];
  /** @type {unknown} */
  error = null;

  /** @param {import("./session.js").Session} session */
  constructor(session) {
    super();
    this.#session = session;
    this.firstReading = this.#read();
    this.firstReading.then(() => this.#run());
  }

  get info() {
    return this.#last?.info;
  }

  /** Whether polling an administrative command might fill an audit trail. */
  get isAudited() {
    return !this.info || "audit_dropped_lines" in this.info;
  }

  async #run() {
    while (this.#session.state !== "ended" && !isDenied(this.error)) {
      // The first points come sooner, so that the rates do not open empty.
      await new Promise((resolve) => setTimeout(resolve, this.#readings < 3 && !this.error ? POLL_MS / 4 : POLL_MS));
      if (!document.hidden) await this.#read();
    }
  }

  async #read() {
    try {
      // Without names, the server would add up a histogram for every command that it knows.
      const used = commandStats(this.info ?? {}).map(({ name }) => name);
      const commands = this.#mayReadHistograms && !this.isAudited ? [INFO, ["LATENCY", "HISTOGRAM", ...used]] : [INFO];
      const [text, histograms] = await this.#session.pipeline(commands);
      if (isDenied(histograms)) this.#mayReadHistograms = false;
      succeeded([text]);
      const buckets = histograms instanceof Map ? mergeHistograms(histograms) : new Map();
      const reading = { info: parseFields(text, "\r\n", ":"), buckets };
      const point = this.#last && pointBetween(this.#last, reading);
      if (point) this.points = [...this.points.filter(({ time }) => time >= point.time - HISTORY_MS), point];
      this.#last = reading;
      this.#readings += 1;
      this.error = null;
      if (Date.now() - this.#readAt > 3 * POLL_MS) await this.#fillGaps();
      this.#readAt = Date.now();
    } catch (error) {
      if (!(error instanceof ConnectionLost)) this.error = error;
    }
    this.dispatchEvent(new Event("reading"));
  }

  async #fillGaps() {
    const lines = (await this.#session.ask("history"))?.split("\n").filter(Boolean) ?? [];
    const now = Date.now();
    const recorded = lines.map((line) => {
      const figures = Object.entries(parseFields(line, ",", "=")).map(([name, text]) => [name, Number(text)]);
      const { age_ms, ...point } = Object.fromEntries(figures);
      return { ...point, time: now - age_ms };
    });
    const missing = recorded.filter(({ time }) => this.points.every((own) => Math.abs(own.time - time) > POLL_MS / 2));
    this.points = [...missing, ...this.points].sort((a, b) => a.time - b.time);
  }
}
