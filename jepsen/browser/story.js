// A secure cluster: a bad release pauses and is aborted, a second person approves a good one, and the leader dies.

import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Webhook } from "standardwebhooks";
import { listen } from "./receiver.js";
import { dashboard, finish, inspect, killLeader, launch, open, rollcall, sees, setting } from "./support.js";

/** @typedef {import("playwright-core").Page} Page */

const env = { XDG_CONFIG_HOME: `${setting.folder}/admin`, ROLLCALL_TIMEOUT: "60s" };
const markup = setting.markup;
const hostile = `${markup} <!channel> @here`;

/** @param {string[]} words */
const asAnn = (...words) => rollcall(words, env);
/** @param {number} version */
const start = (version) =>
  asAnn("rollout", "start", "web.default", "--to", `acme/web/1.${version}/20260101000000`, "--reason", hostile);
/** @param {Page} page */
const buttons = (page) => page.locator(".action summary").allInnerTexts();
/** @param {Page} page @param {string} status */
const hasStatus = (page, status) => sees(page.locator("h1"), status);

const [signed, slack] = [await listen(), await listen()];
const verifier = new Webhook(await rollcall(["notify", "add", "pager"], env, signed.url));
/** @typedef {{ type: string, data: Record<string, string> }} SignedEvent */
/** @type {SignedEvent[]} */
const events = [];
// A signature is valid for only five minutes, and the story may take longer.
signed.onMessage(({ body, headers }) => {
  events.push(/** @type {SignedEvent} */ (verifier.verify(body, headers)));
  assert.throws(() => verifier.verify(body.replace("rollcall.", "Rollcall."), headers), /signature/);
});
await rollcall(["notify", "add", "chat", "--format", "slack", "--kinds", "needs_approval"], env, slack.url);

const browser = await launch();
const annsDashboard = await dashboard(["--endpoints", setting.leaderFirst], env);
const ann = await open(browser, annsDashboard.link);
const bob = await open(browser, (await dashboard(["--context", "bob", "--endpoints", setting.leaderFirst], env)).link);
const vic = await open(browser, (await dashboard(["--context", "vic"], env)).link);
const home = ann.url();

// The open overview shows the pause. The rollout's view has the cause.
await sees(ann, "No concerns");
const bad = await start(2);
await sees(ann.locator(".needs"), "is paused");
await sees(ann.locator(".needs"), "rollcall rollback web.default");
assert.match(await ann.title(), /\d concerns?/);
await inspect(ann, "overview-failed");
await ann.locator(".needs").getByRole("link", { name: bad }).first().click();
await hasStatus(ann, "paused");
assert.equal(await ann.locator("pre").innerText(), `migrating\n${markup}</pre> disk full`);
await sees(ann.locator(".units"), markup);
await sees(ann.locator("table"), hostile);
assert.deepEqual(await buttons(ann), ["Roll back", "Retry", `Skip node-2 in ${bad}`, "Stop"]);

// A viewer has no buttons, and the peers refuse what the viewer posts.
await sees(vic.locator(".needs"), "is paused");
for (const view of [`rollout?id=${bad}`, "node?name=node-2", "nodes", "history", ""]) {
  await vic.goto(new URL(`./${view}`, vic.url()).href);
  assert.equal(await vic.locator("form[method=post]").count(), 0, view);
  assert.doesNotMatch(await vic.locator("main").innerText(), /hook_failed|step_failed|fence \d/, view);
  if (view === "nodes") await sees(vic.getByRole("row").filter({ hasText: "node-2" }), "failed");
  if (/^(node|history)/.test(view)) await inspect(vic, `${view.split("?")[0]}-failed`);
}
const form = { action: "abort", rollout: bad, revision: "999999" };
const posted = await vic.request.post(new URL("./act", vic.url()).href, { form, headers: { accept: "text/plain" } });
assert.equal(posted.status(), 403);
assert.match(await posted.text(), /role_missing/);

