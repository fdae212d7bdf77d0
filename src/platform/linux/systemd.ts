import { closeDescriptor, libc, ptr, writeDescriptor } from "../ffi.ts";
import { logger } from "../log.ts";
import { every, realClock, UNREF } from "../time/clock.ts";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;
/** Bytes of sun_path (unix(7)). */
const MAX_PATH = 108;

/** Removed from the environment, so that child processes such as runc do not use it. */
const inherited = process.env.NOTIFY_SOCKET;
delete process.env.NOTIFY_SOCKET;

/** What a process that executes itself again has to pass on. */
export const notifyEnvironment: Record<string, string> = inherited
  ? { NOTIFY_SOCKET: inherited }
  : {};

const ready = Promise.withResolvers<void>();

/** Resolves when this process reports that it has started, with any init system or none. */
export const notifiedReady: Promise<void> = ready.promise;

/**
 * Sends a state such as "READY=1", if $NOTIFY_SOCKET is set. A failure is logged, because systemd
 * will time the service out.
 */
export function sdNotify(state: string, path = inherited): void {
  if (state === "READY=1") ready.resolve();
  if (!path) return;
  // "@" stands for the zero byte of an abstract name.
  const name = Buffer.from(path.startsWith("@") ? `\0${path.slice(1)}` : path);
  const { socket, connect } = libc();
  const fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  try {
    const address = Buffer.alloc(2 + name.length);
    address.writeUInt16LE(AF_UNIX);
    name.copy(address, 2);
    if (fd < 0 || name.length > MAX_PATH || connect(fd, ptr(address), address.length) !== 0)
      throw new Error(`nothing is listening on ${path}`);
    writeDescriptor(fd, Buffer.from(state));
  } catch (error) {
    logger("systemd").warn("Failed to notify systemd", { state, error: (error as Error).message });
  } finally {
    if (fd >= 0) closeDescriptor(fd);
  }
}

/**
 * Sends WATCHDOG=1 twice in each period of the unit's WatchdogSec, if it has one
 * (sd_watchdog_enabled(3)). A process whose event loop hangs stops sending, and systemd restarts it.
 */
export function feedWatchdog(): Disposable | undefined {
  const { WATCHDOG_USEC: microseconds, WATCHDOG_PID: pid } = process.env;
  const period = Number(microseconds) / 1000;
  if (!(period > 0) || (pid && Number(pid) !== process.pid)) return undefined;
  const feed = (): void => sdNotify("WATCHDOG=1");
  feed();
  const timer = every(realClock, period / 2, feed, UNREF);
  return { [Symbol.dispose]: () => timer.cancel() };
}
