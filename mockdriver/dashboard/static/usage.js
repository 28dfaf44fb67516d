// The summary of slot usage across all instances.

import { byId, count, counted, h, setText } from "./dom.js";

const LEVELS = {
  over_limit: "over the limit",
  full: "full",
  nearly_full: "at least 80% full",
  available: "less than 80% full",
  unlimited: "without a limit",
  stopped: "stopped",
};

/** Draw the share of all slots that is in use, and count the instances at each level. */
export function showUsage(usage) {
  const slots = Number(usage.slots);
  const used = Number(usage.slot_users);
  byId("slot-usage").hidden = slots === 0;
  setText(byId("slot-usage-text"), `${count(used)} of ${counted(slots, "slot", "slots")} in use`);
  byId("slot-usage-bar").style.width = `${slots && Math.min(100, (100 * used) / slots)}%`;
  const levels = Object.keys(LEVELS).filter((level) => Number(usage[level]));
  byId("usage").replaceChildren(...levels.map((level) => h(
    "li", { "data-level": level },
    `${counted(Number(usage[level]), "instance", "instances")} ${LEVELS[level]}`,
  )));
}
