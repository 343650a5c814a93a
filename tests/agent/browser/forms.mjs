// Submits each form of the status page in Chromium, and lets the agent refuse it in each way.
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { after, before, describe, test } from "node:test";

import { post } from "./alerts.mjs";
import * as site from "./faulty-site.mjs";
import { DEPTH, READ_TOKEN, TOKEN, call, effects, issues, list, metrics, url, webhook } from "./faulty-site.mjs";
import { SCREENS, inspect } from "./inspect.mjs";
import { startBrowser, stopAll, waitFor } from "./programs.mjs";

/** @typedef {import("playwright-core").Page} Page */

/**
 * The things that one test of a form acts on.
 * @typedef {object} Target
 * @property {string} path The page with the form.
 * @property {string[]} ids Each change of the agent's state must contain one of them.
 * @property {string} [form] A selector for the form, if the page has several with the same button.
 * @property {() => Promise<unknown>} [remove] Closes, ends or deletes the target.
 * @property {() => Promise<unknown>} [change] Raises its severity, or moves its end.
 */

/**
 * @typedef {object} Form
 * @property {string} source Its template and its action.
 * @property {string} button
 * @property {Record<string, string>} typed The values by field name.
 * @property {(name: string) => Promise<Target>} prepare
 * @property {Record<string, string>} [invalid] Values that the agent refuses.
 * @property {RegExp} [removed] The reason after `remove`.
 * @property {RegExp} [changed] The reason after `change`.
 * @property {boolean} [needsNoStore]
 */

const NAME = { author: "Anna" };
const NOTE = { ...NAME, note: "Do not restart <db-1> & wait" };
const REASON = { ...NAME, reason: "The disk is being replaced" };
const NO_NAME = { author: " " };
const RISEN = /has risen.* from warning to critical/;

const browser = await startBrowser();
let targets = 0;

before(async () => {
  // No form may ever affect these issues.
  await post(url, alerts("Bystander", "billing", 5));
  await site.addDeadLetters(8);
});

after(async () => {
  await browser.close();
  await stopAll();
});

/**
 * @param {string} alertname
 * @param {string} cluster
 * @param {number} count
 */
function alerts(alertname, cluster, count, first = 0) {
  const labels = { alertname, cluster, severity: "warning" };
  return Array.from({ length: count }, (_, index) => ({ labels: { ...labels, instance: `host-${first + index}` } }));
}

/**
 * Opens a built-in alert.
 * @param {string} name
 */
async function queue(name) {
  const [series, filter] = [`queue_depth{queue="${name}"}`, `queue=${name}`];
  metrics.set(series, DEPTH.warning);
  const [{ episode }] = await issues(filter, 1);
  return {
    path: `/issues/${episode}`,
    ids: [episode],
    remove: () => (metrics.set(series, DEPTH.normal), issues(filter, 0)),
    change: () => (metrics.set(series, DEPTH.critical), issues(`${filter} severity=critical`, 1)),
  };
}

/**
 * Opens a group of three alerts.
 * @param {string} name
 */
async function group(name) {
  const firing = alerts(name, "orders", 3);
  await post(url, firing);
  const all = await issues(`alertname=${name}`, 4);
  const { episode } = all.find((issue) => issue.key.kind === "alert-group") ?? assert.fail("no group");
  const remove = async () => {
    await post(url, firing.map((alert) => ({ ...alert, endsAt: new Date().toISOString() })));
    await issues(`alertname=${name} instance=~"host.*"`, 0);
  };
  return { path: `/issues/${episode}`, ids: all.map((issue) => issue.episode), remove };
}

/**
 * Opens an issue for a series that has disappeared.
 * @param {string} name
 */
async function missingSeries(name) {
  metrics.set(`workers{pool="${name}"}`, 1);
  await waitFor("the series", async () => JSON.stringify(await list("rules")).includes(name));
  metrics.delete(`workers{pool="${name}"}`);
  const [{ episode }] = await issues(`pool=${name}`, 1);
  const remove = () => call(`issues/${episode}/close`, "POST", { author: "Ben" });
  return { path: `/issues/${episode}`, ids: [episode], form: "form[action$=close]", remove };
}

/** @param {Target} target */
async function acknowledged(target) {
  await call(`${target.path.slice(1)}/ack`, "POST", { author: "Ben" });
  return target;
}

