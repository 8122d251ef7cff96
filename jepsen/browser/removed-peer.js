// The dashboard shows a step in progress. Its peer is removed from the cluster, and keeps running.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dashboard, finish, launch, open, rollcall, sees, setting } from "./support.js";

const browser = await launch();
const { link } = await dashboard([], { ROLLCALL_ENDPOINTS: setting.endpoints });
const page = await open(browser, link);
await page.goto(new URL("rollout?group=web.default", page.url()).href);
await sees(page.locator(".member"), "installing");
const usesFirstPeer = async () => (await page.locator(".stamp").innerText()).includes(`peer ${setting.firstPeer} `);
assert.ok(await usesFirstPeer());

const atSecondPeer = { ROLLCALL_ENDPOINTS: setting.endpoints.split(",")[1], ROLLCALL_TIMEOUT: "60s" };
await rollcall(["cluster", "remove-peer", setting.firstPeer], atSecondPeer);
writeFileSync(`${setting.folder}/go`, "");
await sees(page.locator("h1"), "succeeded");
assert.ok(!(await usesFirstPeer()), "another peer serves the page");
await finish(browser);
