// Terminal: a command line. Its output, history and connection last for the session.

import { LineEditor } from "../terminal/line-editor.js";
import { Runner } from "../terminal/runner.js";
import { Transcript } from "../terminal/transcript.js";
import { secretCommand, splitWords, warningFor } from "../terminal/words.js";
import { confirm } from "../ui/dialog.js";
import { button, el, form } from "../ui/dom.js";
/** @import { Session } from "../client/session.js" */
/** @import { ViewContext } from "../ui/loading.js" */

/** @type {WeakMap<Session, ReturnType<typeof createTerminal>>} */
const terminals = new WeakMap();

/** @param {Session} session */
function createTerminal(session) {
  const transcript = new Transcript();
  const editor = new LineEditor();
  const runner = new Runner(session, transcript, () => {
    prompt.textContent = runner.prompt;
    editor.input.placeholder = runner.isWaiting ? "Waiting for the reply. Ctrl+C stops." : "";
  });
  const prompt = el("span", "data unbroken", runner.prompt);

  async function submit() {
    const line = editor.input.value.trim();
    if (!line || runner.isWaiting) return;
    const words = splitWords(line);
    const [warning, secret] = [warningFor(words), secretCommand(words)];
    if (warning && !(await confirm("Run this command?", "Run", [el("bdi", "data", line), ` ${warning}.`]))) return;
    transcript.print(`${runner.prompt} ${secret ? `${secret} (redacted)` : line}`, "request");
    transcript.element.scrollTop = 0;
    editor.accept(!secret);
    runner.run(words);
  }

  function loadCommandTable() {
    session.call("COMMAND", "DOCS").then(
      (table) => editor.learn(table),
      (error) => transcript.print(`Completion is not available: ${error.message}`, "note"),
    );
  }

  editor.input.addEventListener("keydown", ({ ctrlKey, key }) => {
    if (ctrlKey && key === "c" && editor.input.selectionStart === editor.input.selectionEnd) runner.stop();
  });
  transcript.print("Tab completes. ↑ recalls. Ctrl+C ends a blocking command or a subscription.", "note");
  session.addEventListener("reconnected", loadCommandTable);
  loadCommandTable();
  const line = form(
    "command-line",
    () => submit().catch((error) => transcript.print(error.message, "error")),
    prompt,
    editor.input,
  );
  return {
    element: el("div", "card terminal", transcript.element, line, editor.hints),
    controls: [button("Stop", () => runner.stop()), button("Clear", () => transcript.clear())],
  };
}

/** @param {ViewContext} context */
export function terminal({ session, tools }) {
  const own = terminals.get(session) ?? createTerminal(session);
  terminals.set(session, own);
  tools.append(...own.controls);
  return own.element;
}
