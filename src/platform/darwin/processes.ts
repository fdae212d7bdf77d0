// Process information on macOS, from libproc and sysctl(3). Other users' processes are not visible.
import { runtime } from "../runtime/runtime.ts";
import { libSystem } from "./lib-system.ts";

const ptr = (view: NodeJS.TypedArray) => runtime.addressOf(view);

export interface DarwinProcess {
  parent: number;
  group: number;
  /** The foreground process group of the process's terminal. */
  foregroundGroup: number;
  /**
   * The process's start time, in microseconds since the epoch. It does not change when the system
   * clock is set.
   */
  start: string;
}

const PROC_PIDTBSDINFO = 3;
/** Offsets in struct proc_bsdinfo (sys/proc_info.h). */
const BsdInfo = {
  status: 4,
  ppid: 16,
  pgid: 100,
  tpgid: 112,
  startSeconds: 120,
  startMicroseconds: 128,
  size: 136,
} as const;
const SZOMB = 5;

/** Describes a process. Returns undefined if it has exited. */
export function processInfo(pid: number): DarwinProcess | undefined {
  const info = Buffer.alloc(BsdInfo.size);
  if (libSystem().proc_pidinfo(pid, PROC_PIDTBSDINFO, 0n, ptr(info), info.length) !== info.length)
    return undefined;
  if (info.readUInt32LE(BsdInfo.status) === SZOMB) return undefined;
  return {
    parent: info.readUInt32LE(BsdInfo.ppid),
    group: info.readUInt32LE(BsdInfo.pgid),
    foregroundGroup: info.readUInt32LE(BsdInfo.tpgid),
    start: String(
      info.readBigUInt64LE(BsdInfo.startSeconds) * 1_000_000n +
        info.readBigUInt64LE(BsdInfo.startMicroseconds),
    ),
  };
}

/** One more than the highest PID that macOS assigns. */
const MAX_PROCESSES = 100_000;

export function allPids(): number[] {
  const pids = new Int32Array(MAX_PROCESSES);
  const count = libSystem().proc_listallpids(ptr(pids), pids.byteLength);
  if (count <= 0) throw new Error("failed to list the processes of this machine");
  return [...pids.subarray(0, count)];
}

const CTL_KERN = 1;
const KERN_PROCARGS2 = 49;
/**
 * kern.argmax. With a buffer that is too short, the kernel returns the end of the strings instead
 * of their beginning.
 */
const MAX_ARGUMENT_BYTES = 1024 * 1024;

let strings: Buffer | undefined;

/** The arguments that a process was started with, and its environment as NAME=VALUE. */
export function argsAndEnvOf(pid: number): { args: string[]; env: string[] } | undefined {
  strings ??= Buffer.alloc(MAX_ARGUMENT_BYTES);
  const [name, length] = [
    Int32Array.of(CTL_KERN, KERN_PROCARGS2, pid),
    BigUint64Array.of(BigInt(strings.length)),
  ];
  if (libSystem().sysctl(ptr(name), name.length, ptr(strings), ptr(length), null, 0n) !== 0)
    return undefined;
  // The buffer contains argc, the executable's path, NULs for alignment, the arguments, and the
  // environment.
  const all = strings
    .toString("utf8", 4, Number(length[0]))
    .replace(/^[^\0]*\0+/, "")
    .split("\0");
  const argc = strings.readInt32LE(0);
  return { args: all.slice(0, argc), env: all.slice(argc) };
}

const SIG_IGN = 1n;

/** Whether this process ignores a signal. */
export function ignoresSignal(signal: number): boolean {
  // struct sigaction, which begins with the handler.
  const action = new BigUint64Array(2);
  return libSystem().sigaction(signal, null, ptr(action)) === 0 && action[0] === SIG_IGN;
}
