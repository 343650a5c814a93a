// Takes screenshots of the demo's status page, and of an e-mail from a simulation.
import { fileURLToPath } from "node:url";

import * as programs from "../../tests/agent/browser/programs.mjs";

/** Starts Mailpit, and returns its URL and its SMTP port. */
async function startMailpit() {
  const web = await programs.reserveAddress();
  const smtp = await programs.reserveAddress();
  const output = programs.start("mailpit", ["--listen", web, "--smtp", smtp, "--disable-version-check"]);
  await programs.waitFor("Mailpit", () => fetch(`http://${web}`).catch(() => void output()));
  return { url: `http://${web}`, port: smtp.split(":")[1] };
}

/** Returns the URL of an e-mail about a full disk. */
async function receiveEmail() {
  const mailpit = await startMailpit();
  const config = `
    [[integration]]
    name = "email"
    sink = "email"
    host = "127.0.0.1"
    port = ${mailpit.port}
    tls = "none"
    from = "tidegate <alerts@example.com>"
    to = ["ops@example.com"]`;
  // At a higher speed, the times in the text would not match those of the alert.
  const args = ["simulate", "disk-usage", "--speed=1", "--config=mail.toml"];
  programs.start(programs.variable("TIDEGATE"), args, { "mail.toml": config });
  const find = async () => (await (await fetch(`${mailpit.url}/api/v1/messages`)).json()).messages[0];
  const email = await programs.waitFor("the e-mail", find, 600);
  return `${mailpit.url}/view/${email.ID}.html`;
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
  if (await page.locator("#live").count()) await page.getByText("Live", { exact: true }).waitFor();
  await page.screenshot({ path: fileURLToPath(new URL(name, import.meta.url)), fullPage: !height });
  return page;
}

const browser = await programs.startBrowser();
try {
  const demo = await programs.startDemo();
  const home = await photograph("issues.png", demo.url, 1280);
  await home.getByRole("link", { name: "Last incident" }).click();
  await photograph("outage.png", home.url(), 1280, 1000);
  await photograph("health.png", `${demo.url}/clusters/orders`, 1280, 900);
  await photograph("email.png", await receiveEmail(), 640);
} finally {
  await browser.close();
  await programs.stopAll();
}
