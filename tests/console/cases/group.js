// The view of a group, with three real nodes.

import assert from "node:assert/strict";
import { browserTest } from "../fixture/browser.js";
import { startNodes } from "../fixture/nodes.js";
import { until } from "../fixture/server.js";

const NAMES = ["a", "b", "c"];

browserTest("a single node offers no view of a group or a cluster", async ({ tab, page }) => {
  await tab.open("group");
  await tab.sees("This node is not in a group");
  assert.equal(await page.getByRole("link", { name: /^(Group|Cluster)$/ }).count(), 0);
  await tab.open("cluster");
  await tab.sees("This node is not in a cluster");
});

browserTest(
  "the view of a group follows a failover and the loss of the majority",
  async ({ tab, page, t }) => {
    const nodes = await startNodes(t, NAMES);
    const primaryIn = (info) => /group_state:ok.*group_primary:(\w+)/s.exec(info)?.[1];
    const primary = await until(() => nodes.a.call("INFO group").then(primaryIn));
    const [watched, other] = NAMES.filter((name) => name !== primary);
    const row = (name) => tab.row(`127.0.0.1:${nodes[name].port}`);
    const epoch = () => tab.labelled("Group").locator("dt:text('Epoch') + dd").textContent();

    await nodes[primary].call("CONFIG SET group-durability async");
    await page.goto(`${nodes[primary].url}#durability`);
    await tab.sees("A failover loses what has not reached the successor");
    await nodes[primary].call("CONFIG SET group-durability replicated");
    await tab.sees("2 of 3 members have their writes in their files");
    await nodes[primary].call("CONFIG SET group-durability quorum");

    await page.goto(`${nodes[watched].url}#durability`);
    await tab.sees("2 of 3 members have their writes on disk");
    await tab.sees("always, for the quorum");
    await tab.visit("Group");
    await tab.sees("2 of 3 members", "Group");
    await tab.sees(/^replica$/, "This node");
    await tab.sees(/^primary$/, row(primary));
    await tab.sees(/^member$/, row(other));
    await tab.sees(/^0 B$/, row(other));
    await tab.looksRight("Group");

    await nodes[other].call("CONFIG SET maxmemory 1gb");
    await tab.sees("Settings of safety differ");

    const firstEpoch = +(await epoch());
    await nodes[primary].kill();
    await tab.sees("A node of the group is down");
    await tab.sees(/^down$/, row(primary));
    assert.doesNotMatch(await row(primary).textContent(), /\d B|NaN/);
    await until(async () => +(await epoch()) > firstEpoch);

    await nodes[other].kill();
    await tab.visit("Overview");
    await tab.sees("cannot reach a majority");
  },
  { viewport: { width: 360, height: 740 } },
);

browserTest("a group's page claims no primary and no state that it cannot know", async ({ tab, page, t }) => {
  const nodes = await startNodes(t, NAMES);
  const primary = await until(
    async () => /group_state:ok.*group_primary:(\w+)/s.exec(await nodes.a.call("INFO group"))?.[1],
  );
  await page.goto(`${nodes[primary].url}#group`);
  await tab.sees(/^ok$/, "Group");
  await Promise.all(NAMES.filter((name) => name !== primary).map((name) => nodes[name].kill()));
  await tab.sees("cannot reach a majority");
  await tab.sees(/^unknown$/, "Group");
  await tab.sees("last primary", tab.row(`127.0.0.1:${nodes[primary].port}`));
  await tab.looksRight("No majority");
  await tab.visit("Replication");
  await tab.sees(/^unknown$/, "Primary");

  await tab.visit("Group");
  await nodes[primary].kill();
  await tab.sees("The state is unknown");
  assert.equal(await page.getByText(/^online$/).count(), 0);
});
