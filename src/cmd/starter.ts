// How a command ends with whoever started it. `npm run up` and `npx kubun up` put
// npm and a shell in front of it, each of which may be ended alone, and its
// terminal may be closed.

import { alive, identify, type ProcessId } from "../platform/process.ts";
import { ignoresHangup, parentOf, variableOf } from "../platform/process-table.ts";

type Ending = "SIGINT" | "SIGTERM" | "SIGHUP";

/** Milliseconds between two looks at the processes in front. */
const INTERVAL = 250;
/** Milliseconds within which a signal is the same one again: npm passes on a Ctrl-C that the terminal has sent to all. */
const REPEAT = 1000;

/** The name of the script that a package manager runs it for, which the package manager itself has not. */
const scriptOf = (pid: number): string | undefined => variableOf(pid, "npm_lifecycle_event");

/**
 * The processes from this one's parent up to the package manager that runs a
 * script for it, however many of them are shells. None without a package manager.
 */
function inFront(): ProcessId[] {
  // Set by bin/kubun, which becomes this process. What we start may live on.
  const [self, parent] = (process.env.KUBUN_STARTER ?? "").split(" ").map(Number);
  delete process.env.KUBUN_STARTER;
  const script = process.env.npm_lifecycle_event;
  if (self !== process.pid || parent === undefined || script === undefined) return [];
  const found: ProcessId[] = [];
  for (let pid = parent; ; pid = parentOf(pid) ?? 0) {
    // The package manager is outside this PID namespace, where its end can't be seen.
    if (pid === 0) return [];
    const id = identify(pid) ?? { pid, start: "ended" };
    found.push(id);
    try {
      if (!alive(id) || scriptOf(pid) !== script) return found;
    } catch {
      // Another user's, whose environment is hidden: not a shell that npm started for us.
      return found;
    }
  }
}

/** Ends this process as the signal does where nobody handles it. */
function endBy(signal: Ending): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/**
 * Lets the command end when whoever started it does, or when the terminal is
 * closed, as it does on SIGTERM. Returns how to exit: a package manager, and
 * whoever closed the terminal, is told of the signal.
 */
export function endWithStarter(): (code: number) => void {
  const front = inFront();
  let ended: { by: Ending; at: number } | undefined;
  const listen = (signal: Ending, as: Ending = signal) => {
    const own = () => {
      if (ended && performance.now() - ended.at < REPEAT) return;
      ended ??= { by: signal, at: performance.now() };
      const handled = process.listeners(as).some((listener) => !ours.has(listener));
      if (!handled) endBy(signal);
      else if (as !== signal) process.emit(as, as);
    };
    ours.add(own);
    process.on(signal, own);
  };
  const ours = new Set<unknown>();
  if (!ignoresHangup()) listen("SIGHUP", "SIGTERM");
  if (front.length > 0) {
    listen("SIGINT");
    listen("SIGTERM");
    const timer = setInterval(() => {
      if (front.every(alive)) return;
      clearInterval(timer);
      process.kill(process.pid, "SIGTERM");
    }, INTERVAL);
    timer.unref();
  }
  return (code) => (ended && code === 0 ? endBy(ended.by) : process.exit(code));
}
