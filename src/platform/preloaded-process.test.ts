import { expect, test } from "bun:test";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { discardPreloaded, releaseOrSpawn, spawnPreloaded } from "./preloaded-process.ts";

const STDERR = 2;
const script = `
  const { waitForRelease } = await import(${JSON.stringify(join(import.meta.dirname, "preloaded-process.ts"))});
  console.log(await waitForRelease(async () => console.log("loaded")));`;
const argv = [process.execPath, "--eval", script];

function preloaded(): ChildProcess & Disposable {
  const child = spawnPreloaded(argv, STDERR);
  return Object.assign(child, { [Symbol.dispose]: () => discardPreloaded(child) });
}

test("a preloaded process loads its code, and runs once it is released", async () => {
  using child = preloaded();
  expect(releaseOrSpawn(argv, STDERR)).toBe(child);
  discardPreloaded(child);
  expect(await text(child.stdout!)).toBe("loaded\ntrue\n");
});

test("a preloaded process does not run if its parent's end of the pipe closes", async () => {
  using child = preloaded();
  child.stdin!.end();
  expect(await text(child.stdout!)).toBe("loaded\nfalse\n");
});

test("a preloaded process that has exited is replaced by one that does not wait", async () => {
  using child = preloaded();
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(await text(releaseOrSpawn(argv, STDERR).stdout!)).toBe("true\n");
});

test("a discarded process is killed", async () => {
  const child = preloaded();
  discardPreloaded(child);
  expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
});
