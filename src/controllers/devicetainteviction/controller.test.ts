import { expect, test } from "bun:test";
import { condition } from "../../api/rules/conditions.ts";
import { pods, resourceClaims, resourceSlices } from "../../client/resources.ts";
import { Cluster } from "../testing.ts";

test.each([
  ["1.36", false],
  ["1.37", true],
] as const)("in %s, a taint evicts a pod that uses the device as an extended resource: %p", async (kubernetesVersion, isEvicted) => {
  const cluster = new Cluster(["device-taint-eviction-controller"], { kubernetesVersion });
  const { api } = cluster;
  const metadata = { name: "a", namespace: "default" };
  const devices = [{ name: "gpu", taints: [{ key: "broken", effect: "NoExecute" }] }];
  await api.create(resourceSlices, { metadata: { name: "a" }, spec: { driver: "d", pool: { name: "p", generation: 1 }, devices } });
  await api.create({ ...pods, namespace: "default" }, { metadata, spec: { nodeName: "n", containers: [{ name: "c" }] } });
  await api.create({ ...resourceClaims, namespace: "default" }, { metadata, spec: {} });
  await api.patch({ ...pods, ...metadata, subresource: "status" }, "merge", {
    status: { extendedResourceClaimStatus: { resourceClaimName: "a" } },
  });
  await api.patch({ ...resourceClaims, ...metadata, subresource: "status" }, "merge", {
    status: {
      allocation: { devices: { results: [{ request: "r", driver: "d", pool: "p", device: "gpu" }] } },
      reservedFor: [{ resource: "pods", name: "a", uid: cluster.list(pods)[0]!.metadata.uid }],
    },
  });
  try {
    await cluster.start();
    await cluster.settle();
    expect(cluster.list(pods).map((pod) => condition(pod, "DisruptionTarget") !== undefined)).toEqual([isEvicted]);
  } finally {
    await cluster.stop();
  }
});
