// The pane that shows the selected call in full.

import { annotations, duration, onlyNamesFault, statusOf, timeOf } from "./call-text.js";
import { byId, counted, h, setText } from "./dom.js";
import { redraw } from "./focus.js";

/** Show a call, or close the pane if `item` is undefined. `links` returns timeline buttons. */
export function showDetails(item, links) {
  byId("call-details").hidden = !item;
  if (!item) return;
  const parts = [["Request", json(item.request)]];
  if (item.code === "OK") parts.push(["Response", json(item.response)]);
  if (item.cloud_calls.length) {
    parts.push(["Cloud API calls", item.cloud_calls.map(cloudCall).join("\n")]);
  }
  setText(byId("call-title"), `Call ${item.sequence}: ${item.rpc}`);
  setText(byId("call-status"), statusOf(item));
  redraw(
    byId("call-body"),
    h("p", { class: "muted" }, facts(item)),
    h("p", { class: "message" }, onlyNamesFault(item) ? "" : item.message, ...annotations(item)),
    h("div", { class: "buttons" }, ...links({
      volume: volumeOf(item),
      node: item.request?.node_id || item.node_id,
      sequence: item.sequence,
    })),
    ...parts.flatMap(([title, text]) => [h("h3", {}, title), h("pre", {}, text)]),
  );
}

function facts(item) {
  const others = Number(item.calls_in_flight);
  return [
    timeOf(item.start),
    item.code !== "RUNNING" && duration(item.duration_seconds),
    `from ${item.peer === "unix:" ? "a local client" : item.peer}`,
    others && `${counted(others, "other call", "other calls")} in flight`,
  ].filter(Boolean).join(" · ");
}

function volumeOf({ rpc, request, response }) {
  if (rpc === "CreateVolume") return response?.volume?.volume_id || request?.name;
  return request?.volume_id || request?.source_volume_id || request?.snapshot_id;
}

function cloudCall({ api, ids, duration_seconds: seconds, error }) {
  return `${api} ${ids.join(", ")} ${duration(seconds)}${error ? ` ${error}` : ""}`;
}

const json = (value) => JSON.stringify(value ?? {}, null, 2);