// Another site on this machine knows the address, and Ann's browser sends it her cookie. Another user has no cookie.
const otherSite = createServer((_, response) => {
  const fields = Object.entries(form).map(([name, value]) => `<input name=${name} value=${value}>`);
  response.setHeader("content-type", "text/html");
  response.end(`<form method=post action=${home}act>${fields.join("")}<button>Win</button></form>`);
});
await once(otherSite.listen(0, "127.0.0.1"), "listening");
const lured = await ann.context().newPage();
await lured.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (otherSite.address()).port}/`);
await lured.getByRole("button").click();
await sees(lured, "Requests from other sites are refused");
await lured.close();
assert.equal((await fetch(`${home}act`, { method: "POST", body: new URLSearchParams(form) })).status, 401);
assert.equal((await fetch(annsDashboard.link)).status, 401);
await hasStatus(ann, "paused");

// Ann aborts by keyboard. Updates keep her form, her text and her focus.
await ann.locator(".do-abort summary").focus();
await ann.keyboard.press("Enter");
await ann.keyboard.press("Tab");
await ann.keyboard.type("disk is ");
writeFileSync(`${setting.folder}/node-3/sick`, "");
await sees(ann.locator(".members"), "<script>alert(2)</script>");
await inspect(ann, "rollout-failed");
rmSync(`${setting.folder}/node-3/sick`);
await ann.getByText("<script>alert(2)</script>").waitFor({ state: "hidden" });
await ann.keyboard.type("full");
await sees(ann, "rollcall rollback web.default --reason 'disk is full'");
await ann.keyboard.press("Enter");
await sees(ann.locator("#outcome"), "Done: ");
await hasStatus(ann, "rolled back");
await inspect(ann, "rollout-aborted");
assert.doesNotMatch(await ann.locator("main").innerText(), /hook_failed|rolled_back/);
await sees(ann.getByRole("row").filter({ hasText: "abort" }), "disk is full");

// Ann starts a good release, which only Bob can approve.
const policy = "[group]\nname = 'web.default'\n[policy]\napproval_required = true\n";
writeFileSync(`${setting.folder}/approval.toml`, policy);
await asAnn("group", "apply", "-f", `${setting.folder}/approval.toml`);
await ann.goto(`${home}rollout?group=web.default`);
await vic.goto(new URL("./node?name=node-1", vic.url()).href);
const good = await start(3);
await hasStatus(ann, "awaiting approval");
assert.deepEqual(await buttons(ann), ["Deny", "Stop"]);
await sees(bob.locator(".needs"), "needs an approval");
assert.deepEqual(await buttons(bob), ["Approve", "Deny"]);
await sees(bob.locator(".needs .changes"), "1.1 → 1.3");
await inspect(ann, "rollout-approval");
await bob.locator(".do-approve summary").click();
await bob.locator(".do-approve").getByLabel("Reason").fill(hostile);
await bob.getByRole("button", { name: `Approve ${good}` }).click();
await sees(bob.locator("#outcome"), "Done: ");

// The open view of a node gets its new events.
await sees(vic.locator(".events"), `node-1 got the token of ${good}`);

// Both pages use the leader, which dies in the middle of the rollout.
await sees(ann.locator(".member").filter({ hasText: "node-2" }), "installing");
await inspect(ann, "rollout-busy");
await inspect(bob, "overview-busy");
const peer = (await ann.locator(".stamp").innerText()).match(/peer \d+ /)?.[0] ?? assert.fail("no peer");
await killLeader();
await hasStatus(ann, "succeeded");
assert.ok(!(await ann.locator(".stamp").innerText()).includes(peer), "another peer serves the page");
await sees(ann.getByRole("row").filter({ hasText: "bob" }), hostile);
await sees(bob.getByRole("row").filter({ hasText: peer.trim() }), "unreachable");

// The receivers have got every message, in order.
await signed.atLeast(6);
assert.deepEqual(
  events.map(({ type, data }) => `${type} ${data.rollout_id} ${data.status}`),
  [
    `rollcall.paused ${bad} paused`,
    `rollcall.resolved ${bad} rolling_back`,
    `rollcall.finished ${bad} rolled_back`,
    `rollcall.needs_approval ${good} awaiting_approval`,
    `rollcall.resolved ${good} running`,
    `rollcall.finished ${good} succeeded`,
  ],
);
assert.match(
  events[0].data.cause,
  /^update r\d+ of web\.default to .* is paused; node-2 has failed: hook_failed.* disk full$/,
);
assert.equal(events[0].data.command, "rollcall logs web.default node-2 --hook install");
const { text } = JSON.parse((await slack.atLeast(1))[0].body);
assert.match(text, new RegExp(`&lt;!channel&gt;.*\\nNext: run .rollcall rollout approve ${good}`));
assert.match(text, /it changes the version: 1.1 → 1.3/);
assert.doesNotMatch(text, /[<>]|@here/);

// Without its server, the page says how old its data is.
annsDashboard.stop();
await sees(ann, /Not live: this data is from \d{4}-/);
await finish(browser);
