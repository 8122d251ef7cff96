// What the browser tests share: Chromium, the checks of a view, and the CLI.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import axe from "axe-core";
import { chromium } from "playwright-core";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {import("playwright-core").Browser} Browser */

export const PATIENCE_MS = 60_000;

/**
 * What the Rust test has set up.
 * @type {Record<string, string>}
 */
export const setting = JSON.parse(process.argv[2]);

/** @type {import("node:child_process").ChildProcess[]} */
const children = [];
process.on("exit", () => {
  for (const child of children) child.kill();
});

/**
 * Script errors, violations of the content policy, dialogs and requests to other hosts.
 * @type {string[]}
 */
export const incidents = [];

/** Finds Chromium on the PATH, or where CHROMIUM says. */
export function launch() {
  const executablePath = process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString().trim();
  return chromium.launch({ executablePath, args: ["--no-proxy-server", "--disable-gpu"] });
}

/**
 * Opens a page with cookies of its own.
 * @param {Browser} browser
 * @param {string} url
 */
export async function open(browser, url) {
  const context = await browser.newContext({ viewport: { width: 1200, height: 800 } });
  context.setDefaultTimeout(PATIENCE_MS);
  context.on("weberror", (error) => incidents.push(String(error.error())));
  context.on("dialog", (dialog) => incidents.push(`dialog: ${dialog.message()}`));
  context.on("console", (message) => {
    if (message.text().includes("Content Security Policy")) incidents.push(message.text());
  });
  context.on("request", (request) => {
    if (new URL(request.url()).hostname !== "127.0.0.1") incidents.push(`request: ${request.url()}`);
  });
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

/**
 * Waits until the page shows a text.
 * @param {Page | import("playwright-core").Locator} where
 * @param {string | RegExp} text
 */
export function sees(where, text) {
  return where.getByText(text).filter({ visible: true }).first().waitFor();
}

/**
 * Checks a view with axe-core, wide in light mode and narrow in dark mode. SCREENSHOTS names a folder for pictures.
 * @param {Page} page
 * @param {string} name
 */
export async function inspect(page, name) {
  assert.equal(await page.locator("main img, main script").count(), 0, `${name}: markup has become elements`);
  await page.evaluate(`globalThis.axe || (() => { ${axe.source} })(); 0`);
  for (const [colorScheme, width] of /** @type {const} */ ([
    ["dark", 360],
    ["light", 1200],
  ])) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    if (process.env.SCREENSHOTS) {
      await page.screenshot({
        path: `${process.env.SCREENSHOTS}/${name}-${width}.png`,
        fullPage: true,
        caret: "initial",
      });
    }
    /** @type {axe.Result[]} */
    const violations = await page.evaluate(
      "axe.run({ preload: false, resultTypes: ['violations'] }).then((results) => results.violations)",
    );
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    assert.deepEqual(
      serious.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`),
      [],
      name,
    );
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, `${name} is too wide`);
  }
}

/**
 * Runs the CLI, and returns its output.
 * @param {string[]} words
 * @param {Record<string, string>} env
 * @param {string} input
 */
export async function rollcall(words, env, input = "") {
  const child = spawn(setting.cli, words, { env });
  child.stdin.on("error", () => {}).end(input);
  const [output, errors, [code]] = await Promise.all([
    child.stdout.toArray(),
    child.stderr.toArray(),
    once(child, "close"),
  ]);
  assert.equal(code, 0, `rollcall ${words.join(" ")}: ${errors.join("")}`);
  return output.join("").trim();
}

/**
 * Starts `rollcall dashboard`.
 * @param {string[]} words
 * @param {Record<string, string>} env
 */
export async function dashboard(words, env) {
  const child = spawn(setting.cli, ["dashboard", ...words], { env, stdio: ["ignore", "pipe", "ignore"] });
  children.push(child);
  const [link] = await once(createInterface(child.stdout), "line", { signal: AbortSignal.timeout(PATIENCE_MS) });
  return { link: String(link), stop: () => child.kill() };
}

/**
 * Starts nginx on the address `setting.proxy`.
 * @param {string} locations
 */
export async function nginx(locations) {
  const folder = mkdtempSync(`${setting.folder}/nginx-`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const server = `server { listen ${setting.proxy}; ${locations} }`;
  const config = `daemon off; pid pid; error_log stderr notice; events {} http { access_log off; ${paths.join(" ")} ${server} }`;
  writeFileSync(`${folder}/nginx.conf`, config);
  const child = spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  children.push(child);
  // nginx starts its workers after it has opened the port.
  await new Promise((resolve, reject) => {
    let log = "";
    child.stderr.on("data", (text) => {
      log += text;
      if (log.includes("start worker process")) resolve(undefined);
    });
    child.on("error", reject).on("close", () => reject(new Error(`nginx has ended: ${log}`)));
  });
  return { stop: () => child.kill() };
}

/** Asks the Rust test, which owns the peers. */
export async function killLeader() {
  console.log("kill the leader");
  await once(process.stdin, "data");
}

/** @param {Browser} browser */
export async function finish(browser) {
  await browser.close();
  assert.deepEqual(incidents, []);
  process.exit(0);
}