/**
 * @param {string} name
 * @param {string} path
 * @param {"extend" | "end"} action
 */
async function mute(name, path, action) {
  const { id } = await call("mutes", "POST", { node: name, duration: "1h" });
  const extension = { method: "POST", headers: { authorization: `Bearer ${TOKEN}` }, body: "duration=5m" };
  return {
    path,
    ids: [id],
    form: `form[action$="${id}/${action}"]`,
    remove: () => call(`mutes/${id}`, "DELETE"),
    change: () => fetch(`${url}/mutes/${id}/extend`, extension),
  };
}

/** @param {"retry" | "delete"} action */
async function deadLetter(action) {
  const { id } = await waitFor("a dead letter", async () => (await list("dead-letters")).find((one) => one.state === "rejected"));
  const remove = () => call(`dead-letters/${id}`, "DELETE");
  return { path: "/integrations", ids: [id], form: `form[action$="${id}/${action}"]`, remove };
}

/** @type {Record<string, Form>} */
const FORMS = {
  "Acknowledge an issue": {
    source: "issue.html /issues/*/ack",
    button: "Acknowledge",
    typed: NOTE,
    prepare: queue,
    invalid: NO_NAME,
    removed: /no open issue/,
    changed: RISEN,
  },
  "Take back for an issue": {
    source: "issue.html /issues/*/ack",
    button: "Take back",
    typed: NAME,
    prepare: async (name) => acknowledged(await queue(name)),
    invalid: NO_NAME,
    removed: /no open issue/,
  },
  "Close an issue": {
    source: "issue.html /issues/*/close",
    button: "Close the issue",
    typed: NAME,
    prepare: missingSeries,
    invalid: NO_NAME,
    removed: /no open issue/,
  },
  "Acknowledge a group": {
    source: "group.html /issues/*/ack",
    button: "Acknowledge",
    typed: NOTE,
    prepare: group,
    invalid: NO_NAME,
    removed: /these issues have closed/,
  },
  "Take back for a group": {
    source: "group.html /issues/*/ack",
    button: "Take back",
    typed: NAME,
    prepare: async (name) => acknowledged(await group(name)),
    invalid: NO_NAME,
    removed: /these issues have closed/,
  },
  "Acknowledge all": {
    source: "selection.html /selection/*",
    button: "Acknowledge",
    typed: NOTE,
    prepare: async (name) => ({ ...(await queue(name)), path: `/selection/ack?q=queue%3D${name}` }),
    invalid: NO_NAME,
    removed: /these issues have closed/,
    changed: RISEN,
  },
  "Mute all": {
    source: "selection.html /selection/*",
    button: "30 min",
    typed: REASON,
    prepare: async (name) => ({ ...(await queue(name)), path: `/selection/mute?q=queue%3D${name}` }),
    removed: /these issues have closed/,
    changed: RISEN,
  },
  "Mute a node": {
    source: "mute.html /mutes",
    button: "2 h",
    typed: REASON,
    prepare: async (name) => ({ path: `/mutes/new?cluster=orders&node=${name}`, ids: [name] }),
  },
  "Plan a mute": {
    source: "plan.html /mutes/plan",
    button: "Create mute",
    typed: { ...REASON, cluster: "orders", start: "2099-07-01T20:00", duration: "45m" },
    prepare: async (name) => ({ path: `/mutes/plan?node=${name}`, ids: [name] }),
    invalid: { duration: "1,5h" },
  },
  "Extend a mute": {
    source: "maintenance.html /mutes/*/extend",
    button: "Extend",
    typed: { duration: "45m" },
    prepare: (name) => mute(name, "/mutes", "extend"),
    invalid: { duration: "30" },
    removed: /there is no mute/,
    changed: /the mute has changed/,
  },
  "End a mute in the list of mutes": {
    source: "maintenance.html /mutes/*/end",
    button: "End mute",
    typed: {},
    prepare: (name) => mute(name, "/mutes", "end"),
    removed: /there is no mute/,
  },
  "End a mute on the home page": {
    source: "mutes.html /mutes/*/end",
    button: "End mute",
    typed: {},
    prepare: (name) => mute(name, "/", "end"),
    removed: /there is no mute/,
  },
  "Retry a dead letter": {
    source: "integrations.html /dead-letters/*/retry",
    button: "Retry",
    typed: {},
    prepare: () => deadLetter("retry"),
    removed: /there is no dead letter/,
  },
  "Delete a dead letter": {
    source: "integrations.html /dead-letters/*/delete",
    button: "Delete",
    typed: {},
    prepare: () => deadLetter("delete"),
    removed: /there is no dead letter/,
  },
  "Send a test message": {
    source: "integrations.html /integrations/*/test",
    button: "Send a test message to tested",
    typed: {},
    prepare: async () => ({ path: "/integrations", ids: ["tests"] }),
    needsNoStore: true,
  },
};

