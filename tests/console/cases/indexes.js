// Search indexes: the list, a schema, and queries.

import assert from "node:assert/strict";
import { browserTest } from "../fixture/browser.js";

const MARKUP = "<img src=x onerror=alert(1)>";
const VECTOR = "VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";

browserTest("an index shows its schema and its hits, as text and within the ACL", async ({ server, tab, page }) => {
  await server.call(`FT.CREATE books PREFIX 1 book: SCHEMA title TEXT year NUMERIC SORTABLE cover ${VECTOR}`);
  await server.call("FT.CREATE", MARKUP, "PREFIX", "1", "secret:", "SCHEMA", MARKUP, "TAG");
  const books = Array.from({ length: 30 }, (_, at) => `HSET book:${10 + at} title birds year ${1990 + at}`);
  await server.run(...books, "HSET book:bad year soon", "ACL SETUSER app on >pw ~book:* +@all");
  await server.call("HSET book:99 year 1177 title", `Conference ${MARKUP}`);
  await server.call("FT.SEARCH books birds");

  await tab.open("indexes");
  await tab.sees(/^31$/, tab.row("books"));
  await tab.sees("Ready", tab.row(MARKUP));
  await tab.row("books").getByRole("link").click();
  await tab.sees("SORTABLE", "Schema");
  await tab.sees("book:bad", "Definition");
  await tab.sees("31 hits", "Documents");
  await tab.click("Next");
  await tab.sees(`Conference ${MARKUP}`, "Documents");
  await tab.looksRight("indexes");
  await tab.enter("Query", "@year:[1");
  await tab.sees(/syntax error/i, "Documents");
  await tab.enter("Query", "@year:[0 1200]");
  await tab.sees(/^1 hit$/, "Documents");
  await page.getByRole("link", { name: "book:99" }).click();
  await tab.sees("1177", "Chosen key");

  await server.call("ACL SETUSER default off");
  await page.reload();
  await tab.signIn("app", "pw");
  await tab.visit("Indexes");
  await tab.sees(/^31$/, tab.row("books"));
  await page.evaluate((name) => (location.hash = `indexes?index=${encodeURIComponent(name)}`), MARKUP);
  await tab.sees("Not permitted.");
  assert.equal(await tab.labelled("Schema").count(), 0);
});
