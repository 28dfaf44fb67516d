// How the slots of an instance are drawn: one cell each, or a bar where there are too many.

import { count, counted, h } from "./dom.js";

const MOST_CELLS = 64;

const KINDS = {
  boot: { letter: "B", one: "boot disk", many: "boot disks" },
  interface: { letter: "N", one: "network interface", many: "network interfaces" },
  gpu: { letter: "G", one: "GPU", many: "GPUs" },
  local: { letter: "L", one: "local disk", many: "local disks" },
  csi: { letter: "C", one: "CSI volume", many: "CSI volumes" },
  "out-of-band": { letter: "O", one: "out-of-band disk", many: "out-of-band disks" },
};

/** Return what is on an instance, in the order in which it takes slots. */
export function usersOf(instance) {
  const disks = instance.attachments.map((attachment) => ({
    kind: attachment.boot ? "boot" : attachment.out_of_band ? "out-of-band" : "csi",
    id: attachment.disk,
    state: attachment.state,
    waitsFor: attachment.waits_for,
    usesSlot: attachment.uses_slot,
    number: Number(attachment.number),
  }));
  const boot = disks.filter((user) => user.kind === "boot");
  const others = disks.filter((user) => user.kind !== "boot");
  const builtIn = [...devices("gpu", instance.gpus), ...devices("local", instance.local_disks)];
  // The server counts; the slots that no other device uses belong to the newest interfaces.
  const diskUsers = disks.filter((user) => user.usesSlot).length;
  const shared = Number(instance.slot_users) - diskUsers - builtIn.length;
  const interfaces = instance.network_interfaces.map((id, index, all) => ({
    kind: "interface", id, state: "", waitsFor: "", usesSlot: index >= all.length - shared,
  }));
  return [...boot, ...interfaces, ...builtIn, ...others];
}

function devices(kind, number) {
  return Array.from({ length: Number(number) }, (_, index) => ({
    kind, id: `${kind}-${index + 1}`, state: "", waitsFor: "", usesSlot: true, builtIn: true,
  }));
}

export const slotsOf = (instance) => (instance.slots == null ? null : Number(instance.slots));
export const placeOf = ({ type, zone }) =>
  [type ? `type ${type}` : "no type", zone && `zone ${zone}`].filter(Boolean).join(" · ");
export const nameOf = (user) => KINDS[user.kind].one;

/** Say in words what uses the slots: "25 slots: 1 boot disk, 2 network interfaces, 14 free". */
export function summary(instance) {
  const users = usersOf(instance).filter((user) => user.usesSlot);
  const slots = slotsOf(instance);
  const parts = Object.entries(KINDS).flatMap(([kind, { one, many }]) => {
    const number = users.filter((user) => user.kind === kind).length;
    return number ? [counted(number, one, many)] : [];
  });
  if (slots != null) {
    const free = slots - users.length;
    parts.push(free < 0 ? `${count(-free)} over the limit` : `${count(free)} free`);
  }
  const moving = users.filter((user) => ["attaching", "detaching", "busy"].includes(user.state));
  if (moving.length) parts.push(`${count(moving.length)} in transition`);
  const all = slots == null ? "No slot limit" : counted(slots, "slot", "slots");
  return `${all}: ${parts.join(", ") || "none in use"}`;
}

/** Return the number that counts, and what it is made of; null where no limit is set.
 *
 * It is what a CO computes that has published all volumes of the driver. */
export function limitOf(instance, info) {
  const max = Number(info.max_volumes_per_node);
  if (max === 0) return null;
  const own = new Set(instance.attachments
    .filter((attachment) => !attachment.boot && !attachment.out_of_band)
    .map((attachment) => attachment.disk));
  const others = info.published_volumes.filter((id) => !own.has(id)).length;
  return { limit: Math.max(0, max - others), max, others, listed: info.published_volumes.length };
}

/** Show how the effective limit is calculated: "23 reported − 2 non-CSI attachments". */
export const formulaOf = ({ max, others, listed }) => (listed
  ? `${count(max)} reported − ${counted(others, "non-CSI attachment", "non-CSI attachments")}`
  : `${count(max)} reported, no volumes listed`);

/** Describe what a pending transition is waiting for. */
export const pendingOf = ({ waitsFor }) =>
  (waitsFor === "held" ? "held until released" : `${waitsFor} remaining`);

function titleOf(user) {
  const parts = [nameOf(user), user.state, user.waitsFor && pendingOf(user)];
  return `${user.id}: ${parts.filter(Boolean).join(", ")}`;
}

function cell(user, over, isNew) {
  const names = ["slot", user.kind, user.state, over && "over", isNew && "new"];
  return h(
    "span",
    { class: names.filter(Boolean).join(" "), title: titleOf(user) },
    KINDS[user.kind].letter,
  );
}

/** Draw the slots; what is not in `before`, a set of keys, is shown as new. */
export function draw(instance, before) {
  const users = usersOf(instance).filter((user) => user.usesSlot);
  const slots = slotsOf(instance);
  const label = summary(instance);
  if (Math.max(slots ?? 0, users.length) > MOST_CELLS) return bar(users, slots, label);
  const cells = users.map((user, place) =>
    cell(user, slots != null && place >= slots, before != null && !before.has(keyOf(user))));
  const free = slots == null ? 0 : Math.max(0, slots - users.length);
  for (let n = 0; n < free; n += 1) cells.push(h("span", { class: "slot free", title: "free" }));
  if (slots == null) cells.push(h("span", { class: "no-limit" }, "no limit"));
  return h("div", { class: "slots", role: "img", "aria-label": label }, ...cells);
}

export const keyOf = (user) => `${user.kind} ${user.id} ${user.number ?? ""}`;

function bar(users, slots, label) {
  const whole = Math.max(slots ?? 0, users.length);
  const parts = Object.keys(KINDS).flatMap((kind) => {
    const number = users.filter((user) => user.kind === kind).length;
    if (!number) return [];
    const part = h("span", { class: `part ${kind}`, title: counted(number, KINDS[kind].one, KINDS[kind].many) });
    part.style.width = `${(100 * number) / whole}%`;
    return [part];
  });
  const track = h("div", { class: "bar", role: "img", "aria-label": label }, ...parts);
  if (slots != null && users.length > slots) {
    const limit = h("span", { class: "limit", title: "slot limit" });
    limit.style.insetInlineStart = `${(100 * slots) / whole}%`;
    track.append(limit);
  }
  return h("div", { class: "many" }, track, h("p", { class: "muted", "aria-hidden": "true" }, label));
}
