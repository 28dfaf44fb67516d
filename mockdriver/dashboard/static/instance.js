// One instance in full, and what an operator can do to it.

import { batch, call, Refused } from "./api.js";
import { byId, count, h, say, setText } from "./dom.js";
import { redraw } from "./focus.js";
import { shortId } from "./ids.js";
import { draw, formulaOf, keyOf, limitOf, nameOf, pendingOf, placeOf, usersOf } from "./slots.js";
import { setParameters } from "./url.js";

/** The dialog of an instance. `onChange` is called after something was done. */
export class InstanceDialog {
  constructor({ onChange, onTimeline }) {
    this.onTimeline = onTimeline;
    byId("instance-timeline").addEventListener("click", () => onTimeline({ node: this.id }));
    this.onChange = onChange;
    this.dialog = byId("instance");
    this.id = null;
    this.seen = "";
    this.keys = null;
    this.disks = new Map(); // the attached disks, by id
    byId("instance-close").addEventListener("click", () => this.dialog.close());
    this.dialog.addEventListener("close", () => {
      this.id = null;
      setParameters({ instance: "" });
    });
    this.dialog.addEventListener("click", (event) => {
      if (event.target === this.dialog) this.dialog.close(); // beside it
    });
    byId("attach-form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#attach(event.currentTarget);
    });
    for (const [verb, done] of [["Stop", "stopped"], ["Start", "started"], ["Reboot", "rebooted"]]) {
      byId(`instance-${verb.toLowerCase()}`).addEventListener("click", () => this.#do(
        `Cloud/${verb}Instance`, { id: this.id }, `Instance ${done}.`));
    }
    byId("add-interface").addEventListener("click", () => this.#do(
      "Cloud/AddNetworkInterface", { instance: this.id }, "Interface added."));
    byId("remove-interface").addEventListener("click", () => this.#do(
      "Cloud/RemoveNetworkInterface", { instance: this.id }, "Interface removed."));
  }

  async open(id) {
    this.id = id;
    this.seen = "";
    this.keys = null;
    setText(byId("instance-title"), id);
    for (const element of ["instance-facts", "instance-said", "instance-problem"]) {
      setText(byId(element), "");
    }
    for (const element of ["instance-slots", "node-info", "users"]) byId(element).replaceChildren();
    byId("attach-form").reset();
    this.dialog.showModal();
    setParameters({ instance: id });
    await this.refresh();
  }

  get isOpen() {
    return this.id !== null;
  }

  async refresh() {
    const { id } = this;
    if (id === null) return;
    let answers;
    try {
      answers = await batch([
        ["Cloud/GetInstance", { id }], ["Cloud/GetNodeInfo", { node_id: id }],
        ["Cloud/ListDisks", { instance: id }], ["Cloud/ListInstanceTypes"],
      ]);
    } catch (error) {
      answers = [error];
    }
    if (this.id !== id) return; // closed, or another one, meanwhile
    const [instance, info, disks, types] = answers;
    if (instance instanceof Error) {
      setText(byId("instance-problem"), instance.message); // told once, however often it is asked
      return;
    }
    const seen = JSON.stringify(answers);
    if (seen === this.seen) return;
    this.seen = seen;
    this.disks = new Map(disks.disks?.map((disk) => [disk.id, disk]));
    this.#show(instance, info, types.instance_types?.find(({ name }) => name === instance.type));
  }

  #show(instance, info, type) {
    const accepted = Object.entries(type?.disk_types ?? {}).filter(([, most]) => Number(most))
      .map(([name, most]) => `${name} (up to ${most})`).sort().join(", ");
    const facts = [placeOf(instance), instance.state, accepted && `accepts ${accepted}`];
    setText(byId("instance-facts"), facts.filter(Boolean).join(" · "));
    const stopped = instance.state === "stopped";
    for (const verb of ["stop", "start", "reboot"]) {
      byId(`instance-${verb}`).setAttribute("aria-disabled", String(stopped !== (verb === "start")));
    }
    byId("instance-slots").replaceChildren(draw(instance, this.keys));
    const users = usersOf(instance);
    this.keys = new Set(users.map(keyOf));
    this.#showInfo(instance, info);
    redraw(byId("users"), ...(users.length ? users.map((user) => this.#row(user)) : [nothing()]));
    byId("remove-interface").setAttribute(
      "aria-disabled", String(instance.network_interfaces.length === 0));
  }

  #showInfo(instance, info) {
    if (info instanceof Refused) {
      byId("node-info").replaceChildren(h("dt", {}, info.code), h("dd", {}, info.message));
      return;
    }
    const max = Number(info.max_volumes_per_node);
    const found = limitOf(instance, info);
    const ids = info.published_volumes;
    const hasDisks = instance.attachments.some((item) => item.uses_slot && item.state === "attached");
    const noIds = hasDisks ? "omitted, because the driver subtracts non-CSI attachments itself" : "none";
    const topology = Object.entries(info.accessible_topology);
    byId("node-info").replaceChildren(
      h("dt", {}, "Effective limit"),
      h("dd", {}, found ? `${count(found.limit)} (${formulaOf(found)})` : "no limit"),
      h("dt", {}, "max_volumes_per_node"),
      h("dd", {}, max === 0 ? "0 (unspecified)" : count(max)),
      h("dt", {}, `published_volumes (${count(ids.length)})`),
      h("dd", {}, ids.length ? h("ul", { class: "ids" }, ...ids.map((id) => h("li", { title: id }, shortId(id)))) : noIds),
      h("dt", {}, "accessible_topology"),
      h("dd", {}, topology.length
        ? h("ul", { class: "ids" }, ...topology.map(([key, value]) => h("li", {}, `${key}: ${value}`)))
        : "none"),
    );
  }

  #row(user) {
    const state = user.waitsFor ? `${user.state}, ${pendingOf(user)}` : user.state || "–";
    return h(
      "tr", { "data-key": keyOf(user) },
      h("td", {}, h("span", { class: `dot ${user.kind}`, "aria-hidden": "true" }), nameOf(user)),
      h("td", { class: "id", title: user.id }, shortId(user.id)),
      h("td", {}, diskFacts(this.disks.get(user.id))),
      h("td", {}, state),
      h("td", {}, user.usesSlot ? "yes" : "no"),
      h("td", { class: "buttons" }, ...this.#buttons(user)),
    );
  }

  #buttons(user) {
    if (user.builtIn) return [];
    if (user.kind === "interface") {
      return [this.#button("Remove", user, "Cloud/RemoveNetworkInterface",
        { instance: this.id, id: user.id }, "removed")];
    }
    const request = { instance: this.id, disk: user.id };
    const buttons = [h("button", {
      type: "button",
      class: "small",
      "aria-label": `Timeline of volume ${user.id}`,
      onclick: () => this.onTimeline({ volume: user.id }),
    }, "Timeline")];
    if (user.waitsFor === "held") {
      buttons.push(this.#button("Release", user, "Cloud/Release", request, "released"));
    }
    if (user.kind !== "boot" && user.state !== "detaching") {
      buttons.push(this.#button("Detach", user, "Cloud/Detach", request, "detached"));
    }
    return buttons;
  }

  #button(label, user, rpc, request, done) {
    return h(
      "button",
      {
        type: "button",
        class: "small",
        "aria-label": `${label} ${user.id}`,
        onclick: () => this.#do(rpc, request, `${user.id}: ${done}.`),
      },
      label,
    );
  }

  async #attach(form) {
    const fields = new FormData(form);
    const disk = fields.get("disk").trim();
    const done = await this.#do(
      "Cloud/Attach",
      {
        instance: this.id,
        disk,
        published: fields.has("published"),
        immediately: fields.has("immediately"),
        force: fields.has("force"),
      },
      `${disk}: attached.`,
    );
    if (done && form.elements.disk.value.trim() === disk) { // and no other one is typed meanwhile
      form.elements.disk.value = "";
      form.elements.disk.focus();
    }
  }

  async #do(rpc, request, done) {
    setText(byId("instance-problem"), "");
    setText(byId("instance-said"), "");
    try {
      await call(rpc, request);
    } catch (error) {
      say(byId("instance-problem"), error.message);
      return false;
    }
    say(byId("instance-said"), done);
    this.onChange();
    await this.refresh();
    return true;
  }
}

function diskFacts(disk) {
  if (!disk) return "–";
  const size = disk.size_bytes ? `${count(Number(disk.size_bytes))} bytes` : `${disk.size_gib} GiB`;
  const zones = disk.replica_zones.length && [disk.zone, ...disk.replica_zones].join(", ");
  return [size, disk.type, zones].filter(Boolean).join(" · ");
}

function nothing() {
  return h("tr", {}, h("td", { colspan: 6, class: "muted" }, "No devices are attached."));
}
