// Draws marks on a horizontal time axis, with one lane for each kind of event.

import { timeOf } from "./calls.js";
import { h } from "./dom.js";

const PIXELS_PER_TICK = 160;

/**
 * Replace the contents of `container`, keeping the middle of the visible range in place.
 *
 * A mark has `lane`, `start` (Unix milliseconds), `milliseconds`, `style`, `symbol`, `title` and
 * `onSelect`. At a `zoom` of 1, the whole axis fits in the container.
 */
export function drawTimeAxis(container, marks, zoom) {
  if (!marks.length) {
    container.replaceChildren();
    return;
  }
  const first = Math.min(...marks.map(({ start }) => start));
  const last = Math.max(...marks.map(({ start, milliseconds }) => start + milliseconds));
  const span = Math.max(last - first, 1);
  const place = (element, time) => {
    element.style.insetInlineStart = `${(100 * (time - first)) / span}%`;
    return element;
  };

  const lanes = new Map();
  for (const mark of marks) {
    // The list below the axis has the same events for keyboards and screen readers.
    const element = h(
      "span",
      { class: "mark", "data-style": mark.style, title: mark.title, onclick: mark.onSelect },
      mark.symbol,
    );
    element.style.width = `${(100 * mark.milliseconds) / span}%`;
    if (!lanes.has(mark.lane)) lanes.set(mark.lane, []);
    lanes.get(mark.lane).push(place(element, mark.start));
  }
  const fitting = Math.floor((container.parentElement.clientWidth * zoom) / PIXELS_PER_TICK) - 2;
  const intervals = Math.max(1, Math.min(fitting, Math.floor(span)));
  const ticks = Array.from({ length: intervals + 1 }, (_, index) => {
    const time = first + (span * index) / intervals;
    return place(h("span", { class: "tick" }, timeOf(time)), time);
  });

  const chart = h("div", { class: "chart" }, ...[...lanes, ["", ticks]].map(([name, children]) =>
    h("div", { class: "lane" }, h("span", { class: "lane-name" }, name), h("div", { class: "track" }, ...children))));
  chart.style.width = `${100 * zoom}%`;
  const middle = (container.scrollLeft + container.clientWidth / 2) / container.scrollWidth;
  container.replaceChildren(chart);
  container.scrollLeft = middle * container.scrollWidth - container.clientWidth / 2;
}
