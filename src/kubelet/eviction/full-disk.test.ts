import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SYSTEM_NODE_CRITICAL } from "../../api/rules/well-known.ts";
import { findHog, findShortage } from "./full-disk.ts";

const MIB = 2 ** 20;
const LAPTOP = 500_000 * MIB;

const shortageAt = (available: number, capacity: number) =>
  findShortage({ "imagefs.available": { available, capacity } });

const using = (name: string, bytes: number, spec: object = {}) =>
  [
    { metadata: { name }, spec: { containers: [], ...spec } },
    { bytes, inodes: 1 },
  ] as [coreV1.Pod, { bytes: number; inodes: number }];

test("a disk is full below 100 MiB, however large it is, and a small one below 2%", () => {
  expect(shortageAt(100 * MIB, LAPTOP)).toBeUndefined();
  expect(shortageAt(100 * MIB - 1, LAPTOP)).toMatchObject({ signal: "imagefs.available" });
  expect(shortageAt(4 * MIB, 200 * MIB)).toBeUndefined();
  expect(shortageAt(4 * MIB - 1, 200 * MIB)).toBeDefined();
  expect(shortageAt(0, 0)).toBeUndefined();
});

test("only the largest of the pods that use much beyond their requests is evicted", () => {
  const shortage = shortageAt(MIB, LAPTOP)!;
  const requests = { "ephemeral-storage": "2Gi" };
  const spared = [
    using("small", 511 * MIB),
    using("announced", 2500 * MIB, { containers: [{ resources: { requests } }] }),
    using("critical", 9000 * MIB, { priority: SYSTEM_NODE_CRITICAL }),
  ];
  expect(findHog(spared, shortage)).toBeUndefined();
  expect(findHog([using("large", 512 * MIB)], shortage)).toBeDefined();
  expect(
    findHog([...spared, using("b", 512 * MIB), using("a", 600 * MIB)], shortage),
  ).toMatchObject({
    pod: { metadata: { name: "a" } },
    message:
      "The node was low on resource: ephemeral-storage. Available: 1Mi. The pod was using 600Mi. ",
  });
  expect(findHog([using("small", 4 * MIB)], shortageAt(0, 200 * MIB)!)).toBeDefined();
});

test("a pod that uses up the inodes is evicted too", () => {
  const shortage = findShortage({ "nodefs.inodesFree": { available: 999, capacity: 1e7 } })!;
  const [pod] = using("files", 0);
  expect(findHog([using("large", LAPTOP)], shortage)).toBeUndefined();
  expect(findHog([[pod, { bytes: 0, inodes: 100_000 }]], shortage)?.message).toContain("inodes");
});
