// Uses the status page in Chromium. `main.rs` starts the servers, whose addresses are in the environment.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { after, before, test } from "node:test";

const { CHROMIUM, BROWSER_TOOLS, INCIDENT, MANY_ISSUES, WITH_TOKEN } = process.env;
const require = createRequire(`${BROWSER_TOOLS}/`);
const { chromium } = require("playwright-core");
const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");

const offline = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];

let browser;
before(async () => (browser = await chromium.launch({ executablePath: CHROMIUM, args: offline })));
after(() => browser?.close());

/** Opens a page in a new session. Errors in its script fail the test. */
async function open(address, options = {}) {
  const context = await browser.newContext(options);
  context.setDefaultTimeout(10_000);
  const page = await context.newPage();
  page.on("pageerror", (error) => assert.fail(error));
  await page.goto(address);
  return page;
}

test("an issue leads to its history", async () => {
  const page = await open(INCIDENT);
  assert.match(await page.title(), /^3 open issues/);
  assert.equal(await page.locator("article.issue").count(), 3);
  await page.getByRole("link", { name: /^Memory on node 10\.0\.0\.1/ }).click();
  await page.getByRole("heading", { name: "History" }).waitFor();
  const history = await page.locator(".history").innerText();
  assert.match(history, /The issue opened/);
  assert.match(history, /ops: alert delivered/);
});

test("an issue is muted with the keyboard, and the mute is ended", async () => {
  const page = await open(INCIDENT);
  await page.getByRole("link", { name: /^Mute core-load/ }).first().focus();
  await page.keyboard.press("Enter");
  await page.getByLabel("Your name").fill("Anna");
  await page.keyboard.press("Tab");
  await page.keyboard.type("New hardware.");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  assert.equal(await page.locator(":focus").innerText(), "2 h");
  await page.keyboard.press("Enter");
  const mutes = page.locator("#mutes");
  await mutes.getByText(/Muted: core-load on node .* until .* UTC, by Anna: New hardware\./).waitFor();
  await mutes.getByRole("button", { name: "End mute" }).click();
  await mutes.waitFor({ state: "detached" });
});

test("an integration is tested", async () => {
  const page = await open(`${INCIDENT}/integrations`);
  await page.getByRole("button", { name: "Send a test message to ops" }).click();
  await page.getByText("ops has accepted the test message.").waitFor();
  await page.getByRole("button", { name: "Send a test message to strict" }).click();
  await page.getByRole("alert").getByText("the channel does not exist").waitFor();
});

test("the token is needed once", async () => {
  const page = await open(`${WITH_TOKEN}/clusters`);
  await page.getByLabel("Token").fill("wrong");
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByRole("alert").waitFor();
  await page.getByLabel("Token").fill("s3cret");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Clusters" }).waitFor();
  await page.goto(WITH_TOKEN);
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByLabel("Token").waitFor();
});

test("the pages work without JavaScript", async () => {
  const page = await open(`${INCIDENT}/clusters`, { javaScriptEnabled: false });
  await page.getByRole("link", { name: "Mute all issues on cluster orders" }).click();
  await page.getByLabel("Your name").fill("Ben");
  await page.getByRole("button", { name: "30 min" }).click();
  await page.locator("#mutes").getByText("all issues on cluster orders").waitFor();
  await page.goto(`${INCIDENT}/clusters`);
  await page.getByRole("button", { name: "End mute" }).click();
  assert.equal(await page.getByText("Muted:").count(), 0);
});

const looks = {
  "on a phone": { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true },
  "in dark mode": { colorScheme: "dark" },
};
for (const [name, options] of Object.entries(looks)) {
  test(`the pages are accessible and fit the screen ${name}`, async () => {
    const page = await open(INCIDENT, options);
    await page.context().addInitScript(axe);
    const issue = await page.locator("article h2 a").first().getAttribute("href");
    const form = await page.locator("a[href^='/mutes/new']").first().getAttribute("href");
    const paths = ["/", issue, form, "/clusters", "/integrations", "/notifications", "/guide", "/issues/unknown"];
    for (const address of [...paths.map((path) => INCIDENT + path), WITH_TOKEN]) {
      await page.goto(address);
      const { violations } = await page.evaluate(() => globalThis.axe.run());
      const found = violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).join(" ")}`);
      assert.deepEqual(found, [], address);
      const [width, visible] = await page.evaluate(() => [document.body.scrollWidth, innerWidth]);
      assert.ok(width <= visible, `${address} is ${width} pixels wide, but the screen has ${visible}`);
    }
  });
}

test("10,000 issues have pages, which are small and fast", async () => {
  const page = await open("about:blank");
  const responses = [];
  page.on("response", (response) => responses.push(response));
  await page.goto(MANY_ISSUES);
  assert.match(await page.title(), /^10000 open issues/);
  const files = responses.filter((response) => !response.url().endsWith("/changes"));
  const sizes = await Promise.all(files.map(async (response) => (await response.body()).length));
  const bytes = sizes.reduce((sum, size) => sum + size);
  assert.ok(sizes.length === 3 && bytes < 100_000, `${sizes} bytes`);
  const first = await page.locator("article h2").first().innerText();
  await page.getByRole("link", { name: "Next page" }).click();
  await page.getByRole("link", { name: "All issues" }).waitFor();
  assert.notEqual(await page.locator("article h2").first().innerText(), first);
});

test("the first paint is at most 100 ms later than that of an empty page", async () => {
  const page = await open(INCIDENT);
  const best = { empty: Infinity, page: Infinity };
  // Other programs can delay a single attempt.
  for (let attempt = 0; attempt < 30 && !(best.page < best.empty + 100); attempt++) {
    for (const [name, address] of [["empty", `${INCIDENT}/health/live`], ["page", INCIDENT]]) {
      await page.goto(address);
      best[name] = Math.min(best[name], await page.evaluate(firstPaint));
    }
  }
  assert.ok(best.page < best.empty + 100, `after ${best.page} ms, and ${best.empty} ms for an empty page`);
});

/** Returns the milliseconds from the request to the first text on the screen. */
function firstPaint() {
  return new Promise((resolve) => {
    const observer = new PerformanceObserver((list) => resolve(list.getEntries()[0].startTime));
    observer.observe({ type: "paint", buffered: true });
  });
}
