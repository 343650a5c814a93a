// Uses the status page in Chromium, during an incident with 300 alerts and a dead node. `main.rs` runs the cluster.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";

import { INTAKE_TOKEN, notify, post, storm } from "./alerts.mjs";
import { SCREENS, inspect } from "./inspect.mjs";
import { reserveAddress, startAgent, startBrowser, startNginx, stopAll, variable, waitFor } from "./programs.mjs";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {{ name: string, url: string, token?: string }} Site */

const TOKEN = "the-token-of-the-browser-tests";
const READ_TOKEN = "the-read-token-of-the-browser-tests";
const NODES = variable("NODES").split(",");
const DEAD_NODE = new URL(NODES[NODES.length - 1]).host;
const NODE_IS_DOWN = `${DEAD_NODE} is down`;
const DEPLOYMENT = { id: "1", kind: "deployment", message: "Version 4.2 is live.", resource: { cluster: "orders" } };

const ALERTS = `
  [[source]]
  type = "alertmanager"
  resolve_timeout = "1h"

  [[integration]]
  name = "ops"
  sink = "webhook"
  url = "${variable("ACCEPTING_WEBHOOK")}"
  group_by = ["alertname"]
  group_wait = "1s"`;

const INCIDENT = `
  ${ALERTS}

  [[integration]]
  name = "strict"
  sink = "webhook"
  url = "${variable("REJECTING_WEBHOOK")}"
  route = [{ match = 'alertname="BackupFailed"' }]

  [detector.memory-usage]
  open = { above = 0.5 }

  [[source]]
  type = "kurrentdb"
  cluster = "orders"
  nodes = ${JSON.stringify(NODES)}
  gossip_interval = "2s"
  metrics_interval = "5s"
  physical_cores = 4
  physical_memory = "64GiB"`;

/** @type {Site} */
const direct = { name: "direct", url: "" };
/** @type {Site} */
const proxied = { name: "nginx", url: "", token: TOKEN };
const sites = process.env.NGINX ? [direct, proxied] : [direct];
const browser = await startBrowser();

before(async () => {
  direct.url = await startAgent(`[status]\nlisten = "127.0.0.1:0"\n${INCIDENT}`);
  if (sites.includes(proxied)) proxied.url = await startBehindNginx();
  for (const site of sites) {
    await post(site.url, storm(60));
    await notify(site.url, DEPLOYMENT);
    await waitFor("readings", async () => (await read(site, "clusters")).includes("memory"));
  }
  await fetch(variable("KILL_LAST_NODE"));
  for (const site of sites) {
    await waitFor("the dead node", async () => (await read(site, "issues?q=cluster-consensus")).includes(DEAD_NODE));
  }
});

after(async () => {
  await browser.close();
  await stopAll();
});

/** Starts an agent with tokens behind the configuration of nginx that the manual shows. Returns the public URL. */
async function startBehindNginx() {
  const status = `[status]\nlisten = "127.0.0.1:0"\ntoken = "${TOKEN}"\nread_token = "${READ_TOKEN}"`;
  const agent = await startAgent(`${status}\n[intake]\ntoken = "${INTAKE_TOKEN}"\n${INCIDENT}`);
  const manual = readFileSync(new URL("../../../docs/reference/status-page.md", import.meta.url), "utf8");
  const [, start, end] = manual.match(/```nginx\n([^`]*)http:\/\/127\.0\.0\.1:2115([^`]*)```/) ?? assert.fail("no example");
  const address = await reserveAddress();
  await startNginx(address, start + agent + end);
  return `http://${address}/tidegate`;
}

/**
 * Returns a response of the API as text.
 * @param {Site} site
 * @param {string} path
 */
async function read(site, path) {
  const headers = site.token ? { authorization: `Bearer ${site.token}` } : undefined;
  return (await fetch(`${site.url}/api/v1/${path}`, { headers })).text();
}

/**
 * Defines a test with a new session. It also fails if a script fails, or if a request leaves the sub-path.
 * @param {Site} site
 * @param {string} name
 * @param {(page: Page) => Promise<void>} steps
 * @param {import("playwright-core").BrowserContextOptions} options
 */
