// Puts the parts together.

import { call } from "./api.js";
import { Calls } from "./calls.js";
import { Cloud } from "./cloud.js";
import { byId, count, h, say, setText } from "./dom.js";
import { Faults } from "./faults.js";
import { showFilters, startFilters } from "./filters.js";
import { InstanceDialog } from "./instance.js";
import { Problems } from "./problems.js";
import { TimelineDialog } from "./timeline.js";
import { parameter, restoreFields } from "./url.js";
import { Volumes } from "./volumes.js";

const PROBLEM_MILLISECONDS = 8000;
const THEMES = ["system", "light", "dark"];

let problemTimer;
let lastSummary = "";

function showProblem(error) {
  const element = byId("problem");
  // The line at the top says already that the server does not answer.
  if (error.code === "UNAVAILABLE" && error.error === "Gone") return;
  say(element, error.message);
  clearTimeout(problemTimer);
  problemTimer = setTimeout(() => setText(element, ""), PROBLEM_MILLISECONDS);
}

function showFacts(server, summary, settings) {
  offerScenarios(server.shipped_scenarios ?? []);
  const title = server.driver_name ? `${server.driver_name} · mockdriver` : "mockdriver";
  if (document.title !== title) document.title = title;
  const facts = [
    ["driver", server.driver_name],
    ["scenario", server.scenario],
    ["provider", summary.provider !== "generic" && summary.provider],
    ["region", summary.region],
    ["read lag", parseFloat(settings.read_lag) && settings.read_lag],
    ["instances", count(Number(summary.instances))],
    ["disks", count(Number(summary.disks))],
    ["attachments", count(Number(summary.attachments))],
    ["snapshots", count(Number(summary.snapshots))],
  ].filter(([, value]) => value);
  const seen = JSON.stringify(facts);
  if (seen === lastSummary) return;
  lastSummary = seen;
  byId("facts").replaceChildren(
    ...facts.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
}

function showLive(state) {
  const element = byId("live");
  element.dataset.state = state;
  setText(element, state === "live" ? "live" : "disconnected, retrying");
}

function applyTheme(theme) {
  if (theme === "system") delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = theme;
  setText(byId("theme"), `Theme: ${theme}`);
}

function startTheme() {
  let theme = THEMES.includes(localStorage.theme) ? localStorage.theme : "system";
  applyTheme(theme);
  byId("theme").addEventListener("click", () => {
    theme = THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length];
    localStorage.theme = theme;
    applyTheme(theme);
  });
}

function startKeys() {
  document.addEventListener("keydown", (event) => {
    const typing = event.target.closest("input, select, textarea, dialog");
    if (event.key === "/" && !typing && !event.ctrlKey && !event.metaKey && !event.altKey) {
      event.preventDefault();
      calls.select(null); // The details cover the search field.
      showFilters("search-form");
      byId("search").focus();
    }
  });
}

/** Ask before, for nothing brings back what was there. */
async function startOver(question, rpc, request, done) {
  if (!confirm(question)) return;
  try {
    await call(rpc, request);
    calls.select(null);
    say(byId("said"), done);
  } catch (error) {
    showProblem(error);
  }
  refreshAll();
}

function refreshAll() {
  calls.search.refresh();
  problems.refreshSoon();
  volumes.refreshSoon();
  faults.refresh();
  cloud.refresh();
}

function startScenarios() {
  byId("reset").addEventListener("click", () => startOver(
    "Reset to the loaded scenario? This discards all changes.",
    "State/Reset", {}, "Reset complete."));
  byId("scenario").addEventListener("change", async (event) => {
    const select = event.currentTarget;
    const name = select.value;
    select.value = "";
    await startOver(`Load ${name}? This replaces all current state.`,
      "State/LoadScenario", { name }, `Loaded ${name}.`);
  });
}

function offerScenarios(names) {
  const select = byId("scenario");
  if (select.options.length > 1) return;
  select.append(...names.map((name) => h("option", {}, name)));
}

startTheme();
startKeys();
startScenarios();
restoreFields();
startFilters();

const timeline = new TimelineDialog();
const links = (names) => timeline.links(names);
byId("open-timeline").addEventListener("click", () => timeline.open());
const problems = new Problems({
  links,
  onSearch: (filters) => {
    calls.search.set(filters);
    showFilters("calls-form");
    byId("calls").focus();
  },
  onProblem: showProblem,
});
const dialog = new InstanceDialog({
  onChange: () => cloud.refresh(),
  onTimeline: (names) => timeline.open(names),
});
const cloud = new Cloud({
  onOpen: (id) => dialog.open(id),
  onProblem: showProblem,
  onSummary: showFacts,
});
const volumes = new Volumes({ onTimeline: (names) => timeline.open(names), onProblem: showProblem });
const faults = new Faults({ onProblem: showProblem });
const calls = new Calls({
  links,
  onCall: (item) => {
    const node = item.request?.node_id || item.node_id;
    if (node) cloud.flash(node);
    faults.sawRpc(item.rpc);
    if (item.faults.length || item.code === "RUNNING") faults.refreshSoon();
    cloud.refreshSoon();
    problems.refreshSoon();
  },
  onLive: (state) => {
    showLive(state);
    if (state === "live") cloud.refresh();
  },
  onProblem: showProblem,
});

byId("preset").addEventListener("change", refreshAll);
cloud.onRefresh(() => dialog.refresh());
cloud.start();
calls.start();
faults.start();
problems.start();
volumes.start();
if (parameter("instance")) dialog.open(parameter("instance"));
timeline.restore();
