// Local time from libc. The first use of Date's local time loads ICU's time zone data, which costs
// each process 2 MiB of heap and 10 ms.
import { libc, ptr } from "../ffi.ts";
import { setLogTimeZone } from "../log.ts";
import { isLinux } from "../system.ts";

/**
 * The size of `struct tm` and the index of its `tm_gmtoff`, in 64-bit words. They are the same in
 * glibc and musl.
 */
const TM_WORDS = 7;
const TM_GMTOFF = 5;

/**
 * Returns how many milliseconds local time is ahead of UTC at `time`, which is in milliseconds
 * since the epoch.
 */
export function utcOffsetAt(time: number): number {
  const tm = new BigInt64Array(TM_WORDS);
  libc().localtime_r(ptr(BigInt64Array.of(BigInt(Math.floor(time / 1000)))), ptr(tm));
  return Number(tm[TM_GMTOFF]) * 1000;
}

/**
 * Takes the log's timestamps from libc, unless TZ is set: it may name a zone for which the machine
 * has no file, but ICU has data.
 */
export function logInSystemTimeZone(): void {
  if (!isLinux || process.env.TZ !== undefined) return;
  // Make libc read /etc/localtime now, because the first log line may be about running out of file
  // descriptors.
  utcOffsetAt(Date.now());
  setLogTimeZone(utcOffsetAt);
}
