// Updates the page when the agent reports a change. Without this script, reload the page.
const live = document.getElementById("live");
let changes;
let isLoading = false;

async function update() {
  // The result of a form stays until the next visit.
  if (isLoading || isFillingIn() || document.querySelector("main [role=status], main [role=alert]")) return;
  isLoading = true;
  try {
    const response = await fetch(location.href, { cache: "no-store" });
    if (response.status === 401) location.reload(); // shows the login form
    if (!response.ok) throw new Error(response.statusText);
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    if (isFillingIn()) return;
    const main = document.querySelector("main");
    const focused = position(main, document.activeElement);
    main.replaceChildren(...next.querySelector("main").childNodes);
    document.title = next.title;
    if (focused) main.querySelectorAll("a, button, [tabindex]")[focused.index]?.focus({ preventScroll: true });
    show("Live");
  } catch {
    show("Not up to date");
  } finally {
    isLoading = false;
  }
}

// An update would discard the input.
function isFillingIn() {
  return [...document.querySelectorAll("main input")].some(
    (input) =>
      input === document.activeElement || input.value !== input.defaultValue || input.checked !== input.defaultChecked,
  );
}

function position(main, element) {
  const index = [...main.querySelectorAll("a, button, [tabindex]")].indexOf(element);
  return index < 0 ? undefined : { index };
}

function show(state) {
  if (live.textContent !== state) live.textContent = state;
}

// A hidden page needs no connection: browsers open only a few to each server.
function connect() {
  if (document.hidden) {
    changes?.close();
    changes = undefined;
  } else if (!changes) {
    changes = new EventSource("/api/v1/changes");
    changes.onopen = update;
    changes.onerror = () => {
      show("Reconnecting");
      // Browsers retry by themselves after a lost connection, but not after an error response.
      if (changes?.readyState !== EventSource.CLOSED) return;
      changes = undefined;
      update(); // shows the login form if the session has expired
      setTimeout(connect, 5000);
    };
    changes.addEventListener("change", update);
  }
}

if (live) {
  document.addEventListener("visibilitychange", connect);
  connect();
}

document.addEventListener("submit", (event) => {
  const question = event.target.dataset.confirm;
  if (question && !confirm(question)) {
    event.preventDefault();
    return;
  }
  // The request contains the form's data already, so disabling the button later has no effect on it.
  setTimeout(() => event.target.querySelectorAll("button").forEach((button) => (button.disabled = true)));
});
