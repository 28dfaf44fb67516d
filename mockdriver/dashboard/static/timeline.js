// The timeline dialog: the events of a volume or a node, on a time axis and as a list.

import { call } from "./api.js";
import { annotations, duration, nodeInfoFlag, onlyNamesFault, timeOf } from "./call-text.js";
import { byId, count, counted, debounced, h, setText } from "./dom.js";
import { redraw } from "./focus.js";
import { shortId, shortPaths } from "./ids.js";
import { preset } from "./preset.js";
import { drawTimeAxis } from "./time-axis.js";
import { parameter, saveFields, setParameters } from "./url.js";

const POLL_MILLISECONDS = 2500;
const TYPING_MILLISECONDS = 250;
const EVENTS_PER_PAGE = 300;

export class TimelineDialog {
  #dialog = byId("timeline");
  #limit = EVENTS_PER_PAGE;
  #events = [];
  #rows = [];
  #shownResponse = "";
  #latestRequest = 0;
  #pendingRequests = 0;
  /** The sequence number of the call that the timeline was opened from, or "". */
  #sequence = "";
  #shouldScroll = false;

  constructor() {
    byId("timeline-close").addEventListener("click", () => this.#dialog.close());
    this.#dialog.addEventListener("click", (event) => {
      if (event.target === this.#dialog) this.#dialog.close();
    });
    this.#dialog.addEventListener("close", () => this.#saveInUrl());
    const form = byId("timeline-form");
    form.addEventListener("submit", (event) => event.preventDefault());
    form.addEventListener("input", debounced(() => this.#refresh(), TYPING_MILLISECONDS));
    byId("timeline-zoom").addEventListener("input", () => this.#drawAxis());
    byId("timeline-older").addEventListener("click", () => {
      this.#limit += EVENTS_PER_PAGE;
      this.#refresh();
    });
    setInterval(() => {
      if (!document.hidden && !this.#pendingRequests) this.#refresh();
    }, POLL_MILLISECONDS);
  }

  /** Show the timeline of a volume, a node or, without either, everything. */
  open({ volume = "", node = "", sequence = "" } = {}) {
    this.#sequence = sequence;
    this.#shouldScroll = true;
    byId("timeline-volume").value = volume;
    byId("timeline-node").value = node;
    byId("timeline-zoom").value = 0;
    this.#limit = EVENTS_PER_PAGE;
    this.#shownResponse = "";
    setText(byId("timeline-title"), "Timeline");
    for (const id of ["timeline-axis", "timeline-events", "timeline-count"]) {
      byId(id).replaceChildren();
    }
    if (!this.#dialog.open) this.#dialog.showModal();
    this.#saveInUrl();
    this.#refresh();
  }

  /** Open the timeline that the URL names, if any. */
  restore() {
    if (parameter("view") !== "timeline") return;
    this.open({
      volume: parameter("timeline-volume"),
      node: parameter("timeline-node"),
      sequence: parameter("call"),
    });
  }

  /**
   * Return buttons that open the timelines of a volume and a node at the call `sequence`.
   *
   * Empty names are skipped. `volumeName` is shown after the volume's ID.
   */
  links({ volume = "", volumeName = "", node = "", sequence = "" }) {
    const labels = { volume: shortId(volume) + (volumeName && ` (${volumeName})`), node: shortId(node) };
    return Object.entries({ volume, node }).filter(([, name]) => name).map(([kind, name]) => h(
      "button",
      {
        type: "button",
        class: "small timeline-link",
        "aria-label": `Timeline of ${kind} ${labels[kind]}`,
        title: `Show the timeline of ${name}`,
        onclick: () => this.open({ [kind]: name, sequence }),
      },
      `${kind} ${labels[kind]}`,
    ));
  }

  #saveInUrl() {
    const { open } = this.#dialog;
    setParameters({ view: open ? "timeline" : "", call: open ? this.#sequence : "" });
    saveFields();
  }

  async #refresh() {
    if (!this.#dialog.open) return;
    const request = ++this.#latestRequest;
    this.#pendingRequests += 1;
    try {
      const timeline = await call("Diagnostics/GetTimeline", {
        volume_id: byId("timeline-volume").value.trim(),
        node_id: byId("timeline-node").value.trim(),
        polling: byId("timeline-polling").checked,
        limit: this.#limit,
        preset: preset(),
      });
      if (request === this.#latestRequest) this.#show(timeline);
    } catch (error) {
      setText(byId("timeline-problem"), error.message);
    } finally {
      this.#pendingRequests -= 1;
    }
  }

  #show(timeline) {
    const incomplete = timeline.incomplete && `Incomplete: ${timeline.incomplete}`;
    setText(byId("timeline-problem"), [...timeline.warnings, incomplete].filter(Boolean).join("\n"));
    const total = Number(timeline.total);
    const shown = timeline.events.length;
    const hidden = Number(timeline.hidden);
    setText(byId("timeline-title"), `Timeline of ${timeline.title}`);
    setText(byId("timeline-count"), [
      (shown < total ? `latest ${count(shown)} of ` : "") + counted(total, "event", "events"),
      hidden && `${counted(hidden, "polling call", "polling calls")} hidden`,
    ].filter(Boolean).join(", "));
    byId("timeline-older").hidden = shown >= total || shown < this.#limit;

    // Redrawing would discard the text selection.
    const response = JSON.stringify([timeline.title, timeline.events]);
    if (response === this.#shownResponse) return;
    this.#shownResponse = response;
    this.#events = timeline.events;
    this.#rows = timeline.events.map((event) => this.#row(event));
    redraw(byId("timeline-events"), ...this.#rows);
    this.#drawAxis();
    if (this.#shouldScroll) this.#scrollToCall(total);
  }

  /** Scroll to the call that the timeline was opened from, or else to the latest problem. */
  #scrollToCall(total) {
    const selected = this.#rows.find((row) => row.ariaCurrent);
    if (!selected && Number(this.#sequence) && this.#limit < total) {
      this.#limit = total;
      this.#refresh();
      return;
    }
    this.#shouldScroll = false;
    const row = selected ?? this.#rows.findLast(({ dataset }) => dataset.style === "error");
    row?.scrollIntoView({ block: "center" });
    row?.focus();
  }

  #drawAxis() {
    const marks = this.#events.map((event, index) => ({
      lane: { change: "Out-of-band changes", fault: "Fault changes" }[event.kind] ?? event.rpc,
      start: Date.parse(event.time),
      milliseconds: 1000 * (event.call?.duration_seconds ?? 0),
      ...appearance(event),
      title: `${event.rpc} ${summaryOf(event)}`,
      onSelect: () => this.#rows[index].focus(),
    }));
    drawTimeAxis(byId("timeline-axis"), marks, 2 ** Number(byId("timeline-zoom").value));
  }

  #row(event) {
    const { style, symbol } = appearance(event);
    const { call: item } = event;
    const label = item ? `call ${item.sequence}` : { change: "out-of-band", fault: "fault" }[event.kind];
    const links = this.links({
      volume: byId("timeline-volume").value.trim() ? "" : event.volume_id,
      node: byId("timeline-node").value.trim() ? "" : event.node_id,
      sequence: item?.sequence,
    });
    const current = item?.sequence === this.#sequence && "true";
    const key = item?.sequence ?? `${event.time} ${event.summary}`;
    return h(
      "li", { class: "event", "data-key": key, "data-style": style, "aria-current": current, tabindex: -1 },
      h("span", { class: "mark", "data-style": style, "aria-hidden": "true" }, symbol),
      h("span", { class: "muted" }, timeOf(event.time)),
      h("span", { class: "muted" }, label),
      h(
        "div", { class: "event-text" },
        h("p", {}, h("b", {}, event.rpc), ` ${shortPaths(summaryOf(event))}`),
        ...(item ? annotations(item) : []),
        h("div", { class: "buttons" }, ...links),
      ),
      h("span", { class: "muted" }, item && item.code !== "RUNNING" && duration(item.duration_seconds)),
    );
  }
}

function summaryOf({ summary, call: item }) {
  if (!item) return summary;
  const text = onlyNamesFault(item) ? summary.replace(`: ${item.message}`, "") : summary;
  return nodeInfoFlag(item) ? `with ${nodeInfoFlag(item)} ${text}` : text;
}

function appearance({ kind, call: item }) {
  if (kind !== "call") return { style: kind, symbol: kind === "fault" ? "F" : "O" };
  if (item.notes.length) return { style: "error", symbol: "!" };
  if (item.warnings.length) return { style: "warning", symbol: "!" };
  if (item.code === "RUNNING") return { style: "warning", symbol: "…" };
  const style = item.code === "OK" ? "ok" : "error";
  if (item.faults.length) return { style, symbol: "F" };
  return { style, symbol: style === "ok" ? "✓" : "×" };
}
