import { setImmediate as turn } from "node:timers/promises";
import { checkSyscall, closeDescriptor, libc, ptr } from "../ffi.ts";
import { runtime } from "../runtime/runtime.ts";

const PR_SET_CHILD_SUBREAPER = 36;
const SYS_PIDFD_OPEN = 434;
const P_ALL = 0;
const WNOHANG = 1;
const WEXITED = 4;
const WNOWAIT = 0x0100_0000;
/** Excludes other threads' children. Orphans are assigned to the main thread. */
const __WNOTHREAD = 0x2000_0000;

/** A siginfo_t, and the index of si_pid on 64-bit machines. */
const info = new Int32Array(32);
const SI_PID = 4;

/** Bun reaps its own children within this many event loop turns, as it polls their pidfds. */
const TURNS = 5;

/** Returns the oldest zombie child without reaping it. */
function zombie(): number | undefined {
  info.fill(0);
  // -1 is ECHILD: there are no children.
  const found = libc().waitid(P_ALL, 0, ptr(info), WEXITED | WNOHANG | WNOWAIT | __WNOTHREAD) === 0;
  return found && info[SI_PID] !== 0 ? info[SI_PID] : undefined;
}

const reapOne = (pid: number): boolean => libc().waitpid(pid, null, WNOHANG) === pid;

let reaping = false;

/**
 * Reaps zombies. Waits a few event loop turns first, so that the runtime can reap its own children
 * and does not lose their exit codes.
 */
async function reap(): Promise<void> {
  if (reaping) return;
  reaping = true;
  for (let pid = zombie(); pid !== undefined; pid = zombie()) {
    for (let i = 0; i < TURNS; i++) await turn();
    if (zombie() === pid && !runtime.awaitsChild(pid) && !reapOne(pid)) break;
  }
  reaping = false;
}

/**
 * Whether the kernel supports pidfds (Linux 5.3 or later). Without them Bun relies on SIGCHLD, so
 * we must not install a handler.
 */
function hasPidfds(): boolean {
  const fd = Number(libc().syscall(SYS_PIDFD_OPEN, process.pid, null, 0, null, 0));
  if (fd >= 0) closeDescriptor(fd);
  return fd >= 0;
}

let adopting = false;

/**
 * Makes this process adopt and reap its orphaned descendants (prctl(2)). Call it on the main
 * thread.
 */
export function adoptOrphans(): void {
  if (adopting || !hasPidfds()) return;
  checkSyscall(libc().prctl(PR_SET_CHILD_SUBREAPER, 1n, 0n, 0n, 0n), "prctl");
  process.on("SIGCHLD", () => void reap());
  // On exit, reap everything: the zombies would go to PID 1, and exit codes no longer matter.
  process.on("exit", () => {
    for (let pid = zombie(); pid !== undefined && reapOne(pid);) pid = zombie();
  });
  adopting = true;
  // If this process is PID 1, it may already have zombies.
  void reap();
}