function visit(site, name, steps, options = {}) {
  test(name, async (context) => {
    const page = await browser.newPage({ viewport: SCREENS.desktop, ...options });
    context.after(() => page.close());
    page.setDefaultTimeout(20_000);
    /** @type {string[]} */
    const faults = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("console", (line) => line.text().includes("Content Security Policy") && faults.push(line.text()));
    page.on("request", (request) => request.url().startsWith(`${site.url}/`) || faults.push(request.url()));
    await page.goto(`${site.url}/`);
    if (site.token) await logIn(page, site.token);
    await steps(page);
    assert.deepEqual(faults, []);
  });
}

/**
 * @param {Page} page
 * @param {string} token
 */
async function logIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Log out" }).waitFor();
}

/**
 * Checks that one issue is muted, whose row has `text`, and ends the mute.
 * @param {Page} page
 * @param {Site} site
 * @param {string} text
 */
async function endOnlyMute(page, site, text) {
  await page.locator("#mutes").waitFor();
  await page.goto(`${site.url}/?view=muted`);
  assert.equal(await page.getByRole("heading", { level: 1 }).innerText(), "1 muted issue");
  assert.equal(await page.locator(".row", { hasText: text }).count(), 1);
  await page.getByRole("button", { name: "End mute" }).click();
  await page.locator("#mutes").waitFor({ state: "detached" });
}

describe("an incident", { concurrency: true }, () => {
  for (const site of sites) {
    describe(site.name, { concurrency: false }, () => defineTests(site));
  }
});

/** @param {Site} site */
function defineTests(site) {
  visit(site, "the dead node and all five groups are visible without scrolling", async (page) => {
    const node = page.locator(".row", { hasText: NODE_IS_DOWN });
    const groups = page.locator(".row", { hasText: "60 issues" });
    assert.equal(await node.count(), 1);
    assert.equal(await groups.count(), 5);
    for (const row of [node, ...(await groups.all())]) {
      const box = await row.boundingBox();
      assert.ok(box && box.y + box.height <= SCREENS.desktop.height, `${await row.innerText()} is at ${box?.y}`);
    }
  });

  visit(site, "any alert is found and muted in three actions", async (page) => {
    await page.getByLabel("Filter").fill("search-047");
    await page.getByRole("heading", { name: "1 open issue found" }).waitFor();
    await page.locator(".row").getByRole("link", { name: /^Mute/ }).click();
    await page.getByRole("button", { name: "2 h" }).click();
    await endOnlyMute(page, site, "search-047");
  });

  const withoutJavaScript = { javaScriptEnabled: false };
  visit(site, "the same works without JavaScript", async (page) => {
    await page.getByLabel("Filter").fill("api-013");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "1 open issue found" }).waitFor();
    await page.locator(".row").getByRole("link", { name: /^Mute/ }).click();
    await page.getByRole("button", { name: "30 min" }).click();
    await endOnlyMute(page, site, "api-013");
  }, withoutJavaScript);

  visit(site, "an alert is acknowledged with the keyboard, and its history shows that", async (page) => {
    await page.keyboard.press("/");
    await page.keyboard.type("worker-005");
    await page.getByRole("heading", { name: "1 open issue found" }).waitFor();
    await page.keyboard.press("Escape");
    await page.keyboard.press("j");
    await page.keyboard.press("a");
    await page.getByLabel("Your name").fill("Anna");
    await page.keyboard.press("Enter");
    await page.locator(".row", { hasText: "acknowledged by Anna" }).locator(".summary").click();
    await page.locator(".history").getByText("Anna").first().waitFor();
  });

  visit(site, "a new alert and its failed delivery appear without a reload", async (page) => {
    await page.getByText("Live", { exact: true }).waitFor();
    const labels = { alertname: "BackupFailed", severity: "warning" };
    await post(site.url, [{ labels, annotations: { summary: "The nightly backup has failed" } }]);
    await page.locator(".row", { hasText: "The nightly backup has failed" }).locator("[data-reach=partial]").waitFor();
  });

  visit(site, "an integration is tested", async (page) => {
    await page.getByRole("link", { name: "Integrations", exact: true }).click();
    await page.getByRole("button", { name: "Send a test message to ops" }).click();
    await page.getByText("ops has accepted the test message.").waitFor();
    await page.getByRole("button", { name: "Send a test message to strict" }).click();
    await page.getByRole("alert").getByText("The test failed.").waitFor();
  });

  visit(site, "every page is accessible and fits the screen, light and dark", async (page) => {
    const linkOf = async (/** @type {string} */ text, /** @type {string} */ link) =>
      (await page.locator(".row", { hasText: text }).locator(link).first().getAttribute("href")) ?? "";
    await page.goto(`${site.url}/?q=memory-usage+instance="${DEAD_NODE}"`);
    const memory = await linkOf("Memory", ".summary");
    await page.goto(`${site.url}/`);
    const pages = {
      issues: "./",
      "issue-with-chart": memory,
      members: await linkOf("CheckoutErrors", ".summary"),
      "invalid-filter": `./?q=${encodeURIComponent('job=~"("')}`,
      issue: await linkOf(NODE_IS_DOWN, ".summary"),
      acknowledge: await linkOf("CheckoutErrors", "[data-key=a]"),
      "mute-all": "selection/mute",
      "new-mute": "mutes/new?cluster=orders",
      "plan-mute": "mutes/plan?labels=job=checkout",
      closed: "./?view=closed",
      clusters: "clusters",
      cluster: "clusters/orders",
      timeline: "clusters/orders/timeline",
      integrations: "integrations",
      notifications: "notifications",
      guide: "guide",
      "not-found": "issues/unknown",
    };
    const problems = [];
    for (const [name, path] of Object.entries(pages)) {
      const response = await page.goto(new URL(path, `${site.url}/`).href);
      const isError = ["invalid-filter", "not-found"].includes(name);
      if (response?.ok() === isError) problems.push(`${name}: status ${response.status()}`);
      problems.push(...(await inspect(page, site, name)));
    }
    assert.ok(problems.length === 0, problems.join("\n"));
  });

  if (!site.token) return;
  visit(site, "a login keeps the page, and the read token offers no changes", async (page) => {
    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByLabel("Token").waitFor();
    await page.goto(`${site.url}/clusters/orders`);
    await page.getByLabel("Token").fill("wrong");
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("alert").waitFor();
    assert.deepEqual(await inspect(page, site, "login"), []);
    await logIn(page, READ_TOKEN);
    assert.equal(page.url(), `${site.url}/clusters/orders`);
    await page.getByRole("link", { name: "Issues", exact: true }).click();
    await page.locator(".row", { hasText: NODE_IS_DOWN }).waitFor();
    assert.equal(await page.getByRole("link", { name: /^(Mute|Acknowledge) / }).count(), 0);
  });
}