/** The forms that change no issue, mute or delivery. Each has its own test below. */
const OTHER_FORMS = ["login.html /login", "base.html /logout", "issues.html *", "clusters.html /clusters", "refused.html *"];

test("each form in the templates has tests", () => {
  const templates = new URL("../../../crates/status/templates/", import.meta.url);
  const found = readdirSync(templates).flatMap((file) => {
    const forms = readFileSync(new URL(file, templates), "utf8").matchAll(/<form\b[^>]*>/g);
    return [...forms].map(([tag]) => {
      const action = tag.match(/action="([^"]*)"/)?.[1] ?? "";
      return `${file} ${action.replace("{{ layout.root }}", "").replace(/\{[^/]*\}/g, "*")}`;
    });
  });
  const tested = new Set([...Object.values(FORMS).map((form) => form.source), ...OTHER_FORMS]);
  assert.deepEqual(found.sort(), [...tested].sort());
});

/**
 * Defines a test with a new session. `name` is unique, for labels and nodes.
 * @param {string} title
 * @param {(page: Page, name: string) => Promise<void>} steps
 * @param {import("playwright-core").BrowserContextOptions} options
 */
function visit(title, steps, options = {}) {
  test(title, async (context) => {
    const page = await browser.newPage({ viewport: SCREENS.desktop, ...options });
    context.after(() => page.close());
    context.after(site.repairStore);
    page.setDefaultTimeout(20_000);
    /** @type {string[]} */
    const faults = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("dialog", (dialog) => dialog.accept());
    await startSession(page, TOKEN);
    await steps(page, `case${++targets}x`);
    assert.deepEqual(faults, []);
  });
}

/**
 * Replaces the session, as another tab would.
 * @param {Page} page
 * @param {string} token
 */
async function startSession(page, token) {
  await page.context().clearCookies();
  await page.request.post(`${url}/login`, { form: { token }, maxRedirects: 0 });
}

/**
 * Clicks a button, and waits for the next page.
 * @param {Page} page
 * @param {string} name
 */
async function press(page, name, scope = page.locator("body")) {
  await Promise.all([page.waitForEvent("load"), scope.getByRole("button", { name, exact: true }).click()]);
}

/**
 * Opens a form and fills it in. The page gets no live updates, as if the next change came just before the tap.
 * @param {Page} page
 * @param {Target} target
 * @param {Record<string, string>} typed
 */
async function fill(page, target, typed) {
  await page.route("**/changes", () => {});
  const stream = page.waitForRequest("**/changes");
  await page.goto(url + target.path);
  await stream;
  const form = page.locator(target.form ?? "main");
  for (const [name, value] of Object.entries(typed)) await form.locator(`[name=${name}]`).fill(value);
  return async (/** @type {string} */ button) => {
    page.once("framenavigated", () => page.unroute("**/changes"));
    await press(page, button, form);
  };
}

/**
 * Checks that the page shows a refusal with the input, also after its first live update, and that it posts nothing by itself.
 * @param {Page} page
 * @param {RegExp} reason
 * @param {Record<string, string>} typed
 */
async function assertRefused(page, reason, typed) {
  let loads = 0;
  page.on("load", () => loads++);
  // The login form and a page without JavaScript have no live updates.
  if ((await page.locator(".scripted #live").count()) > 0) await page.getByText("Live", { exact: true }).waitFor();
  assert.match((await page.locator("main").getByRole("alert").allInnerTexts()).join("\n"), reason);
  assert.equal(await page.locator("#offline").innerText(), "");
  assert.equal(loads, 0);
  await assertInput(page, typed);
}

/**
 * @param {Page} page
 * @param {Record<string, string>} typed
 */
