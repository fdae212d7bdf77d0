import { expect, test } from "bun:test";
import { type Problem, problem } from "../model/problems.ts";
import { failuresAmong } from "./failures.ts";

const unhealthy = (name: string, why: string) => problem("ComponentUnhealthy", name, why);
const codes = (...errors: Problem[]) => failuresAmong(errors, ["own"]).map(({ code }) => code);

test.each([
  unhealthy("kube-scheduler", "its loop has stopped"),
  unhealthy("manifests", "/m/a.yaml: line 1: mapping values are not allowed"),
  problem("DnsFailing", "kubernetes.default", "the query failed"),
  problem("PodNetworkDown", "own", "the uplink is gone"),
  problem("NodeNotReady", "own", "container runtime is down"),
  problem("VolumeMissing", "/volumes/pvc-1", "default/data"),
  problem("ImagesMissing", "app:1"),
])("$code fails up: $message", (error) => {
  expect(codes(error)).toEqual([error.code]);
});

test.each([
  problem("NodeNotReady", "other", "Kubelet stopped posting node status."),
  problem("QuorumLost", "1 of 3", "2 are needed"),
  problem("NodesUninitialized", "own"),
  { ...unhealthy("manifests", "Widget a: no such kind"), cause: "AwaitsInstallation" as const },
])("$code waits for the user's next step, with what may follow from it: $message", (error) => {
  const consequence = unhealthy("kubelet on other", "it does not respond");
  expect(codes(error, consequence)).toEqual([]);
  expect(codes(error, problem("DiskFull", "/data", "0 B"))).toEqual(["DiskFull"]);
});

test("a cluster that was drained before a restart starts, and hides no other failure", () => {
  const cordoned = problem("AllNodesCordoned", "own");
  expect(codes(cordoned)).toEqual([]);
  expect(codes(cordoned, unhealthy("kubelet", "it hangs"))).toEqual(["ComponentUnhealthy"]);
});
