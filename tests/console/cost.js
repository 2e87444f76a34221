// Measures the server's CPU time at rest, and with each view that polls open while metrics are scraped. Linux only.

import { readFileSync, readdirSync } from "node:fs";
import { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { browserTest, closeBrowser } from "./fixture/browser.js";
import { stockShop } from "./fixture/shop.js";

const SECONDS = 30;

function cpuSeconds({ pid }) {
  const nanos = readdirSync(`/proc/${pid}/task`).map((task) =>
    parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "utf8")),
  );
  return nanos.reduce((a, b) => a + b) / 1e9;
}

async function measure({ server, tab }) {
  await stockShop(server);
  await server.call("DEBUG POPULATE 1000000");
  await Promise.all(Array.from({ length: 100 }, () => server.connect()));
  for (const view of [null, "overview", "clients", "commands"]) {
    if (view) await tab.open(view);
    await sleep(view ? 3000 : 20_000);
    const before = cpuSeconds(server.process);
    const scraper = view && setInterval(() => fetch(`${server.url}metrics`).then((page) => page.text()), 1000);
    await sleep(1000 * SECONDS);
    clearInterval(scraper);
    console.log(
      `${view ?? "closed"}: ${((100 * (cpuSeconds(server.process) - before)) / SECONDS).toFixed(3)}% of a core`,
    );
  }
}

browserTest("cost", measure, { serverOptions: "--appendonly no --save 86400 1" });
after(closeBrowser);
