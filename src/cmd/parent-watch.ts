// Ends a command when its launcher exits or its terminal closes. Under `npm run up` and
// `npx kubun up`, npm and a shell are its ancestors, and either may be killed alone.

import { identifyProcess, isProcessAlive, type ProcessId } from "../platform/process.ts";
import { envVarOf, ignoresHangup, parentPidOf } from "../platform/process-table.ts";

type StopSignal = "SIGINT" | "SIGTERM" | "SIGHUP";

/** Milliseconds between liveness checks of the ancestors. */
const INTERVAL = 250;
/**
 * Milliseconds within which a signal is a duplicate: npm forwards a Ctrl-C that the terminal sent
 * to the whole group.
 */
const DUPLICATE_SIGNAL_WINDOW = 1000;

/**
 * Returns the name of the npm script that started a process. The package manager's own process does
 * not have this variable.
 */
const scriptOf = (pid: number): string | undefined => envVarOf(pid, "npm_lifecycle_event");

/**
 * The ancestors up to the package manager that runs this script. Empty without a package manager.
 */
function findAncestors(): ProcessId[] {
  // Set by bin/kubun, which execs this process. Children must not inherit it, since they may
  // outlive us.
  const [self, parent] = (process.env.KUBUN_STARTER ?? "").split(" ").map(Number);
  delete process.env.KUBUN_STARTER;
  const script = process.env.npm_lifecycle_event;
  if (self !== process.pid || parent === undefined || script === undefined) return [];
  const found: ProcessId[] = [];
  for (let pid = parent; ; pid = parentPidOf(pid) ?? 0) {
    // The package manager is outside this PID namespace, so its exit can't be observed.
    if (pid === 0) return [];
    const id = identifyProcess(pid) ?? { pid, start: "ended" };
    found.push(id);
    try {
      if (!isProcessAlive(id) || scriptOf(pid) !== script) return found;
    } catch {
      // The environment is unreadable, so this is another user's process and not npm's shell.
      return found;
    }
  }
}

/** Terminates this process with the signal's default action. */
function raise(signal: StopSignal): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/**
 * Treats the launcher's exit and a hangup like SIGTERM. Returns an exit function that re-raises the
 * signal after a clean shutdown, so that the parent sees it.
 */
export function exitWithParent(): (code: number) => void {
  const ancestors = findAncestors();
  let firstSignal: { by: StopSignal; at: number } | undefined;
  const listen = (signal: StopSignal, treatAs: StopSignal = signal) => {
    const handler = () => {
      if (firstSignal && performance.now() - firstSignal.at < DUPLICATE_SIGNAL_WINDOW) return;
      firstSignal ??= { by: signal, at: performance.now() };
      const handled = process.listeners(treatAs).some((listener) => !ownHandlers.has(listener));
      if (!handled) raise(signal);
      else if (treatAs !== signal) process.emit(treatAs, treatAs);
    };
    ownHandlers.add(handler);
    process.on(signal, handler);
  };
  const ownHandlers = new Set<unknown>();
  if (!ignoresHangup()) listen("SIGHUP", "SIGTERM");
  if (ancestors.length > 0) {
    listen("SIGINT");
    listen("SIGTERM");
    const timer = setInterval(() => {
      if (ancestors.every(isProcessAlive)) return;
      clearInterval(timer);
      process.kill(process.pid, "SIGTERM");
    }, INTERVAL);
    timer.unref();
  }
  return (code) => (firstSignal && code === 0 ? raise(firstSignal.by) : process.exit(code));
}
