// Lets an agent monitor three simulated clusters, and takes screenshots of its status page and of an e-mail that it sends.
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { post, storm } from "../../tests/agent/browser/alerts.mjs";
import * as programs from "../../tests/agent/browser/programs.mjs";

/**
 * Starts `tidegate simulate`, and returns the configuration of a source that monitors its nodes.
 * @param {string} cluster
 * @param {string} scenario
 * @param {number} speed
 */
async function simulate(cluster, scenario, speed) {
  const output = programs.start(programs.variable("TIDEGATE"), ["simulate", scenario, `--speed=${speed}`]);
  const [, nodes] = await programs.waitFor("the simulation", () => output().match(/with the nodes (.*)\.\n/));
  return `
    [[source]]
    type = "kurrentdb"
    name = "${cluster}"
    cluster = "${cluster}"
    nodes = ${JSON.stringify(nodes.split(", ").map((node) => `http://${node}`))}
    physical_cores = 4
    physical_memory = "16GiB"`;
}

/** Starts Mailpit, and returns its URL and its SMTP port. */
async function startMailpit() {
  const web = await programs.freeAddress();
  const smtp = await programs.freeAddress();
  const output = programs.start("mailpit", ["--listen", web, "--smtp", smtp, "--disable-version-check"]);
  await programs.waitFor("Mailpit", () => fetch(`http://${web}`).catch(() => void output()));
  return { url: `http://${web}`, port: smtp.split(":")[1] };
}

/**
 * Saves a picture of the page at `url`, cut off below its content.
 * @param {string} name
 * @param {string} url
 * @param {number} width
 * @param {number} [height] cuts it off earlier
 */
async function photograph(name, url, width, height) {
  const page = await browser.newPage({ viewport: { width, height: height ?? 100 } });
  await page.goto(url);
  await page.screenshot({ path: fileURLToPath(new URL(name, import.meta.url)), fullPage: !height });
}

const browser = await programs.startBrowser();
try {
  const mailpit = await startMailpit();
  // After an hour, a subscription of `orders` is stalled, and a disk and the memory of `billing` are almost full.
  // `payments` is still healthy then.
  const agent = await programs.startAgent(`
    [status]
    listen = "127.0.0.1:0"
    ${await simulate("orders", "subscription-stalled", 0.15)}
    ${await simulate("billing", "overview", 0.125)}
    ${await simulate("payments", "client-leak", 1)}
    [[source]]
    type = "alertmanager"

    [[integration]]
    name = "email"
    sink = "email"
    host = "127.0.0.1"
    port = ${mailpit.port}
    tls = "none"
    from = "tidegate <alerts@example.com>"
    to = ["ops@example.com"]
    group_by = ["alertname"]
    group_wait = "1s"`);
  await setTimeout(59 * 60_000);
  await post(agent, storm(60));

  const search = `${mailpit.url}/api/v1/search?query=subject:critical+subject:disk`;
  const findEmail = async () => (await (await fetch(search)).json()).messages[0];
  const email = await programs.waitFor("the e-mail about the disk", findEmail, 600);
  await setTimeout(60_000);
  await photograph("issues.png", agent, 1360);
  await photograph("health.png", `${agent}/clusters/payments`, 1360, 920);
  await photograph("email.png", `${mailpit.url}/view/${email.ID}.html`, 640);
} finally {
  await browser.close();
  await programs.stopAll();
}
