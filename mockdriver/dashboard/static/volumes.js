// The list of volumes. The server puts the likely leaks first.

import { call } from "./api.js";
import { byId, count, counted, h, setText, throttled } from "./dom.js";
import { redraw } from "./focus.js";
import { shortId } from "./ids.js";

const POLL_MILLISECONDS = 2500;
const SOON_MILLISECONDS = 250;
const FEW_VOLUMES = 3;
const MANY_VOLUMES = 200;

export class Volumes {
  #handlers;
  #isExpanded = false;
  #isRefreshing = false;
  #shownResponse = "";

  refreshSoon = throttled(() => this.#refresh(), SOON_MILLISECONDS);

  /** `onTimeline` opens the timeline of a volume. */
  constructor({ onTimeline, onProblem }) {
    this.#handlers = { onTimeline, onProblem };
    byId("volumes-search").addEventListener("input", this.refreshSoon);
    byId("volumes-more").addEventListener("click", () => {
      this.#isExpanded = !this.#isExpanded;
      this.#refresh();
    });
  }

  start() {
    this.#refresh();
    setInterval(() => { if (!document.hidden) this.#refresh(); }, POLL_MILLISECONDS);
  }

  async #refresh() {
    if (this.#isRefreshing) {
      this.refreshSoon();
      return;
    }
    this.#isRefreshing = true;
    try {
      this.#show(await call("Diagnostics/SearchVolumes", {
        volume_id: byId("volumes-search").value.trim(),
        limit: this.#isExpanded ? MANY_VOLUMES : FEW_VOLUMES,
      }));
    } catch (error) {
      this.#handlers.onProblem(error);
    } finally {
      this.#isRefreshing = false;
    }
  }

  #show({ volumes, total, unattached }) {
    const all = counted(Number(total), "volume", "volumes");
    const range = volumes.length < Number(total) ? `${count(volumes.length)} of ${all}` : all;
    setText(byId("volumes-count"), `${range}, ${count(Number(unattached))} unattached`);
    setText(byId("volumes-more"), this.#isExpanded ? "Show fewer" : "Show more");
    byId("volumes-more").hidden = Number(total) <= FEW_VOLUMES;
    byId("volume-table").hidden = volumes.length === 0;

    // Redrawing would discard the text selection.
    const response = JSON.stringify(volumes);
    if (response === this.#shownResponse) return;
    this.#shownResponse = response;
    redraw(byId("volume-list"), ...volumes.map((volume) => this.#row(volume)));
  }

  #row({ id, name, claim, instances }) {
    const link = h(
      "button",
      {
        type: "button",
        class: "timeline-link",
        title: `Show the timeline of ${id}`,
        onclick: () => this.#handlers.onTimeline({ volume: id }),
      },
      shortId(id),
    );
    const unattached = h("span", name ? { class: "annotation", "data-kind": "warning" } : {}, "unattached");
    return h(
      "tr", { "data-key": id },
      h("td", {}, link),
      h("td", { title: name }, claim ? `PVC ${claim}` : shortId(name) || "–"),
      h("td", { title: instances.join(", ") }, instances.map(shortId).join(", ") || unattached),
    );
  }
}
