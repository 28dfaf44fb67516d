// The instances: search, pages, and a card for each with its slots.

import { batch, isMissing, Refused } from "./api.js";
import { byId, count, counted, debounced, h, setText, throttled } from "./dom.js";
import { saveFocus } from "./focus.js";
import { shortId } from "./ids.js";
import { preset } from "./preset.js";
import { draw, formulaOf, keyOf, limitOf, placeOf, slotsOf, usersOf } from "./slots.js";
import { showUsage } from "./usage.js";
import { saveFields } from "./url.js";

const POLL_MILLISECONDS = 2500;
const SOON_MILLISECONDS = 250;
const MAX_DETAILED_CARDS = 12; // With more matches, healthy instances get one line each.
const PROBLEM_NAMES = { violation: "spec violation", warning: "warning", error: "error" };

/** Shows the cloud. `onOpen` is called with the id of an instance that somebody wants to see. */
export class Cloud {
  constructor({ onOpen, onProblem, onSummary }) {
    this.onOpen = onOpen;
    this.onProblem = onProblem;
    this.onSummary = onSummary;
    this.cards = new Map(); // by instance id
    this.listeners = new Set();
    this.tokens = [""]; // of the pages before this one, and of this one
    this.nextToken = "";
    this.refreshing = null;
    this.again = false;
    this.refreshSoon = throttled(() => this.refresh(), SOON_MILLISECONDS);
    this.#listen();
  }

  start() {
    this.refresh();
    setInterval(() => { if (!document.hidden) this.refresh(); }, POLL_MILLISECONDS);
    document.addEventListener("visibilitychange", () => this.refresh());
  }

  /** Have `listener` called after each refresh. */
  onRefresh(listener) {
    this.listeners.add(listener);
  }

  /** Light the card of an instance up for a moment. */
  flash(id) {
    const card = this.cards.get(id);
    if (!card) return;
    card.element.classList.remove("flash");
    void card.element.offsetWidth; // begins the animation anew
    card.element.classList.add("flash");
  }

  /** Look at the server again; one look at a time. */
  async refresh() {
    if (this.refreshing) {
      this.again = true;
      return this.refreshing;
    }
    this.refreshing = this.#refresh();
    try {
      await this.refreshing;
    } catch (error) {
      this.onProblem(error);
    } finally {
      this.refreshing = null;
    }
    if (this.again) {
      this.again = false;
      this.refreshSoon();
    }
    return undefined;
  }

