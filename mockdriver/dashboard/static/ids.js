// Shortens long IDs for lists. Tooltips, dialog titles and a call's details show them whole.

const MAX_CHARACTERS = 28;
const HEAD_CHARACTERS = 15;
const TAIL_CHARACTERS = 8;

/** Matches a GCP or Azure resource path, up to its last segment. */
const RESOURCE_PATH = /(?<![\w/])(?:projects|\/subscriptions)\/(?:[\w.-]+\/){2,}/g;

/** Reduce each resource path in a text, such as `projects/p/zones/z/disks/d`, to its last segment. */
export const shortPaths = (text) => text.replace(RESOURCE_PATH, "");

/** Shorten one ID or name. Generated names differ at either end, so a long one loses its middle. */
export function shortId(id) {
  const name = shortPaths(id) || id;
  if (name.length <= MAX_CHARACTERS) return name;
  return `${name.slice(0, HEAD_CHARACTERS)}…${name.slice(-TAIL_CHARACTERS)}`;
}
