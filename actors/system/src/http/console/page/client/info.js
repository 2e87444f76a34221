// Parses the text of INFO and CLIENT LIST.

/** @typedef {Record<string, string>} Fields */

/** @param {string} text @param {string} separator @param {string} sign @returns {Fields} */
export function parseFields(text, separator, sign) {
  const parts = text.split(separator).filter((part) => part.includes(sign));
  return Object.fromEntries(
    parts.map((part) => [part.slice(0, part.indexOf(sign)), part.slice(part.indexOf(sign) + 1)]),
  );
}

/**
 * The lines whose name matches, such as `db0:keys=1,expires=0`. The pattern's group becomes `name`.
 * @param {Fields} info @param {RegExp} pattern @returns {Fields[]}
 */
export function records(info, pattern) {
  return Object.entries(info).flatMap(([field, text]) => {
    const name = pattern.exec(field)?.[1];
    return name ? [{ ...parseFields(text, ",", "="), name }] : [];
  });
}

/** @template T @param {T[]} items @param {(item: T) => number | string} of */
export const sum = (items, of) => items.reduce((total, item) => total + Number(of(item)), 0);

/** @param {Fields} info */
export const databases = (info) => records(info, /^db(\d+)$/);

/** @param {Fields} info */
export const commandStats = (info) => records(info, /^cmdstat_(.+)/);

/** Bytes of the append-only file that are not yet on the disk. @param {Fields} info */
export const unsyncedBytes = (info) => Math.max(0, +info.aof_position - +info.aof_synced_position);
