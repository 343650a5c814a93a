// Live updates, local times, the filter and the keys. Every page also works without this script.
const root = document.body.dataset.root ?? "";
const live = document.getElementById("live");
/** The milliseconds from the last key to the search. */
const TYPING_PAUSE = 150;
/** The agent reports a change at least every 30 s. After these milliseconds without one, it may be frozen. */
const SILENCE = 35_000;
/** The milliseconds that the page waits for a response. */
const TIME_LIMIT = 15_000;
/** The key of the visitor's name in the storage of the browser. */
const AUTHOR = "tidegate-author";
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const ZONED_CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "long" });
const ZONE = CLOCK.resolvedOptions().timeZone;
const LOGGED_OUT = new Error("the session has ended");

/** @type {EventSource | undefined} */
let changes;
/** @type {number | undefined} */
let typing;
/** @type {number | undefined} */
let watchdog;
let updatedAt = new Date();
let isLoading = false;
let isOutdated = false;
let hasLostStream = false;

/** Loads the current address again, and changes only what differs. */
async function update() {
  // A preview and a refusal stay until the next visit.
  const isStill = document.querySelector("main[data-still]") !== null;
  isOutdated = isLoading;
  if (isLoading) return;
  isLoading = true;
  try {
    await (isStill ? checkConnection() : load(location.href));
    updatedAt = new Date();
    show(hasLostStream && changes?.readyState === EventSource.CONNECTING ? "Reconnecting" : "Live");
    setOffline(false);
  } catch (error) {
    show("Not up to date");
    setOffline(true, error === LOGGED_OUT ? "Your session has ended. Submit the form or reload the page to log in." : undefined);
  } finally {
    isLoading = false;
    expectUpdate();
    if (isOutdated) update();
  }
}

/** @param {string} address */
function request(address) {
  return fetch(address, { cache: "no-store", signal: AbortSignal.timeout(TIME_LIMIT) });
}

async function checkConnection() {
  const response = await request(`${root}/style.css`);
  if (!response.ok) throw new Error(response.statusText);
}

/** @param {string} address */
async function load(address) {
  const response = await request(address);
  if (response.status === 401) {
    // A reload shows the login form, but would discard the input of a form.
    if (!document.querySelector("form[data-keep]")) location.reload();
    throw LOGGED_OUT;
  }
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // The agent's page about an invalid filter, or about a cluster that was removed, is up to date.
  if (!response.ok && ![400, 404].includes(response.status)) throw new Error(response.statusText);
  if (address === location.href) replace(page);
}

/** Updates the page if no change arrives. The connection to a frozen agent, or through a broken network, stays open. */
function expectUpdate() {
  clearTimeout(watchdog);
  watchdog = window.setTimeout(() => document.hidden || update(), SILENCE);
}

/**
 * Shows or hides the warning that the page has old data.
 * @param {boolean} isOffline
 * @param {string} [cause] The default is that the agent does not respond.
 */
function setOffline(isOffline, cause) {
  const notice = document.getElementById("offline");
  if (!notice || isOffline === document.body.classList.contains("offline")) return;
  document.body.classList.toggle("offline", isOffline);
  const time = withLocalTimes(`${updatedAt.toISOString().slice(0, 19).replace("T", " ")} UTC`);
  notice.textContent = isOffline ? `${cause ?? `No update from the agent since ${time}.`} The current state is unknown.` : "";
  const prefix = "Not up to date · ";
  document.title = isOffline ? prefix + document.title : document.title.replace(prefix, "");
}

/**
 * Collapses the charts of healthy nodes on a phone.
 * @param {Element} element
 */
function collapse(element) {
  if (!matchMedia("(max-width: 40rem)").matches) return;
  for (const charts of element.querySelectorAll("details[data-key=healthy]")) charts.removeAttribute("open");
}

/** @param {Document} page */
function replace(page) {
  const main = document.querySelector("main");
  const next = page.querySelector("main");
  if (!main || !next) throw new Error("not a page of tidegate");
  const focused = document.activeElement;
  localize(next);
  collapse(next);
  patch(main, next);
  document.title = page.title;
  updateBulkLinks();
  // A row loses the focus when it moves.
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
}

/**
 * Makes a node equal to another. Nodes that stay keep their focus, their selected text and their input.
 *
 * An element with `data-keep` is neither changed nor removed. That is the result of a form, or a form that the visitor has begun
 * to fill in, so that it applies to the issues that were shown at that time.
 * @param {Node} node
 * @param {Node} next
 */
function patch(node, next) {
  if (!(node instanceof Element && next instanceof Element)) {
    if (node.nodeValue !== next.nodeValue) node.nodeValue = next.nodeValue;
    return;
  }
  patchAttributes(node, next);
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const child of node.childNodes) unused.set(identity(child), [...(unused.get(identity(child)) ?? []), child]);
  const children = [...next.childNodes].map((child) => {
    const existing = unused.get(identity(child))?.shift();
    if (existing && !isKept(existing)) patch(existing, child);
    return existing ?? child;
  });
  for (const child of [...unused.values()].flat()) {
    if (isKept(child)) children.splice([...node.childNodes].indexOf(child), 0, child);
    else child.remove();
  }
  children.forEach((child, index) => {
    const current = node.childNodes[index] ?? null;
    if (current !== child) node.insertBefore(child, current);
  });
}

