import { expect, test } from "bun:test";
import { FeatureGates } from "../../api/features/gates.ts";
import { makePod } from "../../pod/testing.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { exceededStorageLimit, hasStorageLimits } from "./limits.ts";

const MIB = 2 ** 20;
const pod = makePod({
  volumes: [{ name: "scratch", emptyDir: { sizeLimit: "10Mi" } }],
  containers: [
    { name: "a", image: "i", resources: { limits: { "ephemeral-storage": "20Mi" } } },
    { name: "b", image: "i" },
  ],
});
const stored = (scratch: number, a: number, total: number) => ({
  volumes: new Map([["scratch", scratch * MIB]]),
  containers: new Map([["a", a * MIB]]),
  total: total * MIB,
});

test("a pod within all of its limits is not evicted", () => {
  expect(hasStorageLimits(pod)).toBe(true);
  expect(hasStorageLimits(makePod())).toBe(false);
  expect(exceededStorageLimit(pod, stored(10, 20, 20), defaultGates)).toBeUndefined();
});

test("the limits of a volume, of the pod and of a container are distinguished", () => {
  expect(exceededStorageLimit(pod, stored(11, 0, 11), defaultGates)?.message).toBe(
    'Usage of EmptyDir volume "scratch" exceeds the limit "10Mi". ',
  );
  expect(exceededStorageLimit(pod, stored(9, 0, 21), defaultGates)?.message).toBe(
    "Pod ephemeral local storage usage exceeds the total limit of containers 20Mi. ",
  );
  const two = structuredClone(pod);
  two.spec.containers[1]!.resources = { limits: { "ephemeral-storage": "1Gi" } };
  expect(exceededStorageLimit(two, stored(0, 21, 21), defaultGates)?.message).toBe(
    'Container a exceeded its local ephemeral storage limit "20Mi". ',
  );
});

test("from 1.38 on, no pod is evicted for a memory-backed volume, which may hold more than a limit that it was resized to", () => {
  const pod = makePod({
    volumes: [{ name: "v", emptyDir: { medium: "Memory", sizeLimit: "1Ki" } }],
  });
  const stored = { volumes: new Map([["v", 2048]]), containers: new Map(), total: 0 };
  expect(exceededStorageLimit(pod, stored, defaultGates)?.signal).toBe("emptydirfs.limit");
  expect(exceededStorageLimit(pod, stored, new FeatureGates({}, "1.38"))).toBeUndefined();
});

test("a sidecar's limit is enforced (kubernetes#138462)", () => {
  const withSidecar = makePod({
    initContainers: [{ ...pod.spec.containers[0]!, restartPolicy: "Always" }],
    containers: [{ name: "b", image: "i", resources: { limits: { "ephemeral-storage": "1Gi" } } }],
  });
  expect(exceededStorageLimit(withSidecar, stored(0, 21, 21), defaultGates)?.signal).toBe(
    "ephemeralcontainerfs.limit",
  );
});

test("a container without a limit never exceeds it", () => {
  expect(exceededStorageLimit(makePod(), stored(0, 21, 21), defaultGates)).toBeUndefined();
});
