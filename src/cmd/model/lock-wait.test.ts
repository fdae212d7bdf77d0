import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import * as sudo from "../../cluster/model/sudo.ts";
import * as lockHolders from "../../platform/lock-holders.ts";
import * as processes from "../../platform/process.ts";
import { END_SIGNAL } from "./lock-rule.ts";
import {
  type Decision,
  decideForStop,
  type Holder,
  LockWait,
  type WaitOptions,
} from "./lock-wait.ts";

const start: Holder = { work: "start", isShared: false };
const stop: Holder = { work: "stop", isShared: false };

test.each<[string, Holder | undefined, number, number | undefined, Decision]>([
  ["leaves a start some time", start, 9, undefined, "wait"],
  ["ends a start that hangs", start, 10, undefined, "end"],
  ["ends a start at once without a grace period", start, 0, 0, "end"],
  ["waits for a stop whose pods have time left", stop, 100, 300, "wait"],
  ["ends a stop that gives its pods more time", stop, 30, 0, "end"],
  ["never ends a restore or a rotation", { isShared: false }, 86_400, 0, "wait"],
  ["waits for a backup", { isShared: true }, 59, undefined, "wait"],
  ["goes on beside a backup that takes long", { isShared: true }, 60, undefined, "share"],
  ["does not end a clone of its cluster", { ...start, isShared: true }, 60, 0, "share"],
  ["waits for a holder that it cannot see", undefined, 59, undefined, "wait"],
  ["does without the lock in the end", undefined, 60, undefined, "go-on"],
])("a stop %s", (_, holder, waited, gracePeriod, decision) => {
  expect(decideForStop(holder, waited, gracePeriod)).toBe(decision);
});

describe("a command that waits", () => {
  let undo: DisposableStack;
  let dir: DataDir;
  /** What the command has printed, and the signals that it has sent. */
  let seen: string[];
  let signalError: Error | undefined;
  let holders: lockHolders.LockHolder[];
  let now: number;

  beforeEach(() => {
    undo = new DisposableStack();
    dir = { path: mkdtempSync(join(tmpdir(), "kubun-lock-")) } as DataDir;
    undo.defer(() => rmSync(dir.path, { recursive: true }));
    seen = [];
    signalError = undefined;
    for (const name of ["stdout", "stderr"] as const)
      undo.use(spyOn(process[name], "write")).mockImplementation((line) => {
        seen.push(`${name}: ${String(line).replace(/( on .*)?\n/, "")}`);
        return true;
      });
    undo.use(spyOn(performance, "now")).mockImplementation(() => now);
    undo.use(spyOn(lockHolders, "lockHoldersOf")).mockImplementation(() => holders);
    undo.use(spyOn(processes, "signalProcess")).mockImplementation(({ pid }, signal) => {
      if (signalError) throw signalError;
      seen.push(`${signal} ${pid}`);
      return true;
    });
  });
  afterEach(() => undo.dispose());

  const holder = (pid: number, rule?: object, isShared = false) =>
    ({ pid, isShared, record: rule && JSON.stringify(rule) }) as lockHolders.LockHolder;
  const up = holder(7, { name: "up", work: "start" });

  /** Returns a function that decides at a time in seconds, and lists what happened then. */
  function waiting(options: Partial<WaitOptions> = { work: "stop" }) {
    const wait = new LockWait(dir, { mode: "alone", work: undefined, ...options });
    return (seconds: number, ...found: lockHolders.LockHolder[]): string[] => {
      now = seconds * 1000;
      holders = found;
      const decision = wait.decide();
      return [...seen.splice(0), decision];
    };
  }

  test("names each holder once, and ends none unless it is a stop", () => {
    const at = waiting({});
    expect(at(0)).toEqual(["wait"]);
    expect(at(0.1, up)).toEqual(["wait"]);
    expect(at(0.2, up)).toEqual(["stderr: waiting for 'kubun up' (process 7)", "wait"]);
    expect(at(100)).toEqual(["wait"]);
    expect(at(200, up)).toEqual(["wait"]);
    expect(at(300, holder(8))).toEqual(["stderr: waiting for another command (process 8)", "wait"]);
  });

  test("asks a start that hangs to end, kills it, and at last goes on without the lock", () => {
    const at = waiting();
    expect(at(100, up)).toEqual(["stdout: waiting for 'kubun up' (process 7)", "wait"]);
    expect(at(109, up)).toEqual(["wait"]);
    const asked = [`${END_SIGNAL} 7`, "SIGCONT 7", "wait"];
    expect(at(110, up)).toEqual(["stdout: ending 'kubun up' (process 7)", ...asked]);
    expect(at(111, up)).toEqual(asked);
    expect(at(112, up)).toEqual(["SIGKILL 7", "SIGCONT 7", "wait"]);
    expect(at(140, up).at(-1)).toBe("go-on");
  });

  test("goes on if it may not end the holder", () => {
    const at = waiting({ work: "stop", gracePeriod: 0 });
    signalError = Object.assign(new Error("not permitted"), { code: "EPERM" });
    expect(at(1, up).at(-1)).toBe("go-on");
    signalError = new TypeError("a bug");
    expect(() => at(2, up)).toThrow("a bug");
  });

  test.each([
    ["a restore", [holder(7, { name: "restore" })], "wait"],
    ["another program", [holder(7)], "go-on"],
    ["another program that shares the lock", [holder(7, undefined, true)], "share"],
    ["a holder that it cannot see", [], "go-on"],
  ])("sends no signal to %s", (_, found, decision) => {
    const at = waiting();
    at(0, ...found);
    at(1, ...found);
    expect(at(61, ...found)).toEqual([decision]);
  });

  test.each([
    [[".hidden", "lost+found", "pki"], "wait"],
    [["cluster.json", "notes"], "wait"],
    [["pki", "wal"], "go-on"],
  ])("for a directory with %j decides to %s", (names, decision) => {
    for (const name of names) writeFileSync(join(dir.path, name), "");
    expect(waiting()(0)).toEqual([decision]);
  });

  test("is refused first if its user may not change the cluster, unless it only shares", () => {
    undo.use(spyOn(sudo, "checkMayChange")).mockImplementation(() => {
      throw new Error("needs root");
    });
    expect(() => waiting({ mode: "alone" })).toThrow("needs root");
    expect(() => waiting({ mode: "shared" })).not.toThrow();
  });
});
