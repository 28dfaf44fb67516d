// The calls of the driver as they come, newest first.

import { call, follow } from "./api.js";
import { CallSearch } from "./call-search.js";
import { byId, count, counted, h, say, setText } from "./dom.js";
import { ageSeconds } from "./in-flight.js";

const POLL_MILLISECONDS = 5000;
const SAY_MILLISECONDS = 5000;

/** Shows calls. `onCall` is called with each that arrives or ends, `onLive` with the connection. */
export class Calls {
  constructor({ onCall, onLive, onProblem, links }) {
    this.links = links;
    this.onCall = onCall;
    this.onLive = onLive;
    this.onProblem = onProblem;
    this.search = new CallSearch({ onResult: () => this.#plan(), onProblem });
    this.rows = new Map();
    this.paused = false;
    this.planned = false;
    this.toSay = { ended: 0, failed: 0 };
    this.#listen();
  }

  start() {
    follow("Journal/WatchCalls", {}, {
      open: () => {
        this.onLive("live");
        this.search.refresh();
      },
      answers: (calls) => this.#take(calls),
      lost: () => this.onLive("lost"),
    });
    setInterval(() => this.#tick(), 1000);
    // The stream does not report that another client has cleared the journal.
    setInterval(() => { if (!document.hidden) this.search.refresh(); }, POLL_MILLISECONDS);
    setInterval(() => this.#sayCounts(), SAY_MILLISECONDS);
  }

  #listen() {
    byId("calls-form").addEventListener("submit", (event) => event.preventDefault());
    byId("pause").addEventListener("click", (event) => {
      this.paused = !this.paused;
      event.currentTarget.setAttribute("aria-pressed", String(this.paused));
      this.#plan();
    });
    byId("clear-calls").addEventListener("click", () => this.#clear());
  }

  #take(calls) {
    for (const item of calls) {
      this.onCall(item);
      if (item.code !== "RUNNING") {
        this.toSay.ended += 1;
        if (item.code !== "OK") this.toSay.failed += 1;
      }
    }
    if (!document.hidden) this.search.refreshSoon();
  }

  async #clear() {
    try {
      await call("Journal/ClearCalls");
    } catch (error) {
      this.onProblem(error);
      return;
    }
    this.search.refresh();
    say(byId("said"), "Journal cleared.");
  }

  /** Draw in the next frame, however much has come until then. */
  #plan() {
    if (this.planned) return;
    this.planned = true;
    requestAnimationFrame(() => {
      this.planned = false;
      this.#draw();
    });
  }

  #draw() {
    const { result, limit } = this.search;
    if (!result) return;
    this.#count(result);
    if (this.paused) return;
    const shown = result.calls.toReversed();
    byId("calls-older").hidden = shown.length < limit || shown.length >= Number(result.total);
    const keep = new Set(shown.map((item) => item.sequence));
    for (const [sequence, row] of this.rows) {
      if (!keep.has(sequence)) {
        row.element.remove();
        this.rows.delete(sequence);
      }
    }
    const list = byId("call-list");
    shown.forEach((item, place) => {
      let row = this.rows.get(item.sequence);
      if (!row) {
        row = new Row(this.links);
        this.rows.set(item.sequence, row);
      }
      row.show(item);
      if (list.children[place] !== row.element) {
        list.insertBefore(row.element, list.children[place] ?? null);
      }
    });
    const none = byId("no-calls");
    none.hidden = shown.length > 0;
    setText(none, this.search.isFiltered ? "No calls match the filter." : "No calls yet.");
  }

  #count({ calls, total, incomplete }) {
    const running = calls.filter((item) => item.code === "RUNNING").length;
    const all = counted(Number(total), "call", "calls");
    const parts = [Number(total) > calls.length ? `latest ${count(calls.length)} of ${all}` : all];
    if (running) parts.push(`${count(running)} in flight`);
    if (incomplete) parts.push("older calls dropped");
    if (this.paused) parts.push("paused");
    setText(byId("calls-count"), parts.join(", "));
  }

  #tick() {
    for (const row of this.rows.values()) row.tick();
  }

  /** Tell those who do not see it, now and then and not each call. */
  #sayCounts() {
    const { ended, failed } = this.toSay;
    if (!ended || this.paused) return;
    const errors = failed ? `, ${counted(failed, "error", "errors")}` : "";
    say(byId("said"), `${counted(ended, "call completed", "calls completed")}${errors}.`);
    this.toSay = { ended: 0, failed: 0 };
  }
}

