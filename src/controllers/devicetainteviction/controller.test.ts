import { expect, test } from "bun:test";
import { condition } from "../../api/rules/conditions.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { pods, resourceClaims, resourceSlices } from "../../client/resources.ts";
import { Cluster } from "../testing.ts";

/** Runs the controller on a pod whose extended resource is a device with a NoExecute taint. */
async function isEvicted(
  kubernetesVersion: KubernetesVersion,
  toleration?: object,
): Promise<boolean> {
  const cluster = new Cluster(["device-taint-eviction-controller"], { kubernetesVersion });
  const { api } = cluster;
  const metadata = { name: "a", namespace: "default" };
  const devices = [{ name: "gpu", taints: [{ key: "broken", effect: "NoExecute" }] }];
  await api.create(resourceSlices, {
    metadata: { name: "a" },
    spec: { driver: "d", pool: { name: "p", generation: 1 }, devices },
  });
  await api.create(
    { ...pods, namespace: "default" },
    { metadata, spec: { nodeName: "n", containers: [{ name: "c" }] } },
  );
  await api.create({ ...resourceClaims, namespace: "default" }, { metadata, spec: {} });
  await api.patch({ ...pods, ...metadata, subresource: "status" }, "merge", {
    status: { extendedResourceClaimStatus: { resourceClaimName: "a" } },
  });
  await api.patch({ ...resourceClaims, ...metadata, subresource: "status" }, "merge", {
    status: {
      allocation: {
        devices: {
          results: [
            {
              request: "r",
              driver: "d",
              pool: "p",
              device: "gpu",
              tolerations: toleration ? [toleration] : [],
            },
          ],
        },
      },
      reservedFor: [{ resource: "pods", name: "a", uid: cluster.list(pods)[0]!.metadata.uid }],
    },
  });
  try {
    await cluster.start();
    await cluster.settle();
    return condition(cluster.list(pods)[0]!, "DisruptionTarget") !== undefined;
  } finally {
    await cluster.stop();
  }
}

test("a taint evicts the users of an extended resource from 1.37 on (kubernetes#142289)", async () => {
  expect([await isEvicted("1.36"), await isEvicted("1.37")]).toEqual([false, true]);
});

test.each([
  ["1.37", "NoExecute", false],
  ["1.37", "", true],
  ["1.38", "", false],
  ["1.38", "NoSchedule", true],
] as const)(
  "in %s, a pod that tolerates the effect %p is evicted: %p",
  async (version, effect, expected) => {
    expect(await isEvicted(version, { operator: "Exists", effect })).toBe(expected);
  },
);
