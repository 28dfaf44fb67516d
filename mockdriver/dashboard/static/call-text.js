// Describes a call in the same way for the call list, its details and timelines.

import { h } from "./dom.js";

/** Return the KEP-6011 flag of a NodeGetInfo request, or "" if it is not set. */
export const nodeInfoFlag = ({ request }) => (request?.controller_get_node_info ? "controller_get_node_info" : "");

/** Return a call's status code, or what it is doing if it has not ended. */
export function statusOf({ code, held }) {
  if (code !== "RUNNING") return code;
  return held ? "held" : "in flight";
}

/** Return a label for each fault, violation and warning of a call. */
export function annotations({ faults, notes, warnings }) {
  return [
    ["fault", "fault", faults],
    ["violation", "spec violation", notes],
    ["warning", "warning", warnings],
  ].flatMap(([kind, heading, texts]) =>
    texts.map((text) => h("span", { class: "annotation", "data-kind": kind }, `${heading}: ${text}`)));
}

/** Return whether a call has the default message of a fault, which its annotation would repeat. */
export const onlyNamesFault = ({ faults, message }) => faults.some((name) => message === `fault ${name}`);

export function timeOf(timestamp) {
  const time = new Date(timestamp);
  const two = (number) => String(number).padStart(2, "0");
  return `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`
    + `.${String(time.getMilliseconds()).padStart(3, "0")}`;
}

/** Write a duration with about three digits: 0.35 ms, 12 ms, 2.1 s. */
export function duration(seconds) {
  if (seconds < 0.01) return `${(seconds * 1000).toFixed(2)} ms`;
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  return `${seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`;
}
