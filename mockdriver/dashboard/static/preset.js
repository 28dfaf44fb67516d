// The selected preset. Each view passes it to the server, which omits what the preset tolerates.

import { byId } from "./dom.js";

/** Return the name of the preset, or "" for none. */
export const preset = () => byId("preset").value;
