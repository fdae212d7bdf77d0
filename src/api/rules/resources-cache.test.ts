import { expect, test } from "bun:test";
import { deepFreeze } from "../equal.ts";
import { podRequests } from "./resources.ts";
import { cachedByResources } from "./resources-cache.ts";

const containersOf = (cpu: string) => [{ name: "web", resources: { requests: { cpu } } }];

test("pods with the same frozen containers share one computation", () => {
  let computations = 0;
  const cached = cachedByResources(() => ++computations);
  const containers = deepFreeze(containersOf("1"));
  expect(["a", "b"].map((nodeName) => cached({ containers, nodeName }))).toEqual([1, 1]);
});

test("a pod's requests follow its overhead and unfrozen containers, whatever a caller modifies", () => {
  const containers = deepFreeze(containersOf("1"));
  podRequests({ containers }).set("cpu", 5);
  expect(podRequests({ containers }).get("cpu")).toBe(1000);
  expect(podRequests({ containers, overhead: deepFreeze({ cpu: "1" }) }).get("cpu")).toBe(2000);
  const spec = { containers: containersOf("1") };
  podRequests(spec);
  spec.containers[0]!.resources.requests.cpu = "3";
  expect(podRequests(spec).get("cpu")).toBe(3000);
});
