// A line plot over time. Its legend shows the values at the pointer or arrow-key cursor, and else a summary or the latest.

import { POLL_MS } from "../client/poller.js";
import { el, fill, svg } from "./dom.js";
import { clock, size } from "./format.js";
import { card } from "./widgets.js";
/** @import { Point } from "../client/rates.js" */

/** The axes of figures that are polled, and that begin at zero. */
const POLLED = { gapMs: 3 * POLL_MS, spanMsMin: 60_000, fitsValues: false, time: clock };

/** A round top for the axis. @param {number} value @param {number} step between units */
function roundUp(value, step) {
  const unit = step ** Math.floor(Math.log(value) / Math.log(step));
  const multiples = [1, 10, 100].flatMap((power) => [1, 2, 3, 4, 6, 8].map((digit) => digit * power));
  return unit * (multiples.find((multiple) => multiple * unit >= value) ?? step);
}

/** Splits the points where readings are missing. @param {Point[]} points @param {string} field @param {number} gapMs */
function unbrokenRuns(points, field, gapMs) {
  /** @type {Point[][]} */
  const runs = [];
  points.forEach((point, at) => {
    if (Number.isNaN(point[field])) return;
    const before = points[at - 1];
    if (!before || Number.isNaN(before[field]) || point.time - before.time > gapMs) runs.push([]);
    runs.at(-1)?.push(point);
  });
  return runs;
}

export class Plot {
  #legend = el("div", "legend");
  #values = el("div", "axis-y");
  #times = el("div", "axis-x");
  #canvas = svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", tabindex: "0" });
  /** @type {Point[]} */
  #points = [];
  /** From 0 at the left edge to 100. @type {number | null} */
  #cursor = null;
  #series;
  #format;
  #axes;
  /** The values of the whole plot, by field. @type {Record<string, number> | undefined} */
  summary;

  /** @param {string} title @param {Record<string, string>} series labels by field @param {(value: unknown) => string} format */
  constructor(title, series, format, axes = POLLED) {
    this.#axes = axes;
    this.#series = Object.entries(series);
    this.#format = format;
    this.element = card(title, this.#legend, el("div", "plot", this.#values, this.#canvas, this.#times));
    this.#canvas.ariaLabel = `${title} over time`;
    this.#canvas.onpointermove = (event) => this.#moveCursor((100 * event.offsetX) / this.#canvas.clientWidth);
    this.#canvas.onpointerleave = this.#canvas.onblur = () => this.#moveCursor(null);
    this.#canvas.onkeydown = ({ key }) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
      if (step) this.#moveCursor(Math.max(0, Math.min(100, (this.#cursor ?? 100) + step)));
    };
  }

  /** @param {Point[]} points */
  show(points) {
    this.#points = points;
    const end = points.at(-1)?.time ?? Date.now();
    const start = Math.min(points[0]?.time ?? end, end - this.#axes.spanMsMin);
    const [bottom, top] = this.#valueRange();
    const x = (/** @type {Point} */ point) => (100 * (point.time - start)) / (end - start);
    const distance = (/** @type {Point} */ point) => Math.abs(x(point) - (this.#cursor ?? 100));
    const chosen = points.toSorted((a, b) => distance(a) - distance(b)).at(0);
    const hasCursor = this.#cursor !== null && chosen !== undefined;
    const grid = svg("path", {
      class: "gridlines",
      d: `M0 0H100M0 50H100M0 100H100${hasCursor ? `M${x(chosen)} 0V100` : ""}`,
    });
    const described = hasCursor ? chosen : (this.summary ?? chosen);
    const entries = this.#series.map(([field, label], index) =>
      el("span", `series-${index}`, `${label} `, el("b", {}, this.#format(described?.[field]))),
    );
    fill(this.#canvas, grid, ...this.#paths(x, bottom, top));
    fill(this.#legend, ...entries, hasCursor && el("time", {}, this.#axes.time(chosen.time)));
    fill(this.#values, ...[top, (top + bottom) / 2, bottom].map((value) => el("span", {}, this.#format(value))));
    fill(this.#times, ...[start, end].map((time) => el("span", {}, this.#axes.time(time))));
  }

  #valueRange() {
    const values = this.#series.flatMap(([field]) => this.#points.map((point) => point[field] || 0));
    if (!this.#axes.fitsValues) return [0, roundUp(Math.max(2, ...values), this.#format === size ? 1024 : 1000)];
    const [lowest, highest] = values.length > 0 ? [Math.min(...values), Math.max(...values)] : [0, 0];
    const margin = lowest === highest ? Math.abs(lowest) || 1 : 0;
    return [lowest - margin, highest + margin];
  }

  /** @param {(point: Point) => number} x @param {number} bottom @param {number} top */
  #paths(x, bottom, top) {
    const y = (/** @type {number} */ value) => (100 * (top - value)) / (top - bottom);
    return this.#series.flatMap(([field], index) =>
      unbrokenRuns(this.#points, field, this.#axes.gapMs).flatMap((run) => {
        const line = `M${run.map((point) => `${x(point)} ${y(point[field])}`).join("L")}h0`;
        const area = index === 0 && svg("path", { class: "area series-0", d: `${line}V100H${x(run[0])}` });
        return [area, svg("path", { class: `line series-${index}${run.length === 1 ? " lone" : ""}`, d: line })];
      }),
    );
  }

  /** @param {number | null} position */
  #moveCursor(position) {
    this.#cursor = position;
    this.show(this.#points);
  }
}
