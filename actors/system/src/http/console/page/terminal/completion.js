// Completion and syntax hints from the reply of COMMAND DOCS.

/** @typedef {Map<string, any>} Docs */

/** @param {Docs} docs @returns {Docs[]} */
const argumentsOf = (docs) => docs.get("arguments") ?? [];

/** @param {Docs} argument @returns {string} */
function syntax(argument) {
  const [type, token, flags = []] = ["type", "token", "flags"].map((field) => argument.get(field));
  const parts = argumentsOf(argument).map(syntax);
  let body = type === "pure-token" ? "" : (argument.get("display_text") ?? parts.join(type === "oneof" ? " | " : " "));
  if (type === "oneof" && (token || !flags.includes("optional"))) body = `<${body}>`;
  let text = [token, body].filter(Boolean).join(" ");
  if (flags.includes("multiple")) text += ` [${flags.includes("multiple_token") ? text : body} …]`;
  return flags.includes("optional") ? `[${text}]` : text;
}

/** @param {Docs} docs @returns {string[]} */
const keywords = (docs) =>
  argumentsOf(docs).flatMap((argument) => [argument.get("token") ?? [], keywords(argument)].flat());

/** The candidates for the last word of a line, and the usage of its command. @param {Map<string, Docs>} table @param {string} line */
export function complete(table, line) {
  const words = line.trimStart().toLowerCase().split(/ +/);
  const parent = table.get(words[0]);
  /** @type {Map<string, Docs> | undefined} */
  const subcommands = parent?.get("subcommands");
  const subcommand = subcommands?.get(`${words[0]}|${words[1]}`);
  const command = subcommand ?? parent;
  const last = words[words.length - 1].toUpperCase();
  let names = command && last ? keywords(command) : [];
  if (words.length === 1) names = last ? [...table.keys()] : [];
  else if (words.length === 2 && subcommands) names = [...subcommands.keys()].map((name) => name.split("|")[1]);
  const name = words.slice(0, subcommand ? 2 : 1).join(" ");
  return {
    candidates: [...new Set(names.map((name) => name.toUpperCase()))].filter((name) => name.startsWith(last)).sort(),
    usage: command ? [name.toUpperCase(), ...argumentsOf(command).map(syntax)].join(" ") : "",
    summary: command?.get("summary") ?? "",
  };
}
