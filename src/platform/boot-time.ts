// A monotonic clock that includes time spent in suspend.
import { libc, ptr } from "./ffi.ts";

const CLOCK_BOOTTIME = 7;

const time = new BigInt64Array(2);
let address: ReturnType<typeof ptr> | undefined;

/**
 * Milliseconds since boot (CLOCK_BOOTTIME). Unlike performance.now(), it advances while the machine
 * is suspended.
 */
export function bootTime(): number {
  address ??= ptr(time);
  libc().clock_gettime(CLOCK_BOOTTIME, address);
  return Number(time[0]) * 1000 + Number(time[1]) / 1e6;
}
