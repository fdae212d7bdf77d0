import { useEffect, useState } from "preact/hooks";

/** Milliseconds. */
const TICK_INTERVAL_MS = 10_000;

/** Returns the current time and renders the component again periodically, so that its ages stay up to date. */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), TICK_INTERVAL_MS);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}