/** @param {Node} node */
function isKept(node) {
  return node instanceof Element && node.hasAttribute("data-keep");
}

/**
 * @param {Element} element
 * @param {Element} next
 */
function patchAttributes(element, next) {
  for (const name of new Set([...element.getAttributeNames(), ...next.getAttributeNames()])) {
    // The visitor decides what is opened and typed.
    if (name === "open" || (name === "value" && element.id === "filter")) continue;
    const value = next.getAttribute(name);
    if (value === null) element.removeAttribute(name);
    else if (value !== element.getAttribute(name)) element.setAttribute(name, value);
  }
}

/**
 * Returns what two nodes must share to be the same. A form never turns into one with another target.
 * @param {Node} node
 */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName;
  return [node.nodeName, ...["id", "action", "name", "data-key"].map((name) => node.getAttribute(name))].join(" ");
}

/**
 * Converts the times in an element to the zone of the browser. Log lines, labels and code stay as they are.
 * @param {Element} element
 */
function localize(element) {
  const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const node = texts.currentNode;
    if (!node.parentElement?.closest("samp, code, pre, dd, .labels a")) node.nodeValue = withLocalTimes(node.nodeValue ?? "");
  }
  for (const titled of element.querySelectorAll("[title]")) {
    titled.setAttribute("title", withLocalTimes(titled.getAttribute("title") ?? ""));
  }
  for (const time of element.querySelectorAll("time[data-clock]")) {
    const fraction = time.textContent?.slice("00:00:00".length) ?? "";
    time.textContent = CLOCK.format(new Date(time.getAttribute("datetime") ?? "")) + fraction;
  }
  for (const tick of element.querySelectorAll("time[data-tick]")) {
    const at = new Date(tick.getAttribute("datetime") ?? "");
    const text = tick.textContent ?? "";
    tick.textContent = (text.includes(" ") ? `${day(at)} ${CLOCK.format(at)}` : CLOCK.format(at)).slice(0, text.length);
  }
  for (const zone of element.querySelectorAll("[data-zone]")) zone.textContent = ZONE;
}

/**
 * Converts each time such as `2026-11-24 03:00:00 UTC`. It omits today's date.
 * @param {string} text
 */
function withLocalTimes(text) {
  return text.replace(/(\d{4}-\d\d-\d\d) (\d\d:\d\d(?::\d\d)?) UTC/g, (found, date, time) => {
    const at = new Date(`${date}T${time}Z`);
    if (Number.isNaN(at.getTime())) return found;
    return `${day(at) === day(new Date()) ? "" : `${day(at)} `}${ZONED_CLOCK.format(at)}`;
  });
}

/** @param {Date} at */
function day(at) {
  return [at.getFullYear(), at.getMonth() + 1, at.getDate()].map((part) => String(part).padStart(2, "0")).join("-");
}

/** @param {string} state */
function show(state) {
  if (!live || live.textContent === state) return;
  live.textContent = state;
  live.dataset.state = state;
}

// A hidden page needs no connection: browsers open only a few to each server.
function connect() {
  if (document.hidden) {
    changes?.close();
    changes = undefined;
  } else if (!changes) {
    changes = new EventSource(`${root}/api/v1/changes`);
    expectUpdate();
    changes.onopen = () => {
      hasLostStream = false;
      update();
    };
    changes.onerror = () => {
      hasLostStream = true;
      update(); // shows that the agent is down, or the login form if the session has expired
      // Browsers retry by themselves after a lost connection, but not after an error response.
      if (changes?.readyState !== EventSource.CLOSED) return;
      changes = undefined;
      setTimeout(connect, 5000);
    };
    changes.addEventListener("change", (event) => (event.data === "reconnect" ? reconnect() : update()));
  }
}

/** Replaces a stream that the server ends on purpose. */
function reconnect() {
  changes?.close();
  changes = undefined;
  connect();
}

function filterBox() {
  const box = document.getElementById("filter");
  return box instanceof HTMLInputElement ? box : undefined;
}

/** Returns the address of the list for the text in the filter box. */
function searchAddress() {
  const address = new URL(location.href);
  for (const name of ["q", "cluster", "row", "after"]) address.searchParams.delete(name);
  const text = filterBox()?.value.trim();
  if (text) address.searchParams.set("q", text);
  return address;
}

function stopTyping() {
  clearTimeout(typing);
  typing = undefined;
}

function search() {
  stopTyping();
  history.replaceState(null, "", searchAddress());
  update();
}