describe("a phone in Tokyo", () => {
  /** @type {Site} */
  const site = { name: "phone", url: "" };
  const screen = { width: 390, height: 844 };
  const phone = { viewport: screen, hasTouch: true, isMobile: true, timezoneId: "Asia/Tokyo" };
  const description = "The payment provider times out, so customers cannot complete their orders.";
  const alerts = storm(80).slice(0, 80).map((alert) => ({ ...alert, annotations: { ...alert.annotations, description } }));
  before(async () => {
    site.url = await startAgent(`[status]\nlisten = "127.0.0.1:0"\n${ALERTS}`);
    await post(site.url, alerts);
  });

  visit(site, "shows the cause of 80 alerts and Acknowledge without scrolling", async (page) => {
    const findGroup = async () => {
      /** @type {{ items: { episode: string, key: { kind: string } }[] }} */
      const { items } = JSON.parse(await read(site, "issues"));
      return items.find((issue) => issue.key.kind === "alert-group");
    };
    await page.goto(`${site.url}/issues/${(await waitFor("the group", findGroup)).episode}`);
    const button = page.getByRole("button", { name: "Acknowledge" });
    for (const element of [page.getByText(description), page.getByText("Notified: ops."), button]) {
      const box = await element.first().boundingBox();
      assert.ok(box && box.y + box.height <= screen.height, `${element} is at ${box?.y}`);
    }
    assert.deepEqual(await inspect(page, site, "group"), []);
    await page.getByLabel("Your name").fill("Anna");
    await button.click();
    await page.getByRole("button", { name: "Take back" }).waitFor();
    await page.getByRole("link", { name: "Unacknowledged 0" }).waitFor();
  }, phone);

  visit(site, "plans a mute for tomorrow, extends it and ends it", async (page) => {
    const tomorrow = new Date(Date.now() + 86_400_000).toLocaleDateString("sv", { timeZone: phone.timezoneId });
    await page.getByRole("link", { name: "Mutes", exact: true }).click();
    await page.getByRole("link", { name: "New mute" }).click();
    await page.getByLabel("Matchers").fill('instance=~"checkout-00.*"');
    await page.getByLabel("Start in Asia/Tokyo").fill(`${tomorrow}T20:00`);
    await page.getByLabel("Duration").fill("1h30m");
    await page.getByLabel("Your name").fill("Anna");
    await page.getByRole("button", { name: "Preview" }).click();
    await page.getByText("It covers 9 open issues now").waitFor();
    await page.getByRole("button", { name: "Create mute" }).click();
    await page.getByText(`from ${tomorrow} 20:00:00 GMT+9 until ${tomorrow} 21:30:00 GMT+9, by Anna`).waitFor();
    assert.ok((await read(site, "mutes")).includes(`${tomorrow}T11:00:00`));
    assert.deepEqual(await inspect(page, site, "mutes"), []);
    await page.getByRole("button", { name: "Extend" }).click();
    await page.getByText("22:30:00 GMT+9, by Anna, extended by Anna").waitFor();
    await page.getByRole("button", { name: "End mute" }).click();
    await page.getByText("No mute is active or planned.").waitFor();
  }, phone);

  visit(site, "shows the totals of the closed alerts", async (page) => {
    await post(site.url, alerts.map((alert) => ({ ...alert, endsAt: new Date().toISOString() })));
    // The totals are saved a moment later. A page that connects in between gets its next update after 30 s.
    const hasTotals = async () => (await (await fetch(`${site.url}/?view=closed`)).text()).includes('"figure">80<');
    await waitFor("the totals", hasTotals);
    await page.getByRole("link", { name: "Closed" }).click();
    await page.getByRole("row", { name: /^CheckoutErrors 80 / }).waitFor();
    assert.deepEqual(await inspect(page, site, "review"), []);
  }, phone);
});

