import { expect, test } from "bun:test";
import { mustRun } from "../process.ts";
import { engineOptionsFor, heapOptions, shortLivedEngineOptions } from "./engine-options.ts";

test.each([
  ["kubun up", true],
  ["kubun up --data-dir=/d --detached-child", true],
  ["kubun control-plane --index=1", true],
  ["kubun apiserver", true],
  ["kubun kube-controller-manager", true],
  ["etcd --name=a", true],
  ["kube-scheduler", true],
  ["kubun up --detach", false],
  ["kubun up --help", false],
  ["kubun node --index=0", false],
  ["kubun status", false],
])("whether `%s` restarts with a limit on the heap's growth is %p", (line, isLimited) => {
  const [name, ...args] = line.split(" ");
  expect(engineOptionsFor(name!, args, {})).toEqual(isLimited ? heapOptions : {});
});

test("under envtest, only etcd restarts, because it also runs the API server", () => {
  const env = { KUBUN_ENVTEST: "1" };
  expect(engineOptionsFor("kubun", ["etcd"], env)).toBe(shortLivedEngineOptions);
  expect(engineOptionsFor("kubun", ["kube-apiserver"], env)).toEqual({});
});

test("with the heap's options, 200 MB of values that are replaced in turn take under twice that", async () => {
  const program = `
    const before = process.memoryUsage.rss();
    const values = [];
    let peak = 0;
    for (let i = 0; i < 50_000; i++) {
      values[i % 10_000] = new Uint8Array(20_000).fill(1);
      if (i % 100 === 0) peak = Math.max(peak, process.memoryUsage.rss() - before);
    }
    console.log(String(peak));`;
  // A concurrent collection ends later on a busy machine.
  const env = { ...process.env, ...heapOptions, BUN_JSC_useConcurrentGC: "0" };
  const peak = Number(await mustRun([process.execPath, "--eval", program], { env }));
  expect(peak).toBeLessThan(400e6);
});
