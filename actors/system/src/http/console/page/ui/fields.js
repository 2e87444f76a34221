// Labelled inputs that read back as bytes.

import { fromEscaped, fromText, toEscaped, toText } from "../client/bytes.js";
import { VERBATIM, el } from "./dom.js";

/** @typedef {{ element: HTMLElement, read(): import("../client/bytes.js").Bytes }} Field */

/** @param {string} label @param {Partial<HTMLInputElement>} properties @returns {Field} */
export function textField(label, properties) {
  const input = el("input", { ...VERBATIM, ...properties });
  return { element: el("label", "field", label, input), read: () => fromText(input.value) };
}

/** Takes any bytes. Those that a text field would change are edited as escapes. @param {string} label @returns {Field} */
export function bytesField(label, bytes = "", rows = 1) {
  const asText = (/** @type {string} */ bytes) => (rows === 1 && bytes.includes("\n") ? null : toText(bytes));
  const properties = { ...VERBATIM, className: "data", ariaLabel: label, value: asText(bytes) ?? toEscaped(bytes) };
  const input = rows === 1 ? el("input", properties) : el("textarea", { ...properties, rows });
  const escapes = el("input", { type: "checkbox", checked: asText(bytes) === null });
  const problem = el("span", { className: "note", role: "status" });
  escapes.onchange = () => {
    try {
      const converted = escapes.checked ? toEscaped(fromText(input.value)) : asText(fromEscaped(input.value));
      if (converted === null) throw new Error("These bytes can be edited only with escapes.");
      input.value = converted;
      problem.textContent = "";
    } catch (error) {
      escapes.checked = true;
      problem.textContent = /** @type {Error} */ (error).message;
    }
  };
  return {
    element: el("div", "field", label, input, el("label", "check", escapes, "Escapes (\\x00)"), problem),
    read: () => (escapes.checked ? fromEscaped : fromText)(input.value),
  };
}