describe("10,000 alerts that form no groups", () => {
  /** @type {Site} */
  const site = { name: "large", url: "" };
  before(async () => {
    site.url = await startAgent(`[status]\nlisten = "127.0.0.1:0"\n${ALERTS}`);
    await post(site.url, Array.from({ length: 10_000 }, (_, index) => ({ labels: { alertname: `Rule${index}` } })));
  });

  visit(site, "have small pages", async (page) => {
    assert.match(await page.title(), /^10,?000 open issues/);
    const sizes = await page.evaluate(() => {
      const files = [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")];
      const loaded = /** @type {PerformanceResourceTiming[]} */ (files).filter((file) => file.initiatorType !== "fetch");
      return loaded.map((file) => file.decodedBodySize);
    });
    assert.ok(sizes.reduce((sum, size) => sum + size) < 100_000, `${sizes} bytes`);
    const first = await page.locator(".summary").first().innerText();
    await page.getByRole("link", { name: "Next page" }).click();
    await page.getByRole("link", { name: "All issues" }).waitFor();
    assert.notEqual(await page.locator(".summary").first().innerText(), first);
  });
});

visit(direct, "a chart shows the value under a finger", async (page) => {
  await page.locator(".cards").getByRole("link", { name: "orders", exact: true }).click();
  // The dead node has no current value, and its random port can sort it first.
  const chart = page.locator(".trend:not(.old)").getByRole("img", { name: /^memory: / }).first();
  const box = (await chart.boundingBox()) ?? assert.fail("no chart");
  await chart.tap({ position: { x: box.width - 2, y: 10 } });
  assert.match(await page.locator(".pointer").innerText(), /^\d\d:\d\d:\d\d: [\d.]+ %/);
}, { viewport: SCREENS.phone, hasTouch: true });

visit(direct, "the first paint is at most 100 ms later than that of an empty page", async (page) => {
  let empty = Infinity;
  let issues = Infinity;
  // Other programs can delay a single attempt.
  for (let attempt = 0; attempt < 30 && !(issues < empty + 100); attempt++) {
    empty = Math.min(empty, await firstPaint(page, `${direct.url}/health/live`));
    issues = Math.min(issues, await firstPaint(page, `${direct.url}/`));
  }
  assert.ok(issues < empty + 100, `after ${issues} ms, and ${empty} ms for an empty page`);
});

/**
 * Returns the milliseconds from the request of `url` to the first text on the screen.
 * @param {Page} page
 * @param {string} url
 * @returns {Promise<number>}
 */
async function firstPaint(page, url) {
  await page.goto(url);
  return page.evaluate(() => new Promise((resolve) => {
    const observer = new PerformanceObserver((list) => resolve(list.getEntries()[0].startTime));
    observer.observe({ type: "paint", buffered: true });
  }));
}