async function assertInput(page, typed) {
  const shown = await page.locator("main dd").allInnerTexts();
  for (const field of await page.locator("main input:visible").all()) shown.push(await field.inputValue());
  const missing = Object.values(typed).filter((value) => value.trim() && !shown.includes(value));
  assert.deepEqual(missing, [], `the page shows ${shown}`);
}

/**
 * Waits until the state differs from `before`, and checks that the difference concerns only the target.
 * @param {string[]} before
 * @param {Target} target
 * @param {Record<string, string>} typed
 */
async function assertApplied(before, target, typed) {
  const changes = await waitFor("the change", async () => {
    const now = await effects();
    const lines = [...now.filter((line) => !before.includes(line)), ...before.filter((line) => !now.includes(line))];
    return lines.length > 0 ? lines : undefined;
  });
  for (const line of changes) {
    assert.ok(target.ids.some((id) => line.includes(id)) && line.endsWith(typed.note ?? typed.reason ?? ""), line);
    const episodes = line.match(/\b[\da-f]{8}-[\da-f-]{27}\b/g) ?? [];
    assert.ok(episodes.every((episode) => target.ids.includes(episode)), line);
  }
}

/**
 * @param {Page} page
 * @param {string} token
 */
async function logIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await press(page, "Log in");
}

/**
 * Presses the button of a refused form. Only the form for a planned mute is shown with its own buttons.
 * @param {Page} page
 * @param {Form} form
 */
async function tryAgain(page, form) {
  await press(page, (await page.getByRole("button", { name: "Try again" }).count()) > 0 ? "Try again" : form.button);
}

for (const [title, form] of Object.entries(FORMS)) {
  const { button, typed, invalid, removed, changed } = form;
  describe(title, () => {
    if (invalid) {
      visit("invalid input", async (page, name) => {
        const target = await form.prepare(name);
        const submit = await fill(page, target, { ...typed, ...invalid });
        const before = await effects();
        await submit(button);
        await assertRefused(page, /invalid duration|enter your name/, { ...typed, ...invalid });
        await page.reload();
        await assertRefused(page, /invalid duration|enter your name/, { ...typed, ...invalid });
        assert.deepEqual(await effects(), before);
        for (const field of Object.keys(invalid)) await page.locator(`[name=${field}]`).fill(typed[field]);
        await tryAgain(page, form);
        await assertApplied(before, target, typed);
      });
    }

    if (removed) {
      visit("its target is gone", async (page, name) => {
        const target = await form.prepare(name);
        const submit = await fill(page, target, typed);
        await (target.remove ?? assert.fail("the target cannot be removed"))();
        const before = await effects();
        await submit(button);
        await assertRefused(page, removed, typed);
        await page.reload();
        await assertRefused(page, removed, typed);
        assert.equal(await page.locator("main button").count(), 0);
        // A browser can also restore the tab with GET.
        await page.goto(page.url());
        assert.doesNotMatch(await page.locator("h1").innerText(), /^(Mute|Acknowledge) \d|failed/);
        assert.deepEqual(await effects(), before);
      });
    }

    if (changed) {
      visit("its target has changed", async (page, name) => {
        const target = await form.prepare(name);
        const submit = await fill(page, target, typed);
        await (target.change ?? assert.fail("the target cannot change"))();
        const before = await effects();
        await submit(button);
        await assertRefused(page, changed, typed);
        await page.keyboard.press("Enter");
        await page.reload();
        await assertRefused(page, changed, typed);
        assert.deepEqual(await effects(), before);
      });
    }

    if (!form.needsNoStore) {
      visit("the store cannot write", async (page, name) => {
        const target = await form.prepare(name);
        const submit = await fill(page, target, typed);
        const before = await effects();
        site.setWritable(false);
        await submit(button);
        await assertRefused(page, /cannot save .*file too large/, typed);
        await site.repairStore();
        // If the close of an issue is the first save that fails, it waits for the store, as the message states.
        if ((await page.getByText("the close is sent only after a later save").count()) === 0) {
          assert.deepEqual(await effects(), before);
          await tryAgain(page, form);
        }
        await assertApplied(before, target, typed);
      });
    }

    /** @type {[string, RegExp, (page: Page) => Promise<void>][]} */
    const sessions = [
      ["the session has ended", /session has ended/, (page) => page.context().clearCookies()],
      ["the token is read-only", /read-only/, (page) => startSession(page, READ_TOKEN)],
    ];
    for (const [refusal, reason, loseAccess] of sessions) {
      visit(refusal, async (page, name) => {
        const target = await form.prepare(name);
        const submit = await fill(page, target, typed);
        const before = await effects();
        await loseAccess(page);
        await submit(button);
        await assertRefused(page, reason, typed);
        await logIn(page, TOKEN);
        await assertInput(page, typed);
        assert.deepEqual(await effects(), before);
        await press(page, "Try again");
        await assertApplied(before, target, typed);
      });
    }
  });
}

