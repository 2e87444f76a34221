// The tree of a JSON document.

import assert from "node:assert/strict";
import { browserTest } from "../fixture/browser.js";

const branch = (tab, text) => tab.labelled("Document").locator("summary", { hasText: text });

browserTest("a JSON document opens branch by branch, and its text stays text", async ({ server, tab }) => {
  const markup = "<img src=x onerror=alert(1)>";
  const inner = { [markup]: markup, turned: "a\u202eb", long: `${"é".repeat(200)}end` };
  const name = JSON.stringify("q\"\\'\n]é");
  await server.call("JSON.SET doc $", `{"id":9007199254740993,"none":[],${name}:${JSON.stringify(inner)}}`);
  await tab.openKey("doc");
  await tab.sees("9007199254740993", "Document");
  await tab.sees("array, 0 elements", "Document");
  assert.equal(await tab.labelled("Document").getByText(markup).count(), 0);

  await branch(tab, "]é").click();
  await tab.sees(`"${markup}"`, "Document");
  await tab.sees('"a\\u202eb"', "Document");
  await branch(tab, "403 bytes").click();
  await tab.sees('éend"', "Document");
  await tab.looksRight("document");

  await server.call("JSON.SET doc $..turned true");
  await tab.click("Refresh", tab.labelled("Chosen key"));
  await tab.sees("true", "Document");
  await branch(tab, "]é").click();
  assert.equal(await tab.labelled("Document").getByText("turned").isVisible(), false);
});

browserTest("a large JSON document is read only as far as it is shown", async ({ server, tab }) => {
  const rows = Array.from({ length: 50_000 }, (_, at) => `row ${at}`);
  const names = Object.fromEntries(rows.slice(0, 10_001).map((row, at) => [`m${at}`, row]));
  await server.call("JSON.SET large $", JSON.stringify({ rows, names, text: "x".repeat(2_000_000) }));
  const sent = async () => Number((await server.call("INFO stats")).match(/total_net_output_bytes:(\d+)/)[1]);
  const before = await sent();
  await tab.openKey("large");
  await branch(tab, "50,000 elements").click();
  await tab.sees('"row 99"', "Document");
  await tab.click("Next", tab.labelled("Document"));
  await tab.sees('"row 199"', "Document");
  assert.equal(await tab.labelled("Document").locator(".leaf").count(), 100);

  await branch(tab, "10,001 members").click();
  await tab.enter("Member name", "m9000");
  await tab.sees('"row 9000"', "Document");
  await branch(tab, "2,000,000 bytes").click();
  await tab.sees("too long to show", "Document");
  assert.ok((await sent()) - before < 300_000);
});