  #listen() {
    const anew = () => {
      this.tokens = [""];
      this.refresh();
    };
    byId("search").addEventListener("input", debounced(anew, 200));
    byId("search-volume").addEventListener("input", debounced(anew, 200));
    for (const id of ["type", "zone", "order", "page-size"]) byId(id).addEventListener("change", anew);
    byId("search-form").addEventListener("submit", (event) => {
      event.preventDefault();
      anew();
    });
    this.#button("first", () => { this.tokens = [""]; });
    this.#button("previous", () => { this.tokens.pop(); });
    this.#button("next", () => { this.tokens.push(this.nextToken); });
  }

  #button(id, go) {
    byId(id).addEventListener("click", (event) => {
      // Not `disabled`: a button that loses it would lose the focus too.
      if (event.currentTarget.getAttribute("aria-disabled") === "true") return;
      go();
      this.refresh();
    });
  }

  #wanted() {
    const text = byId("search").value.trim();
    const id = text && !/[*?]/.test(text) ? `*${text}*` : text;
    return {
      id,
      type: byId("type").value,
      zone: byId("zone").value,
      volume_id: byId("search-volume").value.trim(),
      unsorted: byId("order").value === "created",
      problems_first: true,
      preset: preset(),
      page_size: Number(byId("page-size").value),
      page_token: this.tokens.at(-1),
    };
  }

  async #refresh() {
    const wanted = this.#wanted();
    const [server, summary, settings, page] = await batch([
      ["State/GetServer"],
      ["Cloud/GetCloud"],
      ["Cloud/GetCloudSettings"],
      ["Diagnostics/SearchInstances", wanted],
    ]);
    if (page instanceof Refused) {
      // Such as a page of a cloud that has been replaced meanwhile.
      if (this.tokens.length > 1) {
        this.tokens = [""];
        this.again = true;
        return;
      }
      throw page;
    }
    if (!(summary instanceof Refused)) {
      this.onSummary(server instanceof Refused ? {} : server, summary, settings);
      options(byId("zone"), summary.zones);
    }
    options(byId("type"), page.types);
    const infos = await batch(
      page.instances.map(({ id }) => ["Cloud/GetNodeInfo", { node_id: id }]));
    if (wanted.page_token !== this.tokens.at(-1)) return; // another page is wanted by now
    this.#show(page, infos);
    for (const listener of this.listeners) listener(page.instances);
  }

  #show(page, infos) {
    showUsage(page.usage);
    this.nextToken = page.next_page_token;
    const total = Number(page.total);
    const first = this.#before(page) + 1;
    const last = first + page.instances.length - 1;
    const all = counted(total, "instance", "instances");
    const hasPages = this.tokens.length > 1 || page.next_page_token !== "";
    byId("pages").hidden = !hasPages;
    setText(byId("range"), hasPages && last >= first ? `${count(first)} to ${count(last)} of ${all}` : all);
    this.starts.set(this.tokens.at(-1), first - 1);
    this.starts.set(this.nextToken, last);
    enable(byId("first"), this.tokens.length > 1);
    enable(byId("previous"), this.tokens.length > 1);
    enable(byId("next"), page.next_page_token !== "");
    this.#showCards(page, infos);
    showLegend();
    const none = byId("no-instances");
    none.hidden = page.instances.length > 0;
    const { id, type, zone, volume_id: volume } = this.#wanted();
    setText(none, id || type || zone || volume
      ? "No matching instances."
      : "The cloud has no instances. Load a scenario, or run: mockdriver ctl call AddInstance i-1");
  }

  starts = new Map(); // how many instances come before a page, by its token

  #before() {
    return this.tokens.length === 1 ? 0 : this.starts.get(this.tokens.at(-1)) ?? 0;
  }

  #showCards({ instances, problems, total }, infos) {
    const list = byId("instances");
    const restoreFocus = saveFocus(list);
    const shown = new Set(instances.map(({ id }) => id));
    for (const [id, card] of this.cards) {
      if (!shown.has(id)) {
        card.element.remove();
        this.cards.delete(id);
      }
    }
    instances.forEach((instance, place) => {
      let card = this.cards.get(instance.id);
      if (!card) {
        card = new Card(instance.id, () => this.onOpen(instance.id));
        this.cards.set(instance.id, card);
      }
      card.show(instance, infos[place]);
      const counts = Object.hasOwn(problems, instance.id) ? problems[instance.id] : null;
      card.showProblems(counts);
      card.element.classList.toggle(
        "compact", Number(total) > MAX_DETAILED_CARDS && !counts && isHealthy(instance));
      if (list.children[place] !== card.element) {
        list.insertBefore(card.element, list.children[place] ?? null);
      }
    });
    restoreFocus();
  }
}

/** One instance. Its elements stay, so that focus and animations do. */
class Card {
  constructor(id, onOpen) {
    this.button = h("button", { type: "button", class: "open" }, shortId(id));
    this.place = h("p", { class: "muted place" });
    this.stopped = h("p", { class: "stopped" }, "Stopped");
    this.problems = h("p", { class: "buttons card-problems" });
    this.used = h("p", { class: "used" });
    this.slots = h("div");
    this.beside = h("p", { class: "muted beside" });
    this.info = h("p", { class: "info" });
    this.element = h(
      "li", { class: "card", title: id, onclick: onOpen },
      h("div", { class: "card-head" }, h("h3", {}, this.button), this.used),
      this.problems, this.place, this.stopped, this.slots, this.beside, this.info,
    );
    this.seen = "";
    this.keys = null;
  }

