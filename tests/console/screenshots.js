// Writes the pictures of docs/operators/console.md.

import { join } from "node:path";
import { after } from "node:test";
import { browserTest, closeBrowser } from "./fixture/browser.js";
import { startNodes } from "./fixture/nodes.js";
import { until } from "./fixture/server.js";
import { browseShop, stockShop } from "./fixture/shop.js";

const file = (name) => ({ path: join(import.meta.dirname, `../../docs/images/console-${name}.png`) });

browserTest("screenshots", async ({ server, tab, page }) => {
  await stockShop(server);
  await browseShop(server, 60);
  await Promise.all([browseShop(server, 4), tab.open()]);
  await page.screenshot(file("overview"));
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 1280, height: 640 });
  await tab.openKey("user:4");
  await tab.click("Tree");
  await tab.click("cache:");
  await tab.click("shop:");
  await tab.click("shop:orders:");
  await tab.settles();
  await page.screenshot(file("keys"));
  await page.emulateMedia({ colorScheme: "light" });
  await tab.click("stream shop:orders:eu");
  await tab.click("Consumer groups");
  await tab.settles();
  await page.screenshot(file("groups"));
});

browserTest("screenshot of a cluster", async ({ tab, page, t }) => {
  const names = ["db1", "db2", "db3", "db4", "db5", "db6"];
  const options = (at) =>
    `--cluster-enabled yes --cluster-groups 3 --availability-zone eu-${"abc"[at % 3]} --group-timeout-ms 3000`;
  const nodes = Object.values(await startNodes(t, names, options));
  await until(async () =>
    (await Promise.all(nodes.map((node) => node.call("INFO group")))).every((info) => /group_state:ok/.test(info)),
  );
  const roles = await Promise.all(nodes.map((node) => node.call("ROLE")));
  const primaries = nodes.filter((_, at) => roles[at][0] === "master");
  const write = (from, to) => {
    const keys = Array.from({ length: to - from }, (_, at) => `user:${from + at}`);
    // Each primary takes the keys of its own slots, and refuses the rest.
    return Promise.allSettled(primaries.flatMap((node) => keys.map((key) => node.call(`SET ${key} value`))));
  };
  for (let from = 0; from < 1000; from += 50) await write(from, from + 50);
  const move = async (slots, target) => {
    const id = await target.call("CLUSTER MYID");
    await Promise.any(primaries.map((node) => node.call(`CLUSTER MIGRATESLOTS SLOTSRANGE ${slots} NODE ${id}`)));
  };
  const ownsFirst = await Promise.all(
    primaries.map((node) => node.call("CLUSTER NODES").then((text) => /myself.* 0-/.test(text))),
  );
  const [second, third] = primaries.filter((_, at) => !ownsFirst[at]);
  await move("1000 1799", second);
  await until(async () => (await second.call("CLUSTER GETSLOTMIGRATIONS")).flat().includes("success"));
  await third.call("CLIENT PAUSE 60000 WRITE");
  await move("3000 3999", third);
  await page.setViewportSize({ width: 1280, height: 1080 });
  await page.goto(`${nodes[0].url}#cluster`);
  await tab.sees("running", "Migrations");
  await tab.sees("1,000", "Keys");
  const read = () => nodes.flatMap((node) => Array.from({ length: 20 }, () => node.call("DBSIZE")));
  for (const end = Date.now() + 5000; Date.now() < end; await page.waitForTimeout(50)) await Promise.all(read());
  await page.screenshot(file("cluster"));
});

after(closeBrowser);