/** Points "Acknowledge all" and "Mute all" at the latest filter. The list shows it only after the next response. */
function updateBulkLinks() {
  const address = typing === undefined ? new URL(location.href) : searchAddress();
  for (const link of document.querySelectorAll("#bulk a")) {
    if (!(link instanceof HTMLAnchorElement)) continue;
    // The address of a group has the episode in its path.
    const group = new URL(link.href).searchParams.get("group");
    if (group) address.searchParams.set("group", group);
    link.search = address.search;
  }
}

/** Shows the list of a new address. */
function follow() {
  stopTyping();
  const box = filterBox();
  if (!box) return;
  const parameters = new URL(location.href).searchParams;
  if (parameters.has("cluster")) location.reload(); // the server turns it into a filter
  box.value = parameters.get("q") ?? "";
  updateBulkLinks();
  update();
}

/**
 * Selects the next or the previous row. The selected row is the one with the focus.
 * @param {1 | -1} step
 */
function move(step) {
  const rows = [...document.querySelectorAll(".row")];
  const index = rows.findIndex((row) => row.contains(document.activeElement));
  const link = rows[index < 0 ? 0 : index + step]?.querySelector(".summary");
  if (link instanceof HTMLElement) link.focus();
}

/** @param {string} key */
function act(key) {
  const link = document.activeElement?.closest(".row")?.querySelector(`[data-key=${key}]`);
  if (link instanceof HTMLElement) link.click();
}

/** @type {Record<string, (() => void) | undefined>} */
const keys = {
  "/": () => {
    filterBox()?.focus();
    filterBox()?.select();
  },
  j: () => move(1),
  k: () => move(-1),
  a: () => act("a"),
  m: () => act("m"),
};

document.addEventListener("keydown", (event) => {
  const box = filterBox();
  if (!box || event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
  let action = event.target instanceof HTMLInputElement ? undefined : keys[event.key];
  if (event.target === box && event.key === "ArrowDown") action = () => move(1);
  if (event.target === box && event.key === "Escape") action = () => box.blur();
  if (!action) return;
  event.preventDefault();
  action();
});

document.addEventListener("input", (event) => {
  if (event.target !== filterBox()) return;
  clearTimeout(typing);
  typing = window.setTimeout(search, TYPING_PAUSE);
  updateBulkLinks();
});

document.addEventListener("input", (event) => {
  const field = event.target;
  if (!(field instanceof HTMLInputElement || field instanceof HTMLSelectElement) || field.form?.method !== "post") return;
  field.form.toggleAttribute("data-keep", true);
  const preview = document.getElementById("preview");
  if (preview && !["author", "reason"].includes(field.name)) preview.textContent = "Outdated preview: the form has changed";
});

document.addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a[data-in-place]") : null;
  if (!(link instanceof HTMLAnchorElement) || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  history.pushState(null, "", link.href);
  follow();
});

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (!(form instanceof HTMLFormElement)) return;
  if (form.id === "search") {
    event.preventDefault();
    search();
    return;
  }
  if (form.dataset.confirm && !confirm(form.dataset.confirm)) {
    event.preventDefault();
    return;
  }
  const author = form.elements.namedItem("author");
  if (author instanceof HTMLInputElement) {
    // A button without a field for the name sends the last one.
    if (author.type === "hidden") withStorage((storage) => (author.value ||= storage.getItem(AUTHOR) ?? ""));
    else withStorage((storage) => storage.setItem(AUTHOR, author.value));
  }
  // The request contains the form's data already, so disabling the button later has no effect on it.
  setTimeout(() => form.querySelectorAll("button").forEach((button) => (button.disabled = true)));
});

/** @param {(storage: Storage) => void} use */
function withStorage(use) {
  try {
    use(localStorage);
  } catch {
    // The browser blocks its storage, so the visitor types the name each time.
  }
}

window.addEventListener("popstate", follow);
window.addEventListener("pageshow", () => {
  // The browser restores a form as it was left.
  document.querySelectorAll("button").forEach((button) => (button.disabled = false));
});

for (const input of document.querySelectorAll("input")) {
  if (input.name === "author") withStorage((storage) => (input.value ||= storage.getItem(AUTHOR) ?? ""));
}
// A start that the form has already stays in its zone, which the label then names.
const zoneField = document.querySelector("form [data-zone]")?.closest("form")?.elements.namedItem("zone");
if (zoneField instanceof HTMLInputElement) zoneField.value = ZONE;
// With a known name, Enter confirms a preview, but not one after a refusal. On a phone, the keyboard would cover it.
const nameBox = document.querySelector("main [role=alert]") ? null : document.querySelector(".confirm:not(.plan) #author");
if (nameBox instanceof HTMLElement && matchMedia("(hover: hover)").matches) nameBox.focus();
// The result of a form takes the address of its page, so that neither an update nor a reload submits the form again.
const resultAddress = document.getElementById("result")?.dataset.address;
if (resultAddress) history.replaceState(null, "", resultAddress);
localize(document.body);
collapse(document.body);
document.body.classList.add("scripted");
if (live) {
  document.addEventListener("visibilitychange", connect);
  connect();
}
