// Sends the filters of the call list to the server, which searches the whole journal.

import { call } from "./api.js";
import { byId, debounced, throttled } from "./dom.js";
import { inspectInFlight } from "./in-flight.js";
import { preset } from "./preset.js";
import { saveFields } from "./url.js";

const CALLS_PER_PAGE = 200;
const TYPING_MILLISECONDS = 150;
const SOON_MILLISECONDS = 500;

const INPUTS = {
  rpc: "calls-rpc",
  node_id: "calls-node",
  volume_id: "calls-volume",
  text: "calls-text",
  only: "calls-code",
};

export class CallSearch {
  limit = CALLS_PER_PAGE;
  /** The latest response, or null until the first one arrives. */
  result = null;

  #handlers;
  #isRefreshing = false;
  #isStale = false;

  refreshSoon = throttled(() => this.refresh(), SOON_MILLISECONDS);

  constructor({ onResult, onProblem }) {
    this.#handlers = { onResult, onProblem };
    byId("calls-form").addEventListener("input", debounced(() => this.#restart(), TYPING_MILLISECONDS));
    byId("calls-older").addEventListener("click", () => {
      this.limit += CALLS_PER_PAGE;
      this.refresh();
    });
  }

  /** Replace the filters. Those that `values` omits are cleared. */
  set(values) {
    for (const [field, id] of Object.entries(INPUTS)) byId(id).value = values[field] ?? "";
    saveFields();
    this.#restart();
  }

  get isFiltered() {
    return Object.values(filters()).some(Boolean);
  }

  async refresh() {
    this.#isStale = true;
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    this.#isStale = false;
    try {
      const result = await call("Diagnostics/SearchCalls", { ...filters(), limit: this.limit, preset: preset() });
      await inspectInFlight(result.calls);
      this.result = result;
      this.#handlers.onResult();
    } catch (error) {
      this.#handlers.onProblem(error);
    } finally {
      this.#isRefreshing = false;
    }
    if (this.#isStale) this.refreshSoon();
  }

  #restart() {
    this.limit = CALLS_PER_PAGE;
    this.refresh();
  }
}

function filters() {
  const texts = Object.entries(INPUTS).map(([field, id]) => [field, byId(id).value.trim()]);
  return { ...Object.fromEntries(texts), hide_polling: byId("hide-probe").checked };
}
