// Preloaded into Bun on Linux, this makes the process look to kubun as it would on macOS: there is
// no /proc, /sys or /run, no O_PATH and no libc.so, and libSystem has macOS's functions, constants
// and structures. Bun itself still runs on Linux. KUBUN_TEST_SYNCS names a file that gets a line
// for each fsync, fdatasync and F_FULLFSYNC.
import type { Pointer } from "bun:ffi";
import type { StatSyncOptions } from "node:fs";

// These are not imported, because an import would freeze the exports before they are replaced.
const fs = process.getBuiltinModule("node:fs");
const ffi = process.getBuiltinModule("bun:ffi") as typeof import("bun:ffi");
const { appendFileSync, readdirSync, readFileSync, readlinkSync, lstatSync } = fs;

Object.defineProperty(process, "platform", { value: "darwin" });
// Tests may run as root, but macOS users do not.
if (process.getuid!() === 0) process.getuid = () => 501;

const failure = (code: string, what: string): Error =>
  Object.assign(new Error(`${code}: ${what}`), { code });
const O_PATH = 0o10000000;

function checkCall(name: string, [path, flags]: unknown[]): void {
  const text = typeof path === "string" || Buffer.isBuffer(path) ? String(path) : "";
  if (/^\/(proc|sys|run)(\/|$)/.test(text)) throw failure("ENOENT", `${name} ${text}`);
  if (name.startsWith("open") && typeof flags === "number" && flags & O_PATH)
    throw failure("EINVAL", `O_PATH ${text}`);
  if (name.startsWith("unlink") && lstatSync(text, { throwIfNoEntry: false })?.isDirectory())
    throw failure("EPERM", `unlink ${text}`);
  if (/^f(data)?sync/.test(name)) record("fsync", path as number);
}

function record(call: string, fd: number): void {
  if (process.env.KUBUN_TEST_SYNCS)
    appendFileSync(
      process.env.KUBUN_TEST_SYNCS,
      `${call} ${readlinkSync(`/proc/self/fd/${fd}`)}\n`,
    );
}

type Functions = Record<string, (...args: unknown[]) => unknown>;

for (const module of [fs, fs.promises] as unknown as Functions[])
  for (const name of Object.keys(module).filter(
    (name) => /^[a-z]/.test(name) && typeof module[name] === "function",
  )) {
    const original = module[name]!;
    const checked = (...args: unknown[]) => {
      try {
        checkCall(name, args);
      } catch (error) {
        if (name === "existsSync") return false;
        if ((args[1] as StatSyncOptions | undefined)?.throwIfNoEntry === false) return undefined;
        if ((module as unknown) === fs.promises) return Promise.reject(error);
        throw error;
      }
      return original(...args);
    };
    module[name] = Object.assign(checked, original);
  }

const linux = ffi.dlopen("libc.so.6", {
  clock_gettime: { args: ["i32", "ptr"], returns: "i32" },
  dup: { args: ["i32"], returns: "i32" },
  dup2: { args: ["i32", "i32"], returns: "i32" },
  flock: { args: ["i32", "i32"], returns: "i32" },
  sigaction: { args: ["i32", "ptr", "ptr"], returns: "i32" },
  utimensat: { args: ["i32", "ptr", "ptr", "i32"], returns: "i32" },
}).symbols;

const errno = new Int32Array(1);
const memory = (at: Pointer, length: number): Buffer =>
  Buffer.from(ffi.toArrayBuffer(at, 0, length));

function fail(number: number): number {
  errno[0] = number;
  return -1;
}

function proc(pid: number, file: string): Buffer | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`);
  } catch {
    return undefined;
  }
}

const libSystem = {
  __error: () => ffi.ptr(errno),
  clock_gettime: (clock: number, time: Pointer) =>
    clock === 6 ? linux.clock_gettime(7, time) : fail(22),
  dup: linux.dup,
  dup2: linux.dup2,
  fcntl: (fd: number, command: number) =>
    command === 51 ? (record("F_FULLFSYNC", fd) ?? 0) : fail(22),
  flock: (fd: number, operation: number) => linux.flock(fd, operation) && fail(35),
  sync: () => 0,
  utimensat: (dir: number, path: Pointer, times: Pointer, flags: number) =>
    dir === -2 && flags === 0x20 ? linux.utimensat(-100, path, times, 0x100) : fail(22),
  sigaction(signal: number, _action: null, old: Pointer) {
    const action = Buffer.alloc(152);
    linux.sigaction(signal, null, action);
    action.copy(memory(old, 16), 0, 0, 8);
    return 0;
  },
  proc_listallpids(at: Pointer, size: number) {
    const pids = Int32Array.from(readdirSync("/proc").map(Number).filter(Number.isInteger));
    Buffer.from(pids.buffer).copy(memory(at, size));
    return pids.length;
  },
  proc_pidinfo(pid: number, flavor: number, _arg: bigint, at: Pointer, size: number) {
    const stat = proc(pid, "stat")?.toString().split(") ").at(-1)?.split(" ");
    if (flavor !== 3 || size < 136 || !stat || (stat[0] === "Z" && stat[17] === "1")) return 0;
    const info = memory(at, size);
    info.writeInt32LE(Number(stat[1]), 16);
    info.writeInt32LE(Number(stat[2]), 100);
    info.writeInt32LE(Number(stat[5]), 112);
    info.writeBigUInt64LE(BigInt(stat[19]!), 120);
    return 136;
  },
  sysctl(name: Pointer, _count: number, at: Pointer, length: Pointer) {
    const [kern, what, pid] = new Int32Array(ffi.toArrayBuffer(name, 0, 12));
    const [args, env] = [proc(pid!, "cmdline"), proc(pid!, "environ")];
    if (kern !== 1 || what !== 49 || !args?.length || !env) return fail(22);
    const argc = Buffer.from(Int32Array.of(args.filter((byte) => byte === 0).length).buffer);
    const strings = Buffer.concat([argc, Buffer.from("/path/of/program\0\0\0\0"), args, env]);
    memory(length, 8).writeBigUInt64LE(
      BigInt(strings.copy(memory(at, Number(memory(length, 8).readBigUInt64LE())))),
    );
    return 0;
  },
};

(ffi as { dlopen: unknown }).dlopen = (library: string, signatures: object) => {
  const missing = Object.keys(signatures).filter((name) => !(name in libSystem));
  if (library !== "/usr/lib/libSystem.B.dylib" || missing.length > 0)
    throw new Error(`macOS has no ${library} with ${missing.join(", ")}`);
  return { symbols: libSystem };
};
