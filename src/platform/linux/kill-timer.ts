// A watchdog timer. It calls timer_create(2) through syscall(2), because glibc before 2.34 has the
// wrapper in librt, not libc.
import { addressOf, checkSyscall, libc, ptr } from "../ffi.ts";

const calls =
  process.arch === "arm64" ? { create: 107, settime: 110 } : { create: 222, settime: 223 };
/** This clock does not advance during suspend. */
const CLOCK_MONOTONIC = 1;
const SIGKILL = 9;

/**
 * Creates a timer that kills this process, even if it is blocked or stopped. Returns a function
 * that arms it in seconds; 0 disarms it.
 */
export function killTimer(): (seconds: number) => void {
  // This is a struct sigevent, whose sigev_notify of 0 is SIGEV_SIGNAL.
  const event = new Int32Array(16);
  event[2] = SIGKILL;
  const id = new Uint8Array(4);
  checkSyscall(
    Number(libc().syscall(calls.create, CLOCK_MONOTONIC, ptr(event), addressOf(id), null, 0)),
    "timer_create",
  );
  const timer = new DataView(id.buffer).getInt32(0, true);
  // struct itimerspec: the interval, then the first expiry.
  const times = new Uint8Array(32);
  return (seconds) => {
    new DataView(times.buffer).setBigInt64(16, BigInt(seconds), true);
    checkSyscall(
      Number(libc().syscall(calls.settime, timer, null, addressOf(times), null, 0)),
      "timer_settime",
    );
  };
}
