// Reads the keyspace or a collection one page at a time.

import { fromText } from "../client/bytes.js";

export const PAGE_ROWS = 100;
/** A search pauses after this many SCAN steps, or about 2 million elements. */
const STEPS_MAX = 1000;
const STEP_ELEMENTS_MAX = 2000;

/** @typedef {{ rows: any[], next: any }} Page `next` is where the following page starts, or null after the last. */
/** @typedef {{ cursor: string | null, surplus: any[] }} ScanPosition */

/** Text without wildcards is searched for anywhere in a name. @param {string} search */
export const toPattern = (search) =>
  /[*?[]/.test(search) ? fromText(search) : `*${fromText(search).replaceAll("\\", "\\\\")}*`;

/**
 * @param {(cursor: string, count: number) => Promise<[string, any[]]>} scan
 * @param {AbortSignal} signal @param {ScanPosition} from @returns {Promise<Page>}
 */
export async function scanPage(scan, signal, from = { cursor: "0", surplus: [] }) {
  let [cursor, rows] = [from.cursor, [...from.surplus]];
  let count = PAGE_ROWS;
  for (let step = 0; cursor !== null && rows.length < PAGE_ROWS && step < STEPS_MAX; step++) {
    const [next, found] = await scan(cursor, count);
    signal.throwIfAborted();
    rows = [...new Set([...rows, ...found])];
    cursor = next === "0" ? null : next;
    if (found.length < PAGE_ROWS / 4) count = Math.min(2 * count, STEP_ELEMENTS_MAX);
  }
  const surplus = rows.splice(PAGE_ROWS);
  const isLast = cursor === null && surplus.length === 0;
  // Sorting one page of several would suggest that the names between its rows do not exist.
  if (isLast && from.cursor === "0") rows.sort();
  return { rows, next: isLast ? null : { cursor, surplus } };
}

/** @param {(first: number, last: number) => Promise<any[]>} range @param {number} first @returns {Promise<Page>} */
export async function rangePage(range, first) {
  const found = await range(first, first + PAGE_ROWS);
  const rows = found.slice(0, PAGE_ROWS).map((item, at) => [String(first + at), item].flat());
  return { rows, next: found.length > PAGE_ROWS ? first + PAGE_ROWS : null };
}
