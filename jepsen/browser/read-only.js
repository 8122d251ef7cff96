// The page on the HTTP port of a follower in an open cluster of two peers, which has nothing in it.

import assert from "node:assert/strict";
import { finish, inspect, killLeader, launch, nginx, open, rollcall, sees, setting } from "./support.js";

const browser = await launch();
const page = await open(browser, `http://${setting.http}/`);
await sees(page, "This cluster is open.");
await sees(page, "There is no group yet.");
await inspect(page, "overview-empty");
await page.getByRole("link", { name: "Nodes" }).click();
await sees(page, "No node has joined.");
await inspect(page, "nodes-empty");

// A filter is part of the URL.
await page.getByRole("link", { name: "History" }).click();
await page.getByLabel("Kind of event").fill("paused");
await page.keyboard.press("Enter");
await sees(page, "No event matches.");
assert.equal(new URL(page.url()).searchParams.get("kind"), "paused");
await inspect(page, "history-empty");
await page.goto(`http://${setting.http}/node?name=${encodeURIComponent("<img src=x>")}`);
await sees(page, "<img src=x>");
await inspect(page, "node-empty");

const env = { ROLLCALL_ENDPOINTS: setting.grpc };
const group = "[group]\nname = 'web.default'\npackage = 'acme/web'\n[policy]\napproval_required = true\n";
await rollcall(["group", "apply", "-f", "-"], env, group);
// The view stays live behind a proxy that replaces `Host` and removes a prefix.
await nginx(`location /peer/ { proxy_pass http://${setting.http}/; }`);
await page.goto(`http://${setting.proxy}/peer/rollout?group=web.default`);
await sees(page, "It has no target");
await inspect(page, "rollout-empty");
await rollcall(["rollout", "start", "web.default", "--to", "acme/web/1.0/20260101000000"], env);
await sees(page, "needs an approval");
assert.equal(await page.locator("form[method=post]").count(), 0);

await killLeader();
const warning = page.locator(".note", { hasText: "No majority of the peers is reachable." });
await warning.waitFor();

// The warning stays in view at the end of the page.
await page.setViewportSize({ width: 1200, height: 250 });
await page.locator("#part-stamp").scrollIntoViewIfNeeded();
const box = await warning.boundingBox();
assert.ok(box && box.y >= 0 && (await page.evaluate(() => scrollY)) > 100, JSON.stringify(box));

// The time stands still, also in a page that is loaded in a later second.
const asOf = await page.locator(".stamp time").innerText();
await page.waitForFunction((start) => Date.now() > start + 2000, Date.now());
assert.equal(await page.locator(".stamp time").innerText(), asOf);
await page.reload();
assert.equal(await page.locator(".stamp time").innerText(), asOf);
await inspect(page, "no-majority");
await finish(browser);
