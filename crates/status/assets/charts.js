
// Shows the time and the value under the pointer or finger in a chart.

/** The width of a chart in its own coordinates. */
const PLOT_WIDTH = 600;
/** The distance in pixels within which the text of a marker appears. */
const MARKER_REACH = 6;
// It is outside the main element, so that live updates leave it alone.
const pointer = Object.assign(document.createElement("div"), { className: "pointer", ariaHidden: "true" });
const pointerText = pointer.appendChild(document.createElement("span"));

/**
 * Returns the value of the nearest point.
 * @param {HTMLElement} plot
 * @param {number} x
 */
function valueAt(plot, x) {
  /** @type {[number, string][]} */
  const points = JSON.parse(plot.dataset.points ?? "[]");
  const gaps = [...plot.querySelectorAll("rect")].map((gap) => [gap.x.baseVal.value, gap.width.baseVal.value]);
  if (points.length === 0 || x < points[0][0] || gaps.some(([left, width]) => x > left && x < left + width)) return "no data";
  return points.reduce((best, point) => (Math.abs(point[0] - x) < Math.abs(best[0] - x) ? point : best))[1];
}

/**
 * Returns the time or the day at a share of the width, with its value.
 * @param {HTMLElement} plot
 * @param {number} share
 */
function textAt(plot, share) {
  /** @type {string[]} */
  const days = JSON.parse(plot.dataset.days ?? "[]");
  if (days.length > 0) return days[Math.min(Math.floor(share * days.length), days.length - 1)];
  const [start, , end] = [...plot.querySelectorAll("time")].map((time) => Date.parse(time.dateTime));
  return `${new Date(start + share * (end - start)).toLocaleTimeString("en-GB")}: ${valueAt(plot, share * PLOT_WIDTH)}`;
}

/** @param {PointerEvent} event */
function showPointer(event) {
  const svg = event.target instanceof Element ? event.target.closest(".plot svg") : null;
  const plot = svg?.parentElement;
  if (!svg || !plot) return pointer.remove();
  const box = svg.getBoundingClientRect();
  const share = Math.min(Math.max((event.clientX - box.left) / box.width, 0), 1);
  const markers = [...svg.querySelectorAll("[data-text]")]
    .filter((marker) => Math.abs(marker.getBoundingClientRect().left - event.clientX) <= MARKER_REACH)
    .map((marker) => marker.getAttribute("data-text"));
  pointerText.textContent = [textAt(plot, share), ...markers.slice(0, 3)].join("\n");
  pointer.classList.toggle("right", event.clientX > innerWidth / 2);
  pointer.style.left = `${scrollX + box.left + share * box.width}px`;
  pointer.style.top = `${scrollY + box.top}px`;
  pointer.style.height = `${box.height}px`;
  document.body.append(pointer);
}

document.addEventListener("pointermove", showPointer);
document.addEventListener("pointerdown", showPointer);