describe("the other forms", () => {
  visit("a wrong token and a logout keep the refused form, also without JavaScript", async (page, name) => {
    await page.goto(`${url}/mutes/new?node=${name}`);
    await page.getByLabel("Reason").fill(REASON.reason);
    const before = await effects();
    await page.request.post(`${url}/logout`);
    await press(page, "8 h");
    await logIn(page, "wrong");
    await assertRefused(page, /Wrong token/, { reason: REASON.reason, node: name, duration: "8h" });
    await logIn(page, TOKEN);
    await page.reload();
    await press(page, "Try again");
    await assertApplied(before, { path: "", ids: [name] }, REASON);
  }, { javaScriptEnabled: false });

  visit("Log out shows the login form after the session has ended", async (page) => {
    const submit = await fill(page, { path: "/mutes", ids: [], form: "header" }, {});
    await page.context().clearCookies();
    await submit("Log out");
    await page.getByLabel("Token").waitFor();
  });

  visit("the searches keep a text that is invalid or finds nothing", async (page) => {
    for (const [path, label] of [["/", "Filter"], ["/clusters", "Cluster name"]]) {
      await page.goto(url + path);
      await page.getByLabel(label).fill('job=~"("');
      await page.keyboard.press("Enter");
      await page.getByText(/Invalid filter|No cluster/i).first().waitFor();
      await page.getByText("Live", { exact: true }).waitFor();
      assert.equal(await page.getByLabel(label).inputValue(), 'job=~"("');
    }
  });

  visit("a mute with an empty name keeps its criteria, and the pages of a refusal are accessible", async (page, name) => {
    await page.goto(`${url}/mutes/new?kind=disk-usage&cluster=&node=${name}`);
    await press(page, "2 h");
    await assertRefused(page, /a name is empty/, { kind: "disk-usage", node: name, duration: "2h" });
    const problems = await inspect(page, { url }, "refused");
    await page.context().clearCookies();
    await press(page, "Try again");
    assert.deepEqual([...problems, ...(await inspect(page, { url }, "refused-login"))], []);
  });

  visit("a failed test stays during updates, and a reload sends no test", async (page, name) => {
    webhook.rejectsTests = true;
    await page.goto(`${url}/integrations`);
    await press(page, "Send a test message to tested");
    webhook.rejectsTests = false;
    const tests = webhook.tests;
    await assertRefused(page, /The test failed/, {});
    await Promise.all([page.waitForResponse(`${url}/integrations`), queue(name)]);
    await assertRefused(page, /The test failed/, {});
    await page.reload();
    assert.equal(webhook.tests, tests);
  });
});

