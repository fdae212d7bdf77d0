// A process whose parent has ended goes to PID 1, which in a container is often
// a program that reaps nobody. What stays a zombie there is more than untidy:
// if it is in another PID namespace, that one can't end (pid_namespaces(7)).
import { closeSync } from "node:fs";
import { setImmediate as turn } from "node:timers/promises";
import { check, libc, ptr } from "../ffi.ts";

const PR_SET_CHILD_SUBREAPER = 36;
const SYS_PIDFD_OPEN = 434;
const P_ALL = 0;
const WNOHANG = 1;
const WEXITED = 4;
const WNOWAIT = 0x0100_0000;
/** Leaves out children of other threads. Orphans go to the first one, which is ours. */
const __WNOTHREAD = 0x2000_0000;

/** siginfo_t, and where a 64-bit machine has si_pid in it. */
const info = new Int32Array(32);
const SI_PID = 4;

/** In so many turns of the event loop Bun has surely reaped a child of its own: its pidfd is readable by the first poll. */
const TURNS = 5;

/** The oldest child that has ended and is still a zombie. It stays one. */
function zombie(): number | undefined {
  info.fill(0);
  // -1 is ECHILD: there are no children.
  const found = libc().waitid(P_ALL, 0, ptr(info), WEXITED | WNOHANG | WNOWAIT | __WNOTHREAD) === 0;
  return found && info[SI_PID] !== 0 ? info[SI_PID] : undefined;
}

const take = (pid: number): boolean => libc().waitpid(pid, null, WNOHANG) === pid;

let reaping = false;

/** Leaves to Bun those that it started: who reaps a child takes its exit code. */
async function reap(): Promise<void> {
  if (reaping) return;
  reaping = true;
  for (let pid = zombie(); pid !== undefined; pid = zombie()) {
    for (let i = 0; i < TURNS; i++) await turn();
    if (zombie() === pid && !take(pid)) break;
  }
  reaping = false;
}

/** Where there are no pidfds (before Linux 5.3), Bun needs SIGCHLD for itself. */
function hasPidfds(): boolean {
  const fd = Number(libc().syscall(SYS_PIDFD_OPEN, process.pid, null, 0, null, 0));
  if (fd >= 0) closeSync(fd);
  return fd >= 0;
}

let adopting = false;

/** From now on this process is the parent of what its descendants leave behind, and reaps it (prctl(2)). For the main thread. */
export function adoptOrphans(): void {
  if (adopting || !hasPidfds()) return;
  check(libc().prctl(PR_SET_CHILD_SUBREAPER, 1n, 0n, 0n, 0n), "prctl");
  process.on("SIGCHLD", () => void reap());
  // What is left then would go on to PID 1, and nobody asks for exit codes any more.
  process.on("exit", () => {
    for (let pid = zombie(); pid !== undefined && take(pid); ) pid = zombie();
  });
  adopting = true;
  // Where this process is PID 1 itself, there may be some.
  void reap();
}
