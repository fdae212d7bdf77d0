import { expect, test } from "bun:test";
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
  ["kubun up --config /dev/fd/63", false],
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
