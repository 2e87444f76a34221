// Plots a time series. The server reduces it to a few hundred buckets, so its size does not matter to the page.

import { pairs } from "../client/resp.js";
import { el, select } from "../ui/dom.js";
import { count, counted, dateTime } from "../ui/format.js";
import { Panel } from "../ui/loading.js";
import { Plot } from "../ui/plot.js";
import { data, facts, note } from "../ui/widgets.js";
/** @import { ViewContext } from "../ui/loading.js" */

const BUCKETS = 300;
/** Each span in milliseconds ends at the last sample. */
const SPANS = [
  ["Infinity", "All samples"],
  ["604800000", "Last 7 days"],
  ["86400000", "Last day"],
  ["3600000", "Last hour"],
  ["60000", "Last minute"],
];

/** Samples may be negative, and lie any time apart. */
const RECORDED = { spanMsMin: 1, fitsValues: true, time: dateTime };

/** A pause of more than this many usual steps is a gap in the data. */
const GAP_STEPS = 3;

/** The latest time of a `Date`. */
const TIME_MS_MAX = 8.64e15;

/** Writes values with enough digits to tell these apart. @param {number[]} values */
function formatFor(values) {
  const [size, spread] = [Math.max(0, ...values.map(Math.abs)), Math.max(...values) - Math.min(...values)];
  const sharedDigits = spread > 0 ? Math.min(11, Math.max(0, Math.floor(Math.log10(size / spread)))) : 0;
  const notation = size >= 1e15 ? "scientific" : sharedDigits > 0 ? "standard" : "compact";
  const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 + sharedDigits, notation });
  return (/** @type {unknown} */ value) => (Number.isFinite(value) ? digits.format(Number(value)) : "–");
}

/** @typedef {{ time: number, avg: number, min: number, max: number, samples: number }} Bucket */

/** The median time from one bucket with samples to the next. @param {Bucket[]} buckets */
function usualStepMs(buckets) {
  const steps = buckets.slice(1).map(({ time }, at) => time - buckets[at].time);
  return steps.sort((a, b) => a - b)[Math.floor((steps.length - 1) / 2)] ?? Infinity;
}

/** The mean, lowest and highest of all samples. @param {Bucket[]} buckets */
function summaryOf(buckets) {
  const total = buckets.reduce((sum, { samples }) => sum + samples, 0);
  return {
    avg: total > 0 ? buckets.reduce((sum, { avg, samples }) => sum + avg * (samples / total), 0) : NaN,
    min: Math.min(...buckets.map(({ min }) => min)),
    max: Math.max(...buckets.map(({ max }) => max)),
  };
}

/** @param {any} reply a map, or an array of pairs @returns {any[][]} */
const entriesOf = (reply) => (reply instanceof Map ? [...reply] : reply);

/** @param {Record<string, any>} info */
function description(info) {
  const labels = entriesOf(info.labels).map(([name, value]) => el("div", {}, data(name), " = ", data(value)));
  const rules = entriesOf(info.rules)
    .map((rule) => rule.flat())
    .map(([key, ms, aggregator]) => el("div", {}, data(key), `: ${aggregator} of ${count(ms)} ms`));
  return facts({
    Samples: count(info.totalSamples),
    Retention: Number(info.retentionTime) > 0 && `${count(info.retentionTime)} ms`,
    Labels: labels.length > 0 && el("div", {}, ...labels),
    Source: info.sourceKey !== null && data(info.sourceKey),
    Rules: rules.length > 0 && el("div", {}, ...rules),
  });
}

/** @param {ViewContext} context @param {import("./editor.js").KeyEditor} editor */
export function seriesValue(context, { key }) {
  const panel = new Panel(context);
  const refresh = () => panel.load(describe);
  const span = select("Time span", SPANS, refresh);

  /** @param {Record<string, any>} info */
  async function plot(info) {
    const last = Number(info.lastTimestamp);
    if (last > TIME_MS_MAX) return note("The times of this series are too large to plot.");
    const from = Math.max(Number(info.firstTimestamp), last - Number(span.value));
    const bucketMs = Math.floor((last - from) / BUCKETS) + 1;
    const options = ["ALIGN", "start", "AGGREGATION", "avg,min,max,count", String(bucketMs)];
    /** @type {unknown[][]} */
    const rows = await context.session.call("TS.RANGE", key, String(from), String(last), ...options);
    const points = rows
      .map((row) => row.map(Number))
      .map(([time, avg, min, max, samples]) => ({ time, avg, min, max, samples }));
    const shown = points.filter((point) => Object.values(point).every(Number.isFinite));
    const format = formatFor(shown.flatMap(({ min, max }) => [min, max]));
    const axes = { ...RECORDED, gapMs: GAP_STEPS * usualStepMs(shown) };
    const view = new Plot("Samples", { avg: "Mean", min: "Lowest", max: "Highest" }, format, axes);
    view.summary = summaryOf(shown);
    view.show(shown);
    return el("div", "stack", view.element, note(`${counted(rows.length, "bucket")} of ${count(bucketMs)} ms`));
  }

  async function describe() {
    const reply = await context.session.call("TS.INFO", key);
    const info = Object.fromEntries(reply instanceof Map ? reply : pairs(reply));
    const samples = Number(info.totalSamples) > 0 ? await plot(info) : note("This series has no samples.");
    return el("div", "stack", samples, description(info));
  }

  return { element: el("div", "stack", el("div", "tools", span), panel.element), refresh };
}
