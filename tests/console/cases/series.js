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

browserTest("the legend of a series covers all samples, and a gap is left empty", async ({ server, tab }) => {
  const hours = [0, 1, 2, 3, 36, 37, 38, 39];
  const values = [2, -7, 19, 4, 1, 2, 0, 3];
  for (const [at, hour] of hours.entries()) {
    await server.call(`TS.ADD heat ${1_800_000_000_000 + hour * 3_600_000} ${values[at]}`);
  }
  await tab.openKey("heat");
  await tab.sees("8 buckets", "Chosen key");
  const legend = tab.page.locator(".legend span");
  const plot = tab.labelled("Samples over time");
  assert.deepEqual(await legend.allTextContents(), ["Mean 3", "Lowest -7", "Highest 19"]);
  assert.equal(await plot.locator("path.line.series-0").count(), 2);
  await tab.looksRight("series-gap");
  await plot.press("ArrowRight");
  assert.deepEqual(await legend.allTextContents(), ["Mean 3", "Lowest 3", "Highest 3"]);
});

browserTest(
  "series and the other later types have plain badges, and the filter finds each",
  async ({ server, tab }) => {
    const writes = {
      series: "TS.ADD KEY 1 1",
      JSON: "JSON.SET KEY $ 1",
      array: "ARSET KEY 0 a",
      vectors: "VADD KEY VALUES 1 1 a",
      bloom: "BF.ADD KEY a",
      cuckoo: "CF.ADD KEY a",
      CMS: "CMS.INITBYDIM KEY 9 2",
      "top-k": "TOPK.RESERVE KEY 2",
      "t-digest": "TDIGEST.CREATE KEY",
      suggest: "FT.SUGADD KEY a 1",
    };
    for (const [label, write] of Object.entries(writes)) await server.call(write.replace("KEY", `my-${label}`));
    await tab.openKey("my-series");
    await tab.looksRight("badges");
    for (const label of Object.keys(writes)) {
      await tab.labelled("Filter by type").selectOption({ label });
      await tab.page.waitForFunction(
        (only) => [...document.querySelectorAll(":not(h2) > .badge")].map((badge) => badge.textContent).join() === only,
        label,
      );
    }
  },
);
