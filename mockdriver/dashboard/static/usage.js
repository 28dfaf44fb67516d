// The summary of slot usage across all instances.

import { byId, count, h } from "./dom.js";

const LEVELS = {
  over_limit: "over the limit",
  full: "full",
  nearly_full: "at least 80% full",
  available: "below 80%",
  unlimited: "without a limit",
};

export function showUsage(usage) {
  const levels = Object.keys(LEVELS).filter((level) => Number(usage[level]));
  byId("usage-bar").replaceChildren(...levels.map((level) => {
    const segment = h("span", { "data-level": level });
    segment.style.flexGrow = usage[level];
    return segment;
  }));
  const item = (number, text, level) => h(
    "li", {},
    level && h("span", { class: "dot", "data-level": level }),
    h("b", {}, count(Number(number))), ` ${text}`,
  );
  byId("usage").replaceChildren(...[
    ...levels.map((level) => item(usage[level], LEVELS[level], level)),
    Number(usage.stopped) && item(usage.stopped, "stopped"),
    Number(usage.slots) && item(usage.slot_users, `of ${count(Number(usage.slots))} slots in use`),
  ].filter(Boolean));
}
