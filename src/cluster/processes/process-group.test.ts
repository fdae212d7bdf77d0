// @integration
import { afterAll, expect, test } from "bun:test";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { identifyProcess } from "../../platform/process.ts";
import { VERSION } from "../../platform/version.ts";
import { until } from "../../testing/until.ts";
import { DataDir } from "../model/data-dir.ts";
import { ProcessGroup, terminateGroup } from "./process-group.ts";
import { type ComponentStatus, serveStatusSocket } from "./status-socket.ts";

const dir = mkdtempSync(join(tmpdir(), "process-group-"));
const emptyRow: ComponentStatus = {
  name: "kubelet",
  node: "n0",
  healthy: true,
  message: "",
  version: VERSION,
  address: "",
  pid: 0,
  memory: 0,
};
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test("a cluster's processes are found by any path to its directory, and no others are", async () => {
  for (const name of ["data", "other"]) mkdirSync(join(dir, name));
  symlinkSync("data", join(dir, "link"));
  const start = (data: string, index: number, command = "node") =>
    Bun.spawn(
      ["sh", "-c", "read line", command, `--data-dir=${join(dir, data)}`, `--index=${index}`],
      { stdin: "pipe" },
    );
  const [linked, direct, first, other, plane] = [
    start("link", 2),
    start("data", 1),
    start("data", 0),
    start("other", 1),
    start("link", 1, "control-plane"),
  ];
  try {
    await terminateGroup(new DataDir(join(dir, "data")), "node", 1);
    expect((await Promise.all([linked.exited, direct.exited])).every((code) => code !== 0)).toBe(
      true,
    );
    expect([first, other, plane].map((p) => p.exitCode ?? p.signalCode)).toEqual([
      null,
      null,
      null,
    ]);
  } finally {
    for (const p of [linked, direct, first, other, plane]) p.kill("SIGKILL");
  }
});

test("a process is restarted even after a failed restart, whatever it prints", async () => {
  const data = mkdtempSync(join(dir, "group-"));
  let starts = 0;
  const { promise: again, resolve } = Promise.withResolvers<void>();
  const group = new ProcessGroup({
    dir: new DataDir(data),
    command: "node",
    indexes: [0],
    name: () => "n0",
    // The first process exits, and the last one keeps running.
    commandPrefix: () => [
      "sh",
      "-c",
      `echo 'no message'; echo '{"type":"ready"}'; ${starts < 3 ? "exit 1" : "exec sleep 60"}`,
    ],
    runDir: () => join(data, "run"),
    logFile: () => "log",
    verbosity: 0,
    settings: () => ({ file: join(data, "settings"), content: {} }),
    prepare() {
      starts++;
      if (starts === 2) throw new Error("no space left on device");
      if (starts === 3) resolve();
    },
  });
  try {
    await group.start(0);
    await again;
    expect(group.notReady()).toBeUndefined();
  } finally {
    await group.stop();
  }
});

test("a killed process is shown as neither the leader nor its successor", async () => {
  const data = mkdtempSync(join(dir, "group-"));
  const started = join(data, "successor");
  let starts = 0;
  const group = new ProcessGroup({
    dir: new DataDir(data),
    command: "control-plane",
    indexes: [0],
    name: () => "c0",
    // The successor never gets ready.
    commandPrefix: () => [
      "sh",
      "-c",
      `${starts === 1 ? `echo '{"type":"ready"}'` : `: >${started}`}; exec sleep 60`,
    ],
    runDir: () => data,
    logFile: () => "log",
    verbosity: 0,
    settings: () => ({ file: join(data, "settings"), content: {} }),
    prepare: () => void starts++,
  });
  const scheduler = { name: "kube-scheduler", address: "leader", healthy: true, pid: 1 };
  try {
    await group.start(0);
    const socket = serveStatusSocket(data, () => [scheduler as ComponentStatus]);
    const [leader] = await group.components().finally(() => socket.stop());
    expect(leader).toMatchObject({ address: "leader", healthy: true });
    expect(leader!.pid).toBeGreaterThan(1);
    process.kill(leader!.pid, "SIGKILL");
    await until("the successor to start", () => existsSync(started));
    expect(await group.components()).toMatchObject([
      { name: "kube-scheduler", address: "", healthy: false, message: "restarting", pid: 0 },
    ]);
  } finally {
    await group.stop();
  }
});

test("a caller waits for the retry of a start that failed transiently", async () => {
  const data = mkdtempSync(join(dir, "group-"));
  let starts = 0;
  const failed = (again: boolean) =>
    `echo '${JSON.stringify({ type: "failed", message: "no leader", usage: false, again })}'; exit 1`;
  const serves = `echo '{"type":"ready"}'; exec sleep 60`;
  const group = new ProcessGroup({
    dir: new DataDir(data),
    command: "node",
    indexes: [0, 1],
    name: (index) => `n${index}`,
    commandPrefix: (index) => [
      "sh",
      "-c",
      index === 1 ? failed(false) : starts < 3 ? failed(true) : serves,
    ],
    runDir: () => join(data, "run"),
    logFile: () => "log",
    verbosity: 0,
    settings: () => ({ file: join(data, "settings"), content: {} }),
    prepare(index) {
      if (index === 0) starts++;
    },
  });
  try {
    await group.start(0);
    expect(starts).toBe(3);
    await expect(group.start(1)).rejects.toThrow("node n1 could not start: no leader");
  } finally {
    await group.stop();
  }
});

test("a process that cannot be spawned reports why", async () => {
  const data = mkdtempSync(join(dir, "group-"));
  const group = new ProcessGroup({
    dir: new DataDir(data),
    command: "node",
    indexes: [0],
    name: () => "n0",
    commandPrefix: () => [join(data, "absent")],
    runDir: () => join(data, "run"),
    logFile: () => "log",
    verbosity: 0,
    settings: () => ({ file: join(data, "settings"), content: {} }),
    prepare() {},
  });
  try {
    await expect(group.start(0)).rejects.toThrow("node n0 could not start: ");
  } finally {
    await group.stop();
  }
});

test("a leftover process is adopted only if it runs the current code", async () => {
  const data = mkdtempSync(join(dir, "group-"));
  let pid = 0;
  const group = (code: string) =>
    new ProcessGroup({
      dir: new DataDir(data),
      command: "node",
      indexes: [0],
      name: () => "n0",
      commandPrefix: () => [
        "sh",
        "-c",
        `echo $$ > ${data}/pid; echo '{"type":"ready"}'; read line < ${data}/never`,
      ],
      runDir: () => join(data, "run"),
      logFile: () => "log",
      verbosity: 0,
      settings: () => ({ file: join(data, "settings"), content: { port: 1 } }),
      prepare() {},
      code: () => code,
    });
  execFileSync("mkfifo", [join(data, "never")]);
  const [left, adopter] = [group("old"), group("old")];
  mkdirSync(join(data, "run"));
  const control = serveStatusSocket(join(data, "run"), () => [{ ...emptyRow, pid }]);
  try {
    await left.start(0);
    pid = Number(readFileSync(join(data, "pid"), "utf8"));
    expect(await adopter.adopt(0)).toBe(true);
    expect(await group("new").adopt(0)).toBe(false);
    expect(identifyProcess(pid)).toBeUndefined();
  } finally {
    await Promise.all([left.stop(), adopter.stop()]);
    control.stop();
  }
});