/** One call; opened, it shows request and response. */
class Row {
  constructor(links) {
    this.links = links;
    this.message = h("span", { class: "message" });
    this.number = h("span", { class: "number" });
    this.time = h("span", { class: "time" });
    this.rpc = h("span", { class: "rpc" });
    this.about = h("span", { class: "about" });
    this.code = h("span", { class: "code" });
    this.took = h("span", { class: "took" });
    this.body = h("div", { class: "call-body" });
    this.details = h(
      "details",
      { ontoggle: () => this.#fill() },
      h(
        "summary", {}, this.number, this.time, this.rpc, this.about,
        h("span", { class: "outcome" }, this.code, this.took), this.message,
      ),
      this.body,
    );
    this.element = h("li", { class: "call" }, this.details);
    this.item = null;
  }

  show(item) {
    if (JSON.stringify(this.item) === JSON.stringify(item)) return;
    this.item = item;
    setText(this.number, `call ${item.sequence}`);
    setText(this.time, timeOf(item.start));
    setText(this.rpc, item.rpc);
    const progress = item.held ? "held" : "in flight";
    setText(this.code, item.code === "RUNNING" ? progress : item.code);
    this.code.dataset.kind =
      item.code === "OK" ? "ok" : item.code === "RUNNING" ? "running" : "error";
    setText(this.about, about(item));
    this.message.replaceChildren(onlyNamesFault(item) ? "" : item.message, ...annotations(item));
    this.tick();
    if (this.details.open) this.#fill();
  }

  tick() {
    const { item } = this;
    if (item.code !== "RUNNING") setText(this.took, duration(item.duration_seconds));
    else setText(this.took, `${ageSeconds(item)} s`);
  }

  #fill() {
    if (!this.details.open) return;
    const { item } = this;
    const parts = [["Request", json(item.request)]];
    if (item.code === "OK") parts.push(["Response", json(item.response)]);
    if (item.cloud_calls.length) {
      parts.push(["Cloud API calls", item.cloud_calls.map(cloudCall).join("\n")]);
    }
    const facts = [`from ${item.peer === "unix:" ? "a local client" : item.peer}`];
    const others = Number(item.calls_in_flight);
    if (others) facts.push(`${counted(others, "other call", "other calls")} in flight`);
    this.body.replaceChildren(
      h("p", { class: "muted" }, facts.join(" · ")),
      h("div", { class: "buttons" }, ...this.links({
        volume: item.request?.volume_id || item.request?.source_volume_id || item.request?.snapshot_id
          || (item.rpc === "CreateVolume" ? item.response?.volume?.volume_id || item.request?.name : ""),
        node: item.request?.node_id || item.node_id,
        sequence: item.sequence,
      })),
      ...parts.flatMap(([title, text]) => [h("h4", {}, title), h("pre", { tabindex: 0 }, text)]),
    );
  }
}

function about(item) {
  const { volume_id: volume, node_id: node, name } = item.request ?? {};
  return [volume, name, node || item.node_id, nodeInfoFlag(item), returnedLimit(item)]
    .filter(Boolean).join(" · ");
}

/** Return the KEP-6011 flag of a NodeGetInfo request, or "" if it is not set. */
export const nodeInfoFlag = ({ request }) => (request?.controller_get_node_info ? "controller_get_node_info" : "");

function returnedLimit(item) {
  if (item.code !== "OK" || !["NodeGetInfo", "ControllerGetNodeInfo"].includes(item.rpc)) return "";
  const limit = item.response?.max_volumes_per_node;
  if (limit) return `limit ${limit}`;
  // With the flag, the node leaves the limit to the controller.
  return nodeInfoFlag(item) ? "" : "no limit";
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

function cloudCall({ api, ids, duration_seconds: seconds, error }) {
  return `${api} ${ids.join(", ")} ${duration(seconds)}${error ? ` ${error}` : ""}`;
}

const json = (value) => JSON.stringify(value ?? {}, null, 2);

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
