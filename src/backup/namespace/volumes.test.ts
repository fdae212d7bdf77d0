import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { LOCAL_PROVISIONER } from "../../api/rules/local-volumes.ts";
import { notFound } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import type { RunningCluster } from "../running-cluster.ts";
import type { SavedNamespace } from "./unpack.ts";
import { planVolumes } from "./volumes.ts";

const node = {
  metadata: { name: "n1" },
  status: { conditions: [{ type: "Ready", status: "True" }] },
};

const volumeOf = (name: string): core.PersistentVolume => ({
  metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": LOCAL_PROVISIONER } },
  spec: { local: { path: `/data/node/volumes/${name}` }, claimRef: { namespace: "shop", name } },
});

/**
 * Plans a volume for each name, in a cluster that has none of their objects.
 * @param onNode returns the node's volumes, given how many PersistentVolumes were looked up
 */
async function plan(names: readonly string[], onNode: (lookups: number) => string[]) {
  const calls = { nodes: 0, volumes: 0 };
  let lookups = 0;
  const running = {
    ownNodes: ["n1"],
    api: {
      async get(target: Target): Promise<never> {
        if (target.resource === "persistentvolumes") lookups++;
        throw notFound({ group: "", resource: target.resource }, target.name!);
      },
    },
    async realNodes() {
      calls.nodes++;
      return [node];
    },
    async listVolumes() {
      calls.volumes++;
      return { dir: "/data/node/volumes", names: onNode(lookups) };
    },
  } as unknown as RunningCluster;
  const saved = {
    header: { cluster: {} },
    objects: [],
    volumes: new Map(names.map((name) => [name, volumeOf(name)])),
  } as unknown as SavedNamespace;
  const claims = names.map((name) => ({
    metadata: { namespace: "shop", name },
    spec: { volumeName: name },
  }));
  const options = { emptyVolumes: false, note() {} };
  const plans = await planVolumes(running, saved, claims, () => true, options);
  return { calls, delivered: plans.flatMap(({ delivery }) => delivery?.directory ?? []) };
}

test("the nodes and their volumes are listed once for all PVCs", async () => {
  const names = Array.from({ length: 20 }, (_, i) => `pvc-${i}`);
  expect(await plan(names, () => [])).toEqual({
    calls: { nodes: 1, volumes: 1 },
    delivered: names,
  });
});

test("a volume whose deletion ends during the planning gets the backup's data", async () => {
  const { delivered } = await plan(["pvc-a", "pvc-b", "pvc-c"], (lookups) =>
    lookups < 2 ? ["pvc-b", "pvc-c"] : ["pvc-c"],
  );
  expect(delivered).toEqual(["pvc-a", "pvc-b"]);
});
