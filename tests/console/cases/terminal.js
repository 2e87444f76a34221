// The command line.

import assert from "node:assert/strict";
import { browserTest } from "../fixture/browser.js";
import { until } from "../fixture/server.js";

browserTest("the terminal completes, recalls, confirms and hides passwords", async ({ server, tab, page }) => {
  await tab.open("terminal");
  const input = tab.labelled("Command");
  await input.fill("hset");
  await tab.sees("HSET key field value [field value …]");
  for (const [typed, completed] of Object.entries({
    hgeta: "HGETALL ",
    "config rew": "config REWRITE ",
    "set k v kee": "set k v KEEPTTL ",
  })) {
    await input.fill(typed);
    await input.press("Tab");
    assert.equal(await input.inputValue(), completed);
  }
  await tab.command("INCRBY n 9007199254740993", "(integer) 9007199254740993");
  await tab.command("auth someone hunter2", "WRONGPASS");
  await input.press("ArrowUp");
  assert.match(await input.inputValue(), /^INCRBY/);
  assert.doesNotMatch(await page.content(), /hunter2/);
  await tab.enter("Command", "flushall");
  await tab.submit("Cancel");
  await tab.command("DBSIZE", "(integer) 1");
  await tab.enter("Command", "flushall");
  await tab.submit("Run");
  await until(async () => (await server.call("DBSIZE")) === 0);
});

browserTest("the terminal runs transactions, subscriptions and blocking commands", async ({ server, tab, page }) => {
  await tab.open("terminal");
  await tab.command("MULTI", "OK");
  await tab.command("SELECT 2", "QUEUED");
  await tab.command('SET k "\\xff é"', "QUEUED");
  await tab.command("EXEC", "2) OK");
  await tab.sees("db2>");
  await tab.command("SUBSCRIBE news", "(integer) 1");
  await server.call("PUBLISH news hello");
  await tab.sees('"hello"');
  const areBlocked = async (count) => (await server.call("INFO clients")).includes(`blocked_clients:${count}`);
  await tab.enter("Command", "BLPOP jobs 0");
  await until(() => areBlocked(1));
  await page.keyboard.press("Control+c");
  await until(() => areBlocked(0));
  await tab.sees("Stopped.");
  await tab.command("GET k", '"\\xff \\xc3\\xa9"');
});
