// Starts the programs that the browser tests and the pictures of the README need.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { chromium } from "playwright-core";

/** @type {import("node:child_process").ChildProcess[]} */
const started = [];
const scratch = mkdtempSync(join(tmpdir(), "tidegate-"));

/**
 * Returns an environment variable that must be set.
 * @param {string} name
 */
export function variable(name) {
  return process.env[name] || assert.fail(`the environment variable ${name} is not set`);
}

/**
 * Repeats `attempt` until it returns a truthy value, and returns that.
 * @template T
 * @param {string} goal
 * @param {() => T | Promise<T>} attempt
 * @returns {Promise<NonNullable<T>>}
 */
export async function waitFor(goal, attempt, seconds = 60) {
  const deadline = Date.now() + seconds * 1000;
  while (Date.now() < deadline) {
    const result = await attempt();
    if (result) return result;
    await sleep(200);
  }
  assert.fail(`waited ${seconds} s for ${goal}`);
}

/**
 * Reserves a port of 127.0.0.1 for a server, and returns its address. Node.js cannot bind without listening, so an open
 * connection keeps the system from assigning the port again.
 */
export async function reserveAddress() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const client = connect(port, "127.0.0.1");
  const [accepted] = await once(server, "connection");
  for (const socket of [client, accepted]) socket.unref();
  server.close();
  return `127.0.0.1:${port}`;
}

/**
 * Starts a program in a new folder with these files. Returns a function that returns its output so far, and fails if the
 * program has ended.
 * @param {string} program
 * @param {string[]} args
 * @param {Record<string, string>} files
 */
export function start(program, args, files = {}) {
  const folder = mkdtempSync(join(scratch, "program-"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o600 });
  const child = spawn(program, args, { cwd: folder, stdio: ["ignore", "pipe", "pipe"] });
  started.push(child);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  return () => {
    assert.equal(child.exitCode, null, `${program} has ended:\n${output}`);
    return output;
  };
}

/**
 * Starts `tidegate demo`. Returns the URL of its status page, and a function that sends it a signal.
 */
export async function startDemo() {
  const output = start(variable("TIDEGATE"), ["demo"]);
  const child = started[started.length - 1];
  const [url] = await waitFor("the demo", () => output().match(/http:\/\/127\.0\.0\.1:\d+(?=\/)/));
  return { url, signal: (/** @type {NodeJS.Signals} */ signal) => child.kill(signal) };
}

/** Stops all programs and deletes their folders. */
export async function stopAll() {
  const running = started.filter((child) => child.kill());
  await Promise.all(running.map((child) => once(child, "exit")));
  rmSync(scratch, { recursive: true });
}

/**
 * Starts `tidegate run`, and returns the URL of its status page.
 * @param {string} config
 */
export function startAgent(config) {
  return urlOf(start(variable("TIDEGATE"), ["run"], { "tidegate.toml": config }));
}

/**
 * Like `startAgent`. Also returns a function that makes all writes to files fail, as on a full disk, or work again.
 * @param {string} config
 */
export async function startAgentWithFaults(config) {
  // Without the trap, a write beyond the size limit would end the process.
  const output = start("sh", ["-c", 'trap "" XFSZ; exec "$0" run', variable("TIDEGATE")], { "tidegate.toml": config });
  const { pid } = started[started.length - 1];
  const setWritable = (/** @type {boolean} */ isWritable) =>
    void execFileSync("prlimit", [`--pid=${pid}`, `--fsize=${isWritable ? "unlimited" : 0}:`]);
  return { url: await urlOf(output), setWritable };
}

/** @param {() => string} output */
async function urlOf(output) {
  const [url] = await waitFor("the agent", () => output().match(/http:\/\/127\.0\.0\.1:\d+(?=[^]*Press Ctrl-C)/));
  return url;
}

/**
 * Starts nginx with one `location` block.
 * @param {string} address
 * @param {string} location
 */
export async function startNginx(address, location) {
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const config = `
    daemon off;
    master_process off;
    pid nginx.pid;
    events {}
    http {
      access_log off;
      ${folders.join("\n")}
      server {
        listen ${address};
        location / { return 404; }
        ${location}
      }
    }`;
  const output = start(variable("NGINX"), ["-p", ".", "-c", "nginx.conf", "-e", "stderr"], { "nginx.conf": config });
  await waitFor("nginx", () => fetch(`http://${address}`).catch(() => void output()));
}

export function startBrowser() {
  const offline = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  const directories = variable("PATH").split(delimiter);
  const executablePath = ["chromium-headless-shell", "chromium", "google-chrome"]
    .flatMap((name) => directories.map((directory) => join(directory, name)))
    .find(existsSync);
  assert(executablePath, "neither Chromium nor Chrome is installed");
  return chromium.launch({ executablePath, args: offline });
}
