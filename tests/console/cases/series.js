// The plot of a time series.

import assert from "node:assert/strict";
import { browserTest } from "../fixture/browser.js";

browserTest("a time series is plotted in buckets, with its labels and rules", async ({ server, tab }) => {
  await server.call("TS.CREATE heat LABELS room <b>cellar</b>");
  await server.call("TS.CREATE hourly");
  await server.call("TS.CREATERULE heat hourly AGGREGATION avg 3600000");
  const sample = (at) => `heat ${1_800_000_000_000 + at * 10_000} ${(at % 50) - 20}`;
  await server.call(`TS.MADD ${Array.from({ length: 3000 }, (_, at) => sample(at)).join(" ")}`);
  await tab.openKey("heat");
  for (const text of ["300 buckets of 99,967 ms", "<b>cellar</b>", "AVG of 3,600,000 ms"]) {
    await tab.sees(text, "Chosen key");
  }
  assert.equal(await tab.labelled("Samples over time").locator("path.line").count(), 3);
  assert.deepEqual(await tab.page.locator(".axis-y span").allTextContents(), ["29", "4.5", "-20"]);
  await tab.looksRight("series");

  await tab.labelled("Time span").selectOption({ label: "Last minute" });
  await tab.sees("7 buckets of 201 ms", "Chosen key");
});

browserTest("the axis of a series tells close values apart", async ({ server, tab }) => {
  await server.call("TS.ADD pressure 1800000000000 100001");
  await server.call("TS.ADD pressure 1800000001000 100009");
  await tab.openKey("pressure");
  await tab.sees("2 buckets", "Chosen key");
  assert.deepEqual(await tab.page.locator(".axis-y span").allTextContents(), ["100,009", "100,005", "100,001"]);
});
