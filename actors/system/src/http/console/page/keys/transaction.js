// Applies an edit only if what it replaces is still as it was shown.

import { ConnectionLost, succeeded } from "../client/connection.js";
/** @import { Command } from "../client/resp.js" */

/** @typedef {{ read: Command, is: unknown, otherwise: string }} Condition */
/** @typedef {{ conditions?: Condition[], writes: Command[] }} Edit */

/** A write to another part of the key also aborts the transaction, so it is tried again. */
const ATTEMPTS = 20;
const CHANGED = "Nothing was saved: this has changed on the server since it was shown. Refresh the key and try again.";
const UNKNOWN =
  "The connection was lost before the reply, so the change may have been applied. Refresh the key to see.";

/** @param {Command} read @param {unknown} is @returns {Condition} */
export const unchanged = (read, is) => ({ read, is, otherwise: CHANGED });

/** @param {string} noun @param {Command} read @param {unknown} is @returns {Condition} */
export const absent = (noun, read, is = 0) => ({ read, is, otherwise: `This ${noun} exists already.` });

/** @param {import("../client/session.js").Session} session @param {string} key @param {Edit} edit @returns {Promise<any[]>} */
export async function transact(session, key, { conditions = [], writes }) {
  // On the shared connection, the polling would end up inside the transaction.
  const connection = await session.connect("console-edit");
  try {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      // The writes are sent only after MULTI has succeeded, or they would run unguarded.
      const [, ...found] = succeeded(
        await connection.pipeline([["WATCH", key], ...conditions.map(({ read }) => read), ["MULTI"]]),
      );
      const broken = conditions.find(({ is }, at) => found[at] !== is);
      if (broken) throw new Error(broken.otherwise);
      const replies = await connection.pipeline([...writes, ["EXEC"]]).catch((error) => {
        throw error instanceof ConnectionLost ? new Error(UNKNOWN) : error;
      });
      const results = succeeded(replies).at(-1);
      if (results) return succeeded(results);
    }
    throw new Error("Nothing was saved: the key changes too often for a safe edit. Use the terminal.");
  } finally {
    connection.close();
  }
}
