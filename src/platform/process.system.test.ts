import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { identifyProcess, isExiting, isProcessAlive, reactsToSignal, run } from "./process.ts";

const stateOf = (pid: number) =>
  /^.*\) (\S)/s.exec(readFileSync(`/proc/${pid}/stat`, "latin1"))![1];

test("a process is alive until its last thread exits, and then gone even if it is not reaped", async () => {
  // The raw exit(2) system call ends only the main thread.
  const number = process.arch === "arm64" ? 93 : 60;
  const script = `
    const { dlopen } = require("bun:ffi");
    new Worker("data:text/javascript,setInterval(() => {}, 1000); postMessage(0)").onmessage = () => {
      dlopen("libc.so.6", { syscall: { args: ["i64", "i64"], returns: "i64" } }).symbols.syscall(${number}, 0);
    };`;
  const child = Bun.spawn([process.execPath, "-e", script], { stdout: "ignore", stderr: "ignore" });
  try {
    const id = identifyProcess(child.pid)!;
    await until("the first thread to end", () => stateOf(child.pid) === "Z");
    expect(isProcessAlive(id)).toBe(true);
    expect(isExiting(id)).toBe(true);
    expect(isExiting(identifyProcess(process.pid)!)).toBe(false);
    child.kill("SIGKILL");
    await until("all to end", () => !isProcessAlive(id));
  } finally {
    child.kill("SIGKILL");
  }
  await child.exited;
  expect(identifyProcess(child.pid)).toBeUndefined();
});

test("an abort kills the program, and rejects with the reason", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-process-"));
  using _removed = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const stop = new AbortController();
  const running = run(["sh", "-c", "echo $$ > next; mv next pid; exec sleep 600"], {
    cwd: dir,
    signal: stop.signal,
  });
  await until("the program to start", () => existsSync(join(dir, "pid")));
  const id = identifyProcess(Number(readFileSync(join(dir, "pid"), "utf8")))!;
  stop.abort(new Error("stopped"));
  await expect(running).rejects.toThrow("stopped");
  await until("the program to exit", () => !isProcessAlive(id));
});

test.skipIf(lacks("root"))(
  "PID 1 of a namespace notices only signals that it handles or explicitly ignores",
  async () => {
    const inside = async (script: string) => {
      const flags = ["--pid", "--fork", "--kill-child", "--mount-proc"];
      const child = Bun.spawn(["unshare", ...flags, "sh", "-c", `${script}; echo up; read end`], {
        stdin: "pipe",
        stdout: "pipe",
      });
      await child.stdout.getReader().read();
      const pid = Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
      const results = [reactsToSignal(child.pid, 15), reactsToSignal(pid, 15)];
      child.stdin.end();
      await child.exited;
      return [...results, reactsToSignal(pid, 15)];
    };
    // A process outside the namespace, or one that is gone, is assumed to react to the signal.
    expect(await inside("true")).toEqual([true, false, true]);
    expect(await inside("trap 'exit' TERM")).toEqual([true, true, true]);
    expect(await inside("trap '' TERM")).toEqual([true, true, true]);
  },
);

test("a program gets all of its input, and may exit without reading it", async () => {
  const megabytes = "x".repeat(3 << 20);
  expect(await run(["wc", "-c"], { input: megabytes })).toEqual({
    code: 0,
    stdout: `${megabytes.length}\n`,
    stderr: "",
  });
  expect(await run(["sh", "-c", "echo enough >&2; exit 5"], { input: megabytes })).toEqual({
    code: 5,
    stdout: "",
    stderr: "enough\n",
  });
});

test("a program is killed at its timeout, even while its input is being written", async () => {
  const { code } = await run(["sleep", "60"], { input: "x".repeat(3 << 20), timeout: 50 });
  expect(code).toBe(137);
});
