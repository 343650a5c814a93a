// An agent whose issues, store and webhook the tests of the forms control.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

import { INTAKE_TOKEN, notify } from "./alerts.mjs";
import { startAgentWithFaults, waitFor } from "./programs.mjs";

/** @typedef {{ episode: string, severity: string, key: { kind: string, acknowledgement?: { note: string } } }} Issue */

export const TOKEN = "the-token-of-the-browser-tests";
export const READ_TOKEN = "the-read-token-of-the-browser-tests";
/** The values of `queue_depth` for each state of its issue. */
export const DEPTH = { normal: 0, warning: 10, critical: 100 };

/**
 * The samples that the agent scrapes, by series.
 * @type {Map<string, number>}
 */
export const metrics = new Map();
/** The webhook always rejects events with the word `poison`. */
export const webhook = { rejectsTests: false, tests: 0 };

const server = createServer(async (request, response) => {
  const body = await text(request);
  if (request.url === "/metrics") return response.end([...metrics].map((sample) => `${sample.join(" ")}\n`).join(""));
  const isTest = request.url === "/tested";
  const isRejected = isTest ? webhook.rejectsTests : body.includes("poison");
  if (isTest && !isRejected) webhook.tests++;
  response.writeHead(isRejected ? 413 : 200).end();
});
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const mock = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
metrics.set("other_metric", 1);

export const { url, setWritable } = await startAgentWithFaults(`
  [status]
  listen = "127.0.0.1:0"
  token = "${TOKEN}"
  read_token = "${READ_TOKEN}"

  [intake]
  token = "${INTAKE_TOKEN}"

  [[source]]
  type = "alertmanager"
  resolve_timeout = "1h"

  [[source]]
  type = "prometheus"
  cluster = "shop"
  targets = [{ url = "${mock}/metrics", name = "db-1" }]
  interval = "500ms"

  [[rule]]
  name = "long-queue"
  metric = "queue_depth"
  open = { above = 5 }
  critical = 50

  [[rule]]
  name = "no-worker"
  metric = "workers"
  open = { absent = "2s" }

  [[integration]]
  name = "ops"
  sink = "webhook"
  url = "${mock}/ops"
  source = "issues"
  group_by = ["alertname"]
  group_wait = "1s"

  [[integration]]
  name = "strict"
  sink = "webhook"
  url = "${mock}/strict"
  source = "notifications"

  [[integration]]
  name = "tested"
  sink = "webhook"
  url = "${mock}/tested"
  source = "issues"
  route = [{ match = 'alertname="Nothing"' }]`);

/**
 * Calls the API, and returns the body of its response.
 * @param {string} path
 * @param {object} [body]
 */
export async function call(path, method = "GET", body = undefined) {
  const headers = { authorization: `Bearer ${TOKEN}` };
  const response = await fetch(`${url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) });
  const result = await response.text();
  assert.ok(response.ok, `${method} ${path}: ${result}`);
  return result && JSON.parse(result);
}

/**
 * Returns all items of a list of the API.
 * @param {string} path
 * @param {Record<string, string>} query
 * @returns {Promise<any[]>}
 */
export async function list(path, query = {}) {
  const { items, next } = await call(`${path}?${new URLSearchParams({ ...query, limit: "200" })}`);
  return next ? [...items, ...(await list(path, { ...query, after: next }))] : items;
}

/**
 * Waits until `count` open issues match a filter, and returns them.
 * @param {string} filter
 * @param {number} count
 * @returns {Promise<Issue[]>}
 */
export function issues(filter, count) {
  return waitFor(`${count} issues with ${filter}`, async () => {
    const found = await list("issues", { q: filter });
    return found.length === count ? found : undefined;
  });
}

/** Returns one line for each thing that a form can change. */
export async function effects() {
  const [open, mutes, letters] = await Promise.all([list("issues"), list("mutes"), list("dead-letters")]);
  const acknowledged = open.filter((issue) => issue.key.acknowledgement && issue.key.kind !== "alert-group");
  return [
    ...acknowledged.map((issue) => `acknowledged ${issue.episode}: ${issue.key.acknowledgement.note ?? ""}`),
    ...open.filter((issue) => issue.key.kind === "no-worker").map((issue) => `open ${issue.episode}`),
    ...mutes.map((mute) => `mute ${mute.id} of ${mute.episodes.join(" ") || mute.node} until ${mute.end}: ${mute.reason}`),
    ...letters.map((letter) => `letter ${letter.id} ${letter.state} ${letter.at}`),
    `tests ${webhook.tests}`,
  ];
}

let notifications = 0;

/**
 * Creates dead letters. A rejected event becomes one when it is rejected again after other events have passed.
 * @param {number} count
 */
export async function addDeadLetters(count) {
  const send = (/** @type {string} */ message) => notify(url, { id: `${++notifications}`, kind: "backup", message });
  for (let index = 0; index < count; index++) await send(`The poison pill ${index}.`);
  await waitFor("the dead letters", async () => {
    await send("The backup has finished.");
    return (await list("dead-letters")).length >= count;
  }, 180);
}

/** Makes the store writable, and waits until the agent saves again. */
export async function repairStore() {
  setWritable(true);
  const { id } = await waitFor("the store", () => call("mutes", "POST", { node: "probe", duration: "1m" }).catch(() => undefined));
  await call(`mutes/${id}`, "DELETE");
}
