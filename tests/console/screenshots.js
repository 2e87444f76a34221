// Writes the pictures of docs/console.md.

import { join } from "node:path";
import { after } from "node:test";
import { browserTest, closeBrowser } from "./fixture/browser.js";
import { browseShop, stockShop } from "./fixture/shop.js";

const file = (name) => ({ path: join(import.meta.dirname, `../../docs/images/console-${name}.png`) });

browserTest("screenshots", async ({ server, tab, page }) => {
  await stockShop(server);
  await tab.open();
  await browseShop(server, 62);
  await page.screenshot(file("overview"));
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 1280, height: 560 });
  await tab.openKey("user:421");
  await tab.enter("Search keys", "user:42*");
  await tab.settles();
  await page.screenshot(file("keys"));
});

after(closeBrowser);
