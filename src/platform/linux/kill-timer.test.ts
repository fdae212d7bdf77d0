// @integration
import { expect, test } from "bun:test";
import { join } from "node:path";

const run = async (then: string) => {
  const code = `const set = (await import(${JSON.stringify(join(import.meta.dirname, "kill-timer.ts"))})).killTimer(); ${then}`;
  const child = Bun.spawn([process.execPath, "-e", code], { stderr: "inherit" });
  await child.exited;
  return child.signalCode ?? child.exitCode;
};

test("the timer kills a process that is blocked or stopped, and no other", async () => {
  const blocked = "set(1); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)";
  const stopped = "set(1); process.kill(process.pid, 'SIGSTOP')";
  expect(await Promise.all([run(blocked), run(stopped), run("set(600)")])).toEqual([
    "SIGKILL",
    "SIGKILL",
    0,
  ]);
});
