// Reads the server's counters while the tab is visible, and keeps their recent history.

import { ConnectionLost, succeeded } from "./connection.js";
import { commandStats, parseFields } from "./info.js";
import { mergeHistograms, pointBetween } from "./rates.js";
import { isDenied } from "./resp.js";

export const POLL_MS = 2000;
const HISTORY_MS = 5 * 60_000;
const INFO = "INFO server clients memory persistence stats replication cpu commandstats keyspace".split(" ");

/** Dispatches "reading". A denied command is not repeated, because each refusal enters ACL LOG. */
export class Poller extends EventTarget {
  #session;
  /** @type {import("./rates.js").Reading | null} */
  #last = null;
  #mayReadHistograms = true;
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
      // The first points come sooner, so that the plots do not open empty.
      await new Promise((resolve) =>
        setTimeout(resolve, this.points.length < 2 && !this.error ? POLL_MS / 4 : POLL_MS),
      );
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
      this.error = null;
    } catch (error) {
      if (!(error instanceof ConnectionLost)) this.error = error;
    }
    this.dispatchEvent(new Event("reading"));
  }
}
