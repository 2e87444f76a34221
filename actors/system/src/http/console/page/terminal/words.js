// Splits a command line into arguments, and recognises commands that need care.

import { fromEscaped, fromText } from "../client/bytes.js";

const WORD = /[ \t]*(?:"((?:\\.|[^"\\])*)"|'((?:\\'|[^'])*)'|([^ \t"'][^ \t]*))(?:[ \t]+|$)/sy;

/** @type {[RegExp, string][]} */
const WARNINGS = [
  [/^FLUSHALL /, "deletes every key in every database"],
  [/^FLUSHDB /, "deletes every key in this database"],
  [/^SWAPDB /, "exchanges two databases for all clients"],
  [/^SHUTDOWN /, "stops the server"],
  [/^(REPLICAOF|SLAVEOF|FAILOVER) /, "changes this server's role, and can replace all its data"],
  [/^(FUNCTION (FLUSH|DELETE|RESTORE)|SCRIPT FLUSH) /, "can remove code that applications call"],
  [/^ACL (DELUSER|LOAD) /, "can remove users and close their connections"],
  [/^CLIENT (KILL|PAUSE) /, "interrupts other clients"],
  [/^DEBUG /, "can stall or crash the server"],
  [/^KEYS /, "reads every key while other commands wait"],
];
const SECRET = /^(AUTH|ACL SETUSER|(HELLO|MIGRATE)(?= .* AUTH2? )|CONFIG SET(?= .*(PASS|AUTH) ))(?= )/s;

/** Double quotes take escapes such as \n and \xff. Single quotes are literal. @param {string} line */
export function splitWords(line) {
  const words = [];
  for (WORD.lastIndex = 0; WORD.lastIndex < line.length;) {
    const match = WORD.exec(line);
    if (!match) throw new Error("A quote must be closed, and followed by a space.");
    const [, double, single, bare] = match;
    words.push(double === undefined ? fromText(bare ?? single.replaceAll("\\'", "'")) : fromEscaped(double));
  }
  return words;
}

/** @param {string[]} words */
const normalised = (words) => `${words.join(" ").toUpperCase()} `;

/** Why the command needs a confirmation, if it does. @param {string[]} words */
export const warningFor = (words) => WARNINGS.find(([pattern]) => pattern.test(normalised(words)))?.[1];

/** The command's name if its arguments may hold a password. @param {string[]} words */
export const secretCommand = (words) => SECRET.exec(normalised(words))?.[0];
