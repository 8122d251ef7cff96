// A schedule in the dashboard and on a peer's page. Its agents accept no patches, so each occurrence leaves them.

import assert from "node:assert/strict";
import { dashboard, finish, inspect, launch, open, rollcall, sees, setting } from "./support.js";

/** More than fit on a phone. */
const OCCURRENCES = 12;

const env = { ROLLCALL_ENDPOINTS: setting.grpc, ROLLCALL_TIMEOUT: "60s" };
const browser = await launch();
const page = await open(browser, (await dashboard([], env)).link);
const start = new Date(Date.now() + 12 * 3_600_000).toISOString().slice(11, 16);
await rollcall(["schedule", "set", "nightly", "--start", start, "--length", "1h", "--time-zone", "UTC", "--yes"], env);
await sees(page.locator("#schedule-nightly"), `${start}:00 UTC`);
await page.locator("#schedule-nightly").getByRole("link", { name: "nightly" }).click();
await sees(page, "It has not run yet.");
const ofPeer = await open(browser, `http://${setting.http}/schedule?name=nightly`);

// Both pages follow the occurrences.
await rollcall(["node", "out", "node-1", "--reason", "repair"], env);
const results = '#totals [aria-label="incomplete"]';
for (let index = 0; index < OCCURRENCES; index++) {
  await rollcall(["schedule", "start", "nightly"], env);
  await Promise.all([page, ofPeer].map((each) => each.locator(results).nth(index).waitFor()));
}
assert.deepEqual(await ofPeer.getByRole("rowheader").allInnerTexts(), ["Result", "node-2", "node-1"]);
// No scan has said what the machines lack.
assert.equal(await page.locator('.picture [aria-label="unknown"]').count(), 2 * OCCURRENCES);
await inspect(page, "schedule");

// A phone shows the names and the newest occurrence.
await page.setViewportSize({ width: 360, height: 800 });
const links = page.locator("#row-node-2 a");
for (const link of [links.first(), links.last()]) {
  const box = await link.boundingBox();
  assert.ok(box && box.x >= 0 && box.x + box.width <= 360, JSON.stringify(box));
}

// Tab goes from name to name, and the arrow keys go from cell to cell.
await page.getByRole("link", { name: "Result", exact: true }).focus();
for (const key of ["Tab", "Tab", "End", "ArrowLeft", "ArrowUp", "Enter"]) await page.keyboard.press(key);
await sees(page.locator(".results tr:nth-child(2):target"), "agent accepts no patches");
assert.equal(new URL(page.url()).searchParams.get("node"), "node-2");
await inspect(page, "schedule-machine");

await page.getByRole("link", { name: "Overview" }).click();
await sees(page.locator("#schedule-nightly"), "incomplete");
await inspect(page, "overview-schedule");
await finish(browser);
