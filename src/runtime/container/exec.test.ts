// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setLogWriter } from "../../platform/log.ts";
import { identifyProcess } from "../../platform/process.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { Code } from "../../rpc/model/types.ts";
import { until } from "../../testing/until.ts";
import { OciRuntime } from "../oci/runtime.ts";
import { ExecProcess, type ExecTarget, execSync, prepareExec } from "./exec.ts";

/**
 * Like runc, it outlives the command until the command's children have closed their output. The
 * test allows each step. The command's child stays in its session; `daemon` does not.
 */
const RUNTIME = `#!/bin/sh
cd "$(dirname "$0")"
AWAIT='while [ -e runtime ] && [ ! -e "$0" ]; do sleep 0.01; done'
while [ "$1" != --pid-file ]; do shift; done
sh -c "$AWAIT" start
mkfifo output
setsid sh -c '
  sh -c "$1" never & echo $! > child
  [ -e daemon ] && setsid -f sh -c "$1" never
  echo $$ > command
  echo $$ > "$2"
  set -- "$1"; eval "$1"' exit "$AWAIT" "$2" > output &
exec 3< output
wait $!
code=$?
: > reaped
read -r _ <&3
exit $code
`;

let target: ExecTarget;
let clock: SimulatedClock;
const path = (name: string): string => join(target.bundle, name);
const allow = (step: "start" | "exit" | "daemon"): void => writeFileSync(path(step), "");
const run = (signal = new AbortController().signal): Promise<unknown> =>
  execSync(target, ["probe"], { timeout: 1000, signal, clock }).catch((error: unknown) => error);
const untilStarted = () => until("the timeout to start", () => clock.nextTimerDelay === 1000);
const untilReaped = () => until("the command to exit", () => existsSync(path("reaped")));
const untilChildIsKilled = () =>
  until("the command's child to exit", () => !identifyProcess(Number(readFileSync(path("child")))));

beforeEach(() => {
  const bundle = mkdtempSync(join(tmpdir(), "exec-"));
  const runtime = new OciRuntime(join(bundle, "runtime"), bundle);
  writeFileSync(runtime.path, RUNTIME, { mode: 0o755 });
  target = { id: "c1", bundle, spec: { process: { env: [] } }, runtime } as unknown as ExecTarget;
  clock = new SimulatedClock();
});
afterEach(() => rmSync(target.bundle, { recursive: true, force: true }));

test("a timeout counts from the command's start, and kills it and its children", async () => {
  const result = run();
  clock.advance(60_000);
  allow("start");
  await untilStarted();
  clock.advance(1000);
  expect(await result).toMatchObject({ code: Code.DeadlineExceeded });
  await untilChildIsKilled();
});

test("a timeout is reported although a daemon keeps the output open", async () => {
  allow("daemon");
  const result = run();
  allow("start");
  await untilStarted();
  clock.advance(1000);
  expect(await result).toMatchObject({ code: Code.DeadlineExceeded });
});

test("a command that exits in time succeeds, even if its children outlast the timeout", async () => {
  const result = run();
  allow("start");
  await untilStarted();
  allow("exit");
  await untilReaped();
  clock.advance(1000);
  expect(await result).toMatchObject({ exitCode: 0 });
  await untilChildIsKilled();
});

test("a command that exits in time times out if a daemon keeps its output open", async () => {
  allow("daemon");
  const result = run();
  allow("start");
  await untilStarted();
  allow("exit");
  await untilReaped();
  clock.advance(1000);
  await until("the wait for the output", () => clock.nextTimerDelay === 2000);
  clock.advance(2000);
  expect(await result).toMatchObject({ code: Code.DeadlineExceeded });
});

test("a call that is canceled before the PID file exists kills its command, and does not wait for the children", async () => {
  const call = new AbortController();
  const result = run(call.signal);
  call.abort();
  allow("start");
  expect(await result).toBe(call.signal.reason);
  expect(existsSync(`/proc/${Number(readFileSync(path("command"), "utf8"))}`)).toBe(false);
  expect(readdirSync(target.bundle).filter((name) => name.startsWith("exec-"))).toEqual([]);
});

test("a failure to kill a command is logged, not thrown", async () => {
  const session = prepareExec(target, ["true"], false);
  mkdirSync(session.pidFile);
  const lines: string[] = [];
  const undo = setLogWriter((line) => lines.push(line));
  try {
    expect(
      await new ExecProcess(session, { exited: new Promise(() => {}), kill() {} }).kill(),
    ).toBe(false);
  } finally {
    undo();
  }
  expect(lines.join("")).toContain(`Failed to find exec process err="EISDIR`);
});
