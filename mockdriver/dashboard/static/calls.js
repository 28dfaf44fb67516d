// The calls of the driver as they come, newest first.

import { call, follow } from "./api.js";
import { showDetails } from "./call-details.js";
import { CallSearch } from "./call-search.js";
import { annotations, duration, nodeInfoFlag, statusOf, timeOf } from "./call-text.js";
import { byId, count, counted, h, say, setText } from "./dom.js";
import { saveFocus } from "./focus.js";
import { shortId } from "./ids.js";
import { ageSeconds } from "./in-flight.js";

const POLL_MILLISECONDS = 5000;
const SAY_MILLISECONDS = 5000;
const SYMBOLS = { fault: "F", violation: "V", warning: "W" };

/** Shows calls. `onCall` is called with each that arrives or ends, `onLive` with the connection. */
export class Calls {
  constructor({ onCall, onLive, onProblem, links }) {
    this.links = links;
    this.onCall = onCall;
    this.onLive = onLive;
    this.onProblem = onProblem;
    this.search = new CallSearch({ onResult: () => this.#plan(), onProblem });
    this.rows = new Map();
    this.selected = null; // the row whose details are open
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
    byId("call-close").addEventListener("click", () => this.select(null));
    document.addEventListener("keydown", (event) => {
      if (event.key === "Escape" && !document.querySelector("dialog[open]")) this.select(null);
    });
    byId("call-list").addEventListener("focusin", () => this.#setTabStop());
    byId("call-list").addEventListener("keydown", (event) => {
      const row = event.target.closest("li");
      const next = { ArrowUp: row.previousElementSibling, ArrowDown: row.nextElementSibling }[event.key];
      if (!next) return;
      event.preventDefault();
      next.querySelector("button").click();
    });
  }

  /** Open the details of a row, or close them with null. They stay open if the row leaves the list. */
  select(row) {
    this.selected?.button.setAttribute("aria-expanded", "false");
    row?.button.setAttribute("aria-expanded", "true");
    (row ?? this.selected)?.button.focus();
    this.selected = row;
    showDetails(row?.item, this.links);
    row?.button.scrollIntoView({ block: "nearest" }); // In a narrow window, the details could cover it.
  }

  /** Let Tab stop at only one row: the focused one, or else the selected or the newest one. */
  #setTabStop() {
    const buttons = [...byId("call-list").querySelectorAll("button")];
    const stop = [document.activeElement, this.selected?.button, buttons[0]].find((it) => buttons.includes(it));
    for (const button of buttons) button.tabIndex = button === stop ? 0 : -1;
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
    this.select(null);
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
    const list = byId("call-list");
    const restoreFocus = saveFocus(list);
    const keep = new Set(shown.map((item) => item.sequence));
    for (const [sequence, row] of this.rows) {
      if (!keep.has(sequence)) {
        row.element.remove();
        this.rows.delete(sequence);
      }
    }
    shown.forEach((item, place) => {
      let row = this.rows.get(item.sequence);
      if (!row) {
        const wasSelected = this.selected?.item.sequence === item.sequence;
        row = wasSelected ? this.selected : new Row(() => this.select(row === this.selected ? null : row));
        this.rows.set(item.sequence, row);
      }
      const hasChanged = row.show(item);
      if (hasChanged && row === this.selected) showDetails(item, this.links);
      if (list.children[place] !== row.element) {
        list.insertBefore(row.element, list.children[place] ?? null);
      }
    });
    restoreFocus();
    this.#setTabStop();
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

/** One call on one line. */
class Row {
  constructor(onClick) {
    this.flags = h("span", { class: "flags" });
    this.number = h("span", { class: "number" });
    this.time = h("span", { class: "time" });
    this.rpc = h("span", { class: "rpc" });
    this.about = h("span", { class: "about" });
    this.code = h("span", { class: "code" });
    this.took = h("span", { class: "took" });
    this.button = h(
      "button",
      { type: "button", "aria-controls": "call-details", "aria-expanded": "false", onclick: onClick },
      this.number, this.time, this.rpc, this.about, this.flags, this.code, this.took,
    );
    this.element = h("li", { class: "call" }, this.button);
    this.item = null;
  }

  /** Update the row, and return whether the call has changed. */
  show(item) {
    if (JSON.stringify(this.item) === JSON.stringify(item)) return false;
    this.item = item;
    setText(this.number, item.sequence);
    setText(this.time, timeOf(item.start));
    setText(this.rpc, item.rpc);
    setText(this.code, statusOf(item));
    this.code.title = item.message;
    this.code.dataset.kind =
      item.code === "OK" ? "ok" : item.code === "RUNNING" ? "running" : "error";
    setText(this.about, about(item).map(shortId).join(" · "));
    this.about.title = about(item).join(" · ");
    this.flags.replaceChildren(...annotations(item).map(asSymbol));
    this.tick();
    return true;
  }

  tick() {
    const { item } = this;
    if (item.code !== "RUNNING") setText(this.took, duration(item.duration_seconds));
    else setText(this.took, `${ageSeconds(item)} s`);
  }
}

function about(item) {
  const { volume_id: volume, node_id: node, name } = item.request ?? {};
  return [node || item.node_id, volume, name, nodeInfoFlag(item), returnedLimit(item)].filter(Boolean);
}

/** Return a one-letter form of an annotation, with its text as the tooltip. */
function asSymbol({ dataset: { kind }, textContent: title }) {
  return h("span", { class: "annotation", "data-kind": kind, role: "img", title }, SYMBOLS[kind]);
}

function returnedLimit(item) {
  if (item.code !== "OK" || !["NodeGetInfo", "ControllerGetNodeInfo"].includes(item.rpc)) return "";
  const limit = item.response?.max_volumes_per_node;
  if (limit) return `limit ${limit}`;
  // With the flag, the node leaves the limit to the controller.
  return nodeInfoFlag(item) ? "" : "no limit";
}
