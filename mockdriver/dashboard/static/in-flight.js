// The age of the calls in flight, and which of them a barrier holds. The journal records neither.

import { batch, Refused } from "./api.js";

/** The latest reading of the server's clock. Tests stop and advance it, unlike the browser's. */
let clock;

/** Set `held` on each of `calls` that is in flight, and read the clock for `ageSeconds`. */
export async function inspectInFlight(calls) {
  const running = calls.filter((item) => item.code === "RUNNING");
  if (!running.length) return;
  const responses = await batch([["Clock/GetClock"], ["Faults/ListBarriers"]]);
  const error = responses.find((response) => response instanceof Refused);
  if (error) throw error;
  const [reading, { barriers }] = responses;
  clock = { ...reading, readAt: performance.now() };
  const held = new Set(barriers.flatMap((barrier) => barrier.calls));
  for (const item of running) item.held = held.has(item.sequence);
}

/** Return the whole seconds since the start of a call that `inspectInFlight` has seen. */
export function ageSeconds(item) {
  const now = Date.parse(clock.now) + (clock.stopped ? 0 : performance.now() - clock.readAt);
  return Math.max(0, Math.floor((now - Date.parse(item.start)) / 1000));
}
