// The violations, warnings and errors of the whole journal, grouped by cause.

import { call } from "./api.js";
import { byId, count, counted, h, setText, throttled } from "./dom.js";
import { redraw } from "./focus.js";
import { shortId, shortPaths } from "./ids.js";
import { preset } from "./preset.js";

const POLL_MILLISECONDS = 2500;
const SOON_MILLISECONDS = 1000;
const FOLDED_GROUPS = 3;
const HEADINGS = { violation: "spec violation", warning: "warning", error: "error" };

/** Count a failed call that has a violation or a warning only there, and not as an error too. */
const ownCount = (group) => Number(group.count) - Number(group.with_findings);

const isExhausted = (group) => group.name === "RESOURCE_EXHAUSTED";

/** Choose the groups of a folded list. RESOURCE_EXHAUSTED has priority, because it shows a full node. */
function foldedGroups(groups) {
  return [...new Set([groups[0], ...groups.filter(isExhausted), ...groups])].slice(0, FOLDED_GROUPS);
}

/** Describe the latest call. If the journal has dropped it, the message names the first one. */
function latestOf({ sequence, rpc, message }) {
  return Number(sequence) ? [`call ${sequence}, ${rpc}`, message].filter(Boolean).join(": ") : message;
}

/** Say how many calls of a group are both errors and violations or warnings. */
function overlapOf({ errors, with_findings: above }) {
  if (Number(above)) return `${count(Number(above))} of them counted above`;
  return Object.entries(errors).sort()
    .map(([code, calls]) => `${count(Number(calls))} failed with ${code}`).join(", ");
}

export class Problems {
  #handlers;
  #shownResponse = "";
  #isRefreshing = false;

  refreshSoon = throttled(() => this.#refresh(), SOON_MILLISECONDS);

  /** `links` returns timeline buttons, and `onSearch` lists the calls of a group. */
  constructor({ links, onSearch, onProblem }) {
    this.#handlers = { links, onSearch, onProblem };
    byId("problems-more").addEventListener("click", ({ currentTarget: button }) => {
      button.ariaExpanded = String(button.ariaExpanded !== "true");
      this.#labelButton();
    });
  }

  #labelButton() {
    const button = byId("problems-more");
    const hidden = byId("problem-list").querySelectorAll(".extra").length;
    const more = hidden ? ` (${counted(hidden, "more group", "more groups")})` : "";
    setText(button, button.ariaExpanded === "true" ? "Show less" : `Show all problems in full${more}`);
  }

  start() {
    this.#refresh();
    setInterval(() => { if (!document.hidden) this.#refresh(); }, POLL_MILLISECONDS);
  }

  async #refresh() {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    try {
      this.#show(await call("Diagnostics/ListProblems", { preset: preset() }));
    } catch (error) {
      this.#handlers.onProblem(error);
    } finally {
      this.#isRefreshing = false;
    }
  }

  #show({ problems: groups, incomplete }) {
    const problems = groups.filter((group) => ownCount(group) || isExhausted(group));
    const totals = Object.entries(HEADINGS).map(([kind, heading]) => {
      const ofKind = problems.filter((group) => group.kind === kind);
      return counted(ofKind.reduce((sum, group) => sum + ownCount(group), 0), heading, `${heading}s`);
    });
    setText(byId("problems-count"), totals.join(", ") + (incomplete && ` (${incomplete})`));
    const response = JSON.stringify(problems);
    if (response === this.#shownResponse) return;
    this.#shownResponse = response;
    const folded = foldedGroups(problems);
    redraw(byId("problem-list"), ...problems.map((group) => this.#row(group, !folded.includes(group))));
    this.#labelButton();
  }

  #row(group, isExtra) {
    const { links, onSearch } = this.#handlers;
    const search = {
      only: `${group.kind}s`, text: group.name, rpc: group.kind === "error" ? group.rpc : "",
    };
    return h(
      "li", { class: isExtra ? "problem-group extra" : "problem-group", "data-key": JSON.stringify(search) },
      h(
        "div", { class: "buttons" },
        h("span", { class: "annotation", "data-kind": group.kind }, HEADINGS[group.kind]),
        h("b", {}, group.name),
        h(
          "button",
          { type: "button", class: "small", title: "List these calls", onclick: () => onSearch(search) },
          counted(Number(group.count), "call", "calls"),
        ),
        h("span", { class: "muted" }, overlapOf(group)),
      ),
      group.explanation ? h("p", {}, group.explanation) : null,
      h("p", { class: "muted" }, shortPaths(latestOf(group))),
      h("div", { class: "buttons links" }, ...links({
        volume: group.volume_id,
        volumeName: group.claim ? `PVC ${group.claim}` : shortId(group.volume_name),
        node: group.node_id,
        sequence: group.sequence,
      })),
    );
  }
}