  show(instance, info) {
    const seen = JSON.stringify([instance, info instanceof Refused ? info.message : info]);
    if (seen === this.seen) return;
    this.seen = seen;
    const slots = slotsOf(instance);
    const users = Number(instance.slot_users);
    const full = slots != null && users >= slots;
    setText(this.place, placeOf(instance));
    this.stopped.hidden = instance.state !== "stopped";
    setText(this.used, slots == null ? `${count(users)} used` : `${count(users)} / ${count(slots)}`);
    this.used.dataset.level = full ? (users > slots ? "over" : "full") : "room";
    this.used.title = full ? (users > slots ? "over the slot limit" : "full") : "slots in use";
    const drawn = draw(instance, this.keys);
    this.slots.replaceChildren(drawn);
    this.keys = new Set(usersOf(instance).map(keyOf));
    setText(this.beside, beside(instance));
    this.#showInfo(instance, info);
  }

  /** Show the numbers of violations, warnings and errors. `counts` is null if there are none. */
  showProblems(counts) {
    const numbers = {
      violation: Number(counts?.violations),
      warning: Number(counts?.warnings),
      error: Number(counts?.errors) - Number(counts?.errors_with_findings),
    };
    const kinds = Object.keys(numbers).filter((kind) => numbers[kind]);
    this.element.dataset.problem = kinds[0] ?? "";
    this.problems.replaceChildren(...kinds.map((kind) => h(
      "span", { class: "annotation", "data-kind": kind },
      counted(numbers[kind], PROBLEM_NAMES[kind], `${PROBLEM_NAMES[kind]}s`),
    )));
  }

  #showInfo(instance, info) {
    if (info instanceof Refused) {
      setText(this.info, isMissing(info) ? "" : info.message);
      return;
    }
    const found = limitOf(instance, info);
    this.info.replaceChildren(
      h("span", {}, "Effective limit ", h("b", {}, found ? count(found.limit) : "none")),
      h("span", {}, found ? formulaOf(found) : ""),
    );
    this.info.title = "The number of volumes that a CO can publish on this node: "
      + "max_volumes_per_node minus the attachments made outside CSI";
  }
}

/** List only the kinds of slot that a card shows. */
function showLegend() {
  for (const item of byId("legend").children) {
    item.hidden = !byId("instances").querySelector(`.card:not(.compact) .${item.dataset.kind}`);
  }
}

/** Return whether an instance is running, has a free slot and has no attachment in transition. */
function isHealthy(instance) {
  return instance.state !== "stopped"
    && Number(instance.slot_users) < (slotsOf(instance) ?? Infinity)
    && instance.attachments.every(({ state }) => state === "attached");
}

/** Say what is on an instance without using a slot. */
function beside(instance) {
  const users = usersOf(instance).filter((user) => !user.usesSlot);
  const interfaces = users.filter((user) => user.kind === "interface").length;
  const parts = users.filter((user) => user.kind !== "interface").map((user) => shortId(user.id));
  if (interfaces) parts.push(counted(interfaces, "interface", "interfaces"));
  return parts.length ? `Not using a slot: ${parts.join(", ")}` : "";
}

function enable(button, enabled) {
  button.setAttribute("aria-disabled", String(!enabled));
}

/** Give a select these options besides "all", and leave it alone if it has them. */
function options(select, values) {
  const present = [...select.options].slice(1).map((option) => option.value);
  if (present.join("\n") === values.join("\n")) return;
  const chosen = select.value;
  select.replaceChildren(
    h("option", { value: "" }, "all"), ...values.map((value) => h("option", { value }, value)));
  select.value = values.includes(chosen) ? chosen : "";
  saveFields();
}

