// Draws marks on a horizontal time axis, with one lane for each kind of event.

import { timeOf } from "./call-text.js";
import { h } from "./dom.js";

const PIXELS_PER_TICK = 160;
const MARK_PIXELS = 20;

/**
 * Replace the contents of `container`, keeping the middle of the visible range in place.
 *
 * A mark has `lane`, `start` (Unix milliseconds), `milliseconds`, `style`, `symbol`, `title` and
 * `onSelect`. At a `zoom` of 1, the whole axis fits in the container. Marks that would overlap are
 * drawn as one.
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

  const fitting = Math.floor((container.parentElement.clientWidth * zoom) / PIXELS_PER_TICK) - 2;
  const intervals = Math.max(1, Math.min(fitting, Math.floor(span)));
  const ticks = Array.from({ length: intervals + 1 }, (_, index) => {
    const time = first + (span * index) / intervals;
    return place(h("span", { class: "tick" }, timeOf(time)), time);
  });

  const lanes = [...new Set(marks.map(({ lane }) => lane))];
  const tracks = lanes.map(() => h("div", { class: "track" }));
  const lane = (name, track) => h("div", { class: "lane" }, h("span", { class: "lane-name" }, name), track);
  const chart = h(
    "div", { class: "chart" },
    ...lanes.map((name, index) => lane(name, tracks[index])),
    lane("", h("div", { class: "track" }, ...ticks)),
  );
  chart.style.width = `${100 * zoom}%`;
  const middle = (container.scrollLeft + container.clientWidth / 2) / container.scrollWidth;
  container.replaceChildren(chart);

  // Which marks overlap depends on the width of a track, so the chart must be laid out first.
  const markMilliseconds = (span * MARK_PIXELS) / Math.max(tracks[0].clientWidth, 1);
  lanes.forEach((name, index) => {
    for (const group of groupOverlapping(marks.filter((mark) => mark.lane === name), markMilliseconds)) {
      const element = drawGroup(group.marks);
      element.style.width = `${(100 * (group.end - group.start)) / span}%`;
      tracks[index].append(place(element, group.start));
    }
  });
  container.scrollLeft = middle * container.scrollWidth - container.clientWidth / 2;
}

/** Group the marks that would overlap if each were at least `markMilliseconds` wide. */
function groupOverlapping(marks, markMilliseconds) {
  const groups = [];
  for (const mark of marks.toSorted((one, other) => one.start - other.start)) {
    let group = groups.at(-1);
    if (!group || mark.start >= group.end) {
      group = { start: mark.start, end: mark.start, marks: [] };
      groups.push(group);
    }
    group.marks.push(mark);
    group.end = Math.max(group.end, mark.start + Math.max(mark.milliseconds, markMilliseconds));
  }
  return groups;
}

/** Draw one mark, or the number of marks in the style of the most severe one. */
function drawGroup(marks) {
  const withStyle = (wanted) => marks.find(({ style }) => style === wanted);
  const worst = withStyle("error") ?? withStyle("warning") ?? marks[0];
  const isSingle = marks.length === 1;
  const title = isSingle ? worst.title : `${marks.length} events, including ${worst.title}`;
  // The list below the axis has the same events for keyboards and screen readers.
  return h(
    "span",
    { class: "mark", "data-style": worst.style, title, onclick: worst.onSelect },
    isSingle ? worst.symbol : String(marks.length),
  );
}