describe("a live update", () => {
  visit("does not raise the severity in a form that is being filled in", async (page, name) => {
    const target = await queue(name);
    await page.goto(url + target.path);
    await page.getByLabel("Your name").fill(NOTE.author);
    await page.getByLabel("Note").fill(NOTE.note);
    const before = await effects();
    await target.change();
    await page.locator(".issue.critical").waitFor();
    await press(page, "Acknowledge");
    await assertRefused(page, RISEN, NOTE);
    assert.deepEqual(await effects(), before);
    await press(page, "Acknowledge");
    await assertApplied(before, target, NOTE);
  });

  visit("does not add members to the form of a group", async (page, name) => {
    const target = await group(name);
    await page.goto(url + target.path);
    await page.getByLabel("Your name").fill(NOTE.author);
    const before = await effects();
    await post(url, alerts(name, "orders", 2, 3));
    await page.getByText("5 alerts firing").waitFor();
    await press(page, "Acknowledge");
    await assertApplied(before, target, {});
    await page.getByRole("link", { name: "Unacknowledged 2" }).waitFor();
  });

  visit("keeps the input when someone else acknowledges", async (page, name) => {
    const target = await queue(name);
    await page.goto(url + target.path);
    await page.getByLabel("Note").fill(NOTE.note);
    await acknowledged(target);
    await page.locator("p.acknowledged").waitFor();
    await assertInput(page, { note: NOTE.note });
    assert.equal(await page.getByRole("button", { name: "Take back" }).count(), 0);
  });

  visit("keeps the input when the issue closes", async (page, name) => {
    const target = await queue(name);
    await page.goto(url + target.path);
    await page.getByLabel("Note").fill(NOTE.note);
    await target.remove();
    await page.locator(".issue.closed").waitFor();
    await assertInput(page, { note: NOTE.note });
  });

  visit("keeps the input when the session ends", async (page, name) => {
    const target = await queue(name);
    await page.goto(url + target.path);
    await page.getByText("Live", { exact: true }).waitFor();
    await page.getByLabel("Your name").fill(NOTE.author);
    await page.getByLabel("Note").fill(NOTE.note);
    await page.context().clearCookies();
    await target.change();
    await page.getByRole("alert").getByText("Your session has ended.").waitFor();
    await press(page, "Acknowledge");
    await assertRefused(page, /session has ended/, NOTE);
  });

  visit("does not turn an empty preview into a form", async (page, name) => {
    await page.goto(`${url}/selection/mute?q=${name}`);
    await page.getByText("Live", { exact: true }).waitFor();
    await Promise.all([page.waitForResponse(`${url}/style.css`), queue(name)]);
    assert.equal(await page.locator("h1").innerText(), "Nothing to mute");
  });
});

describe("a preview", () => {
  for (const action of ["Acknowledge", "Mute"]) {
    visit(`of ${action} all has the filter that was just typed, and names it and the clusters`, async (page, name) => {
      await post(url, [...alerts(name, "orders", 30), ...alerts(name, "search", 20)]);
      await issues(`alertname=${name}`, 51);
      await page.goto(url);
      // The list never gets its update.
      await page.route(`${url}/?q=*`, () => {});
      await page.getByLabel("Filter").fill(`alertname=${name}`);
      await page.getByRole("link", { name: `${action} all` }).click();
      await page.getByRole("heading", { name: `${action} 50 issues` }).waitFor();
      await page.getByText(`Filter: alertname=${name}`).waitFor();
      await page.getByText("Clusters: orders (30), search (20)").waitFor();
    });
  }

  visit("on the page of a group stays within the group", async (page, name) => {
    await page.goto(`${url}${(await group(name)).path}?q=host`);
    await page.getByLabel("Filter").fill("host-1");
    await page.getByRole("link", { name: "Acknowledge all" }).click();
    await page.getByRole("heading", { name: "Acknowledge 1 issue" }).waitFor();
    await page.getByText("Filter: host-1; the members of the group").waitFor();
  });

  visit("of another start keeps the chosen scope and the reason, and shows when it is outdated", async (page, name) => {
    await page.goto(`${url}/mutes/new?kind=disk-usage&cluster=orders&node=${name}`);
    await page.getByLabel(`all issues on node ${name}`).check();
    await page.getByLabel("Reason").fill(REASON.reason);
    await press(page, "Choose another start or duration");
    await page.getByText(`Mutes all issues on node ${name} of cluster orders`).waitFor();
    await assertInput(page, { node: name, reason: REASON.reason });
    await page.getByLabel("Node").fill("");
    await page.getByRole("heading", { name: "Outdated preview" }).waitFor();
  });

  visit("from another time zone creates the mute at the time that it shows", async (page, name) => {
    await page.goto(`${url}/mutes/plan?node=${name}&start=2099-07-01T20:00&zone=Europe/Berlin&duration=1h`);
    await page.getByText("from 2099-07-02 03:00:00 GMT+9").waitFor();
    assert.equal(await page.getByLabel("Start in Europe/Berlin").inputValue(), "2099-07-01T20:00");
    await press(page, "Create mute");
    assert.equal((await list("mutes")).find((one) => one.node === name).start, "2099-07-01T18:00:00.000Z");
  }, { timezoneId: "Asia/Tokyo" });
});
