// Profiles a process while it runs, and notes its long turns of the event loop. Bun's own profiler
// writes only at the exit, and cannot tell one long turn from many short ones.
import { appendFileSync } from "node:fs";
import { type Profiler, Session } from "node:inspector";

/**
 * Milliseconds between two samples, and between two checks of the event loop. Each sample costs the
 * process about 50 µs.
 */
const INTERVAL = 10;
const MIN_TURN = 50;
/** The milliseconds that one line covers. A process that is killed loses the last. */
const WINDOW = 2000;

/** Times are in milliseconds, and `start` counts from the start of the profile. */
export interface Turn {
  start: number;
  duration: number;
  /** The thread's own time. For the rest, it waited: for a CPU, the disk or the collector. */
  cpu: number;
}

/** One line of the file. */
export interface ProfileWindow {
  pid: number;
  /** When the profile began, in milliseconds since the epoch. */
  time: number;
  turns: Turn[];
  profile: Profiler.Profile;
}

function threadCpu(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Returns whether it succeeded. A full disk ends the profile, and not the process. */
function append(file: string, text: string): boolean {
  try {
    appendFileSync(file, text);
    return true;
  } catch (error) {
    console.error(`kubun: cannot write KUBUN_PROFILE: ${(error as Error).message}`);
    return false;
  }
}

/** Appends a `ProfileWindow` in JSON to the file every two seconds, until the process ends. */
export function profileTurns(file: string): void {
  if (!append(file, "")) process.exit(2);
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.setSamplingInterval", { interval: 1000 * INTERVAL });
  session.post("Profiler.start");
  let windowStart = performance.now();
  let last = { at: windowStart, cpu: threadCpu() };
  let turns: Turn[] = [];
  const check = (): void => {
    const now = { at: performance.now(), cpu: threadCpu() };
    const duration = now.at - last.at;
    if (duration >= MIN_TURN)
      turns.push({ start: last.at - windowStart, duration, cpu: now.cpu - last.cpu });
    last = now;
    if (now.at - windowStart < WINDOW) return;
    const window = { pid: process.pid, time: Date.now() - (now.at - windowStart), turns };
    turns = [];
    session.post("Profiler.stop", (error, result) => {
      if (error) throw error;
      const line: ProfileWindow = { ...window, profile: result.profile };
      if (append(file, `${JSON.stringify(line)}\n`)) session.post("Profiler.start");
      else clearInterval(timer);
    });
    windowStart = performance.now();
    last = { at: windowStart, cpu: threadCpu() };
  };
  const timer = setInterval(check, INTERVAL);
  timer.unref();
}
