// @integration
import { afterEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { readText } from "../../platform/files.ts";
import { identifyProcess, isProcessAlive } from "../../platform/process.ts";
import { until } from "../../testing/until.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { CRASH_LOOP_THRESHOLD } from "./back-off.ts";
import { findProcesses } from "./find.ts";
import { isRestarting, restartProblems, restartsOf, terminateMainProcess } from "./supervisor.ts";

/**
 * A main process that fails to start for as long as the file `broken` exists. With the file `slow`,
 * its start never ends.
 */
const program = `
import { existsSync, openSync, renameSync, writeFileSync } from "node:fs";
import { tryLockDirectory } from ${JSON.stringify(join(import.meta.dirname, "../../platform/file-lock.ts"))};
import { identifyProcess } from ${JSON.stringify(join(import.meta.dirname, "../../platform/process.ts"))};
import { supervise } from ${JSON.stringify(join(import.meta.dirname, "supervisor.ts"))};
const runDir = import.meta.dirname;
const file = (name) => runDir + "/" + name;
if (existsSync(file("broken"))) process.exit(1);
if (existsSync(file("slow"))) {
  tryLockDirectory(runDir);
  // The kernel frees the memory of a killed process before its locks.
  globalThis.ballast = Buffer.alloc(2 ** 28, 1);
  writeFileSync(file("locked"), "");
  await Bun.sleep(2 ** 30);
}
const dir = { file, openLog: (name) => openSync(file(name), "a") };
const supervised = supervise({ dir, runDir, command: [process.execPath, import.meta.filename] });
process.on("SIGTERM", () => { supervised[Symbol.dispose](); process.exit(0); });
writeFileSync(file("next"), JSON.stringify({ runDir, pid: process.pid, startTime: identifyProcess(process.pid).start }));
renameSync(file("next"), file("cluster.json"));
setInterval(() => {}, 1000);
`;

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function detached() {
  const root = mkdtempSync(join(tmpdir(), "supervisor-"));
  const runDir = join(root, "it's a $dir");
  mkdirSync(runDir);
  const file = (name: string) => join(runDir, name);
  writeFileSync(file("main.ts"), program);
  writeFileSync(file("cluster.json"), JSON.stringify({ runDir }));
  let last = { runDir } as ClusterFile;
  const read = () =>
    (last = JSON.parse(readText(file("cluster.json")) ?? JSON.stringify(last)) as ClusterFile);
  const end = () => terminateMainProcess({ read } as DataDir, { runDir });
  cleanups.push(() => end().finally(() => rmSync(root, { recursive: true })));
  Bun.spawn([process.execPath, file("main.ts")], { stdio: ["ignore", "ignore", "inherit"] });
  const next = async (before?: number) =>
    (await until("a new main process", () => read().pid !== before && read().pid)) as number;
  const processes = (word = runDir) =>
    findProcesses((args) =>
      args.some((a) => a.startsWith(runDir)) && args.some((a) => a.startsWith(word))
        ? {}
        : undefined,
    ).map((p) => p.process);
  return { runDir, file, read, end, next, processes, pid: await next() };
}

test("the main process and its supervisor restart each other, and are never duplicated", async () => {
  const { pid, next, processes } = await detached();
  process.kill(pid, "SIGKILL");
  const second = await next(pid);
  await until("one process of each kind", () => processes().length === 2);
  const supervisor = processes("kubun-supervisor")[0]!;
  process.kill(supervisor.pid, "SIGKILL");
  await until("another supervisor", () =>
    processes("kubun-supervisor").some((p) => p.pid !== supervisor.pid),
  );
  process.kill(second, "SIGKILL");
  await next(second);
  await until("one process of each kind", () => processes().length === 2);
});

test("a start that fails is repeated, and reported as a crash loop", async () => {
  const { pid, runDir, file, read, next } = await detached();
  expect(isRestarting(read())).toBe(false);
  writeFileSync(file("broken"), "");
  process.kill(pid, "SIGKILL");
  await until("a crash loop", () => restartsOf({ runDir }) >= CRASH_LOOP_THRESHOLD);
  expect(isRestarting(read())).toBe(true);
  await until("the report", () => restartProblems({ runDir })[0]?.code === "CrashLoop");
  rmSync(file("broken"));
  await next(pid);
});

test("SIGTERM stops the main process without a restart", async () => {
  const { pid, processes } = await detached();
  process.kill(pid, "SIGTERM");
  await until("no process", () => processes().length === 0);
});

test.each(["SIGKILL", "SIGSTOP"] as const)(
  "nothing is left of a cluster that is stopped right after %s",
  async (signal) => {
    const { pid, end, processes } = await detached();
    const main = identifyProcess(pid)!;
    process.kill(pid, signal);
    await end();
    expect(isProcessAlive(main)).toBe(false);
    await until("no process", () => processes().length === 0);
  },
);

test("the start lock is free after a restart was canceled before it recorded its PID", async () => {
  const { pid, runDir, file, end } = await detached();
  writeFileSync(file("slow"), "");
  process.kill(pid, "SIGKILL");
  await until("the lock", () => existsSync(file("locked")));
  await end();
  using lock = tryLockDirectory(runDir);
  expect(lock).toBeDefined();
});

test("a cluster whose data directory was deleted is not restarted", async () => {
  const { pid, file, processes } = await detached();
  rmSync(file("cluster.json"));
  process.kill(pid, "SIGKILL");
  await until("no process", () => processes().length === 0);
});
