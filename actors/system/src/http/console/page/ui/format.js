// Numbers with units. A figure that is not known reads as a dash.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** @param {(value: number) => string} format @returns {(value: unknown) => string} */
const ifKnown = (format) => (value) => (Number.isFinite(Number(value ?? NaN)) ? format(Number(value)) : "–");

/** @param {number} step @param {string[]} units */
function scaled(step, units) {
  return ifKnown((value) => {
    let unit = 0;
    for (; value >= step && unit < units.length - 1; unit++) value /= step;
    return (value >= 1000 ? whole : rounded).format(value) + units[unit];
  });
}

export const count = ifKnown(whole.format);
export const compact = scaled(1000, ["", "k", "M", "G"]);
export const size = scaled(1024, [" B", " KiB", " MiB", " GiB", " TiB"]);
export const micros = scaled(1000, [" µs", " ms", " s"]);
export const percent = ifKnown((share) => `${(100 * share).toFixed(1)}%`);
export const dateTime = ifKnown((ms) => new Date(ms).toLocaleString("sv"));
export const clock = ifKnown((ms) => new Date(ms).toLocaleTimeString("sv"));

export const duration = ifKnown((seconds) => {
  const [d, h, min, s] = [seconds / 86400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  if (d > 0) return `${d} d ${h} h`;
  if (h > 0) return `${h} h ${min} min`;
  return min > 0 ? `${min} min ${s} s` : `${s} s`;
});

/** Only the largest unit. @param {number} seconds */
export const briefDuration = (seconds) => duration(seconds).split(" ", 2).join(" ");

/** @param {unknown} value @param {string} noun */
export const counted = (value, noun) =>
  `${count(value)} ${Number(value) === 1 ? noun : `${noun.replace(/ry$/, "rie")}s`}`;

/** What people call the types beyond the classic six, by the reply of TYPE. */
export const TYPE_LABELS = new Map([
  ["ReJSON-RL", "JSON"],
  ["TSDB-TYPE", "series"],
  ["array", "array"],
  ["vectorset", "vectors"],
  ["MBbloom--", "bloom"],
  ["MBbloomCF", "cuckoo"],
  ["CMSk-TYPE", "CMS"],
  ["TopK-TYPE", "top-k"],
  ["TDIS-TYPE", "t-digest"],
  ["trietype0", "suggest"],
]);
