// Alerts as Prometheus sends them, and notifications.
import assert from "node:assert/strict";

/** @typedef {{ labels: Record<string, string>, annotations?: Record<string, string> }} Alert */

/** The token of `[intake]`, which an agent behind a proxy requires. */
export const INTAKE_TOKEN = "the-intake-token-of-the-browser-tests";

/** Five rules, each with its name, severity, job and summary. */
const RULES = [
  ["CheckoutErrors", "critical", "checkout", "More than 5 % of the payments fail"],
  ["PodCrashLooping", "critical", "worker", "A worker keeps restarting"],
  ["HighLatency", "warning", "api", "Requests take more than 2 s"],
  ["QueueBacklog", "warning", "mailer", "More than 10,000 messages are waiting"],
  ["CacheMisses", "info", "search", "The cache misses half of the requests"],
];

/**
 * Returns `count` alerts of each of the five rules, for instances such as `api-007:9100`.
 * @param {number} count
 * @returns {Alert[]}
 */
export function storm(count) {
  return RULES.flatMap(([alertname, severity, job, summary]) =>
    Array.from({ length: count }, (_, index) => {
      const instance = `${job}-${String(index + 1).padStart(3, "0")}:9100`;
      return { labels: { alertname, severity, job, instance }, annotations: { summary } };
    }),
  );
}

/**
 * Sends alerts to the agent at `url`.
 * @param {string} url
 * @param {Alert[]} alerts
 */
export function post(url, alerts) {
  return send(`${url}/api/v2/alerts`, alerts);
}

/**
 * Sends a notification to the agent at `url`.
 * @param {string} url
 * @param {object} notification
 */
export function notify(url, notification) {
  return send(`${url}/v1/notifications`, notification);
}

/**
 * @param {string} url
 * @param {object} body
 */
async function send(url, body) {
  const headers = { "content-type": "application/json", authorization: `Bearer ${INTAKE_TOKEN}` };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  assert.ok(response.ok, await response.text());
}
