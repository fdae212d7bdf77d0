import { useEffect, useState } from "preact/hooks";
import { backend } from "../model/backend.ts";

/** Milliseconds. */
const TICK_INTERVAL_MS = 10_000;

/**
 * Returns the current time and renders the component again periodically, so that its ages stay up
 * to date.
 */
export function useNow(intervalMs = TICK_INTERVAL_MS): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), intervalMs);
    return () => clearInterval(timer);
  }, [intervalMs]);
  return backend.now();
}
