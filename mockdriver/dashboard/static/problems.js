// The violations, warnings and errors of the whole journal, grouped by cause.

import { call } from "./api.js";
import { byId, counted, h, setText, throttled } from "./dom.js";

const POLL_MILLISECONDS = 2500;
const SOON_MILLISECONDS = 1000;
const HEADINGS = { violation: "spec violation", warning: "warning", error: "error" };

export class Problems {
  #handlers;
  #shownResponse = "";
  #isRefreshing = false;

  refreshSoon = throttled(() => this.#refresh(), SOON_MILLISECONDS);

  /** `links` returns timeline buttons, and `onSearch` lists the calls of a group. */
  constructor({ links, onSearch, onProblem }) {
    this.#handlers = { links, onSearch, onProblem };
  }

  start() {
    this.#refresh();
    setInterval(() => { if (!document.hidden) this.#refresh(); }, POLL_MILLISECONDS);
  }

  async #refresh() {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    try {
      this.#show(await call("Diagnostics/ListProblems"));
    } catch (error) {
      this.#handlers.onProblem(error);
    } finally {
      this.#isRefreshing = false;
    }
  }

  #show({ problems, incomplete }) {
    const totals = Object.entries(HEADINGS).map(([kind, heading]) => {
      const groups = problems.filter((group) => group.kind === kind);
      return counted(groups.reduce((sum, group) => sum + Number(group.count), 0), heading, `${heading}s`);
    });
    setText(byId("problems-count"), totals.join(", ") + (incomplete && ` (${incomplete})`));
    const response = JSON.stringify(problems);
    if (response === this.#shownResponse) return;
    this.#shownResponse = response;
    byId("problem-list").replaceChildren(...problems.map((group) => this.#row(group)));
  }

  #row(group) {
    const { links, onSearch } = this.#handlers;
    const search = {
      only: `${group.kind}s`, text: group.name, rpc: group.kind === "error" ? group.rpc : "",
    };
    return h(
      "li", { class: "problem-group" },
      h(
        "div", { class: "buttons" },
        h("span", { class: "annotation", "data-kind": group.kind }, HEADINGS[group.kind]),
        h("b", {}, group.name),
        h("span", {}, group.rpc),
        h(
          "button",
          { type: "button", class: "small", title: "List these calls", onclick: () => onSearch(search) },
          counted(Number(group.count), "call", "calls"),
        ),
      ),
      h("p", { class: "muted" }, group.message),
      h("div", { class: "buttons" }, ...links({
        volume: group.volume_id,
        volumeName: group.claim ? `PVC ${group.claim}` : group.volume_name,
        node: group.node_id,
        sequence: group.sequence,
      })),
    );
  }
}
