// What happens between the choice of a node and the binding of a WaitForFirstConsumer PVC.
import { expect } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { until } from "../../../src/testing/until.ts";
import { type Stage, status } from "./stage.ts";

const SELECTED_NODE = "volume.kubernetes.io/selected-node";
const PRE_BIND = 'running PreBind plugin "VolumeBinding": binding volumes: ';
const volumes: core.Volume[] = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }];

const claimsOf = ({ cluster, name }: Stage) => cluster.in("v1/PersistentVolumeClaim", name);
const volumesOf = ({ cluster }: Stage) => cluster.in("v1/PersistentVolume");

/** Creates the nodes a and b, and the PVC `data` with a class of its own. */
async function setUp(stage: Stage, annotations: Record<string, string> = {}): Promise<void> {
  await stage.node("a");
  await stage.node("b");
  await stage.cluster.in("storage.k8s.io/v1/StorageClass").create({
    metadata: { name: stage.name },
    provisioner: "example.com/disks",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  await claimsOf(stage).create({
    metadata: { name: "data", annotations },
    spec: {
      storageClassName: stage.name,
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: "1Gi" } },
    },
  });
}

/** Creates an available PV that is named after its only node. */
async function createVolume(stage: Stage, node: string): Promise<void> {
  const name = stage.global(node);
  const matchExpressions = [{ key: "host", operator: "In", values: [node] }];
  await volumesOf(stage).create({
    metadata: { name },
    spec: {
      storageClassName: stage.name,
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path: "/data" },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  } as core.PersistentVolume);
  await volumesOf(stage).patch(name, { status: { phase: "Available" } }, status);
}

/** Does the PV controller's part. */
async function completeBinding(stage: Stage, node: string): Promise<void> {
  await claimsOf(stage).patch("data", {
    metadata: { annotations: { "pv.kubernetes.io/bind-completed": "yes" } },
    spec: { volumeName: stage.global(node) },
  });
  await claimsOf(stage).patch("data", { status: { phase: "Bound" } }, status);
}

const untilSelected = (stage: Stage): Promise<string> =>
  until(
    "the PVC's node",
    async () => (await claimsOf(stage).get("data")).metadata.annotations?.[SELECTED_NODE],
  );

/** The nodes whose PVs have a claimRef. */
async function reserved(stage: Stage): Promise<string[]> {
  const { items } = await volumesOf(stage).list();
  return items
    .filter(({ spec }) => spec.claimRef?.namespace === stage.name)
    .map(({ metadata }) => metadata.name!.slice(-1));
}

const untilReserved = (stage: Stage): Promise<string> =>
  until("a reserved PV", async () => (await reserved(stage))[0]);

export const volumeCases: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async "a pod is not bound if its volume was provisioned for another node"(stage) {
    await setUp(stage);
    await stage.untilSeen();
    await stage.pod("db", { volumes, nodeSelector: { host: "a" } });
    await untilSelected(stage);
    await createVolume(stage, "b");
    await completeBinding(stage, "b");
    expect(await stage.outcomeOf("db", "Unschedulable")).toContain(
      "didn't match PersistentVolume's node affinity",
    );
  },

  async "two pods with one PVC reserve one PV, and go to its node"(stage) {
    await setUp(stage);
    await createVolume(stage, "a");
    await createVolume(stage, "b");
    await stage.untilSeen();
    const slow = { resources: ["persistentvolumes"], verbs: ["patch", "update"] } as const;
    const delay = await stage.cluster.faults.add({ type: "latency", delayMs: 300, ...slow });
    await Promise.all([stage.pod("one", { volumes }), stage.pod("two", { volumes })]);
    const node = await untilReserved(stage);
    await stage.cluster.faults.remove(delay.id);
    await completeBinding(stage, node);
    expect([await stage.nodeOf("one"), await stage.nodeOf("two")]).toEqual([node, node]);
    expect(await reserved(stage)).toEqual([node]);
  },

  async "a PVC with a selected node waits for its provisioner, and takes no free PV"(stage) {
    await setUp(stage, { [SELECTED_NODE]: stage.global("a") });
    await createVolume(stage, "a");
    await stage.untilSeen();
    await stage.pod("db", { volumes, cpu: "2" });
    // This pod does not fit once the other is assumed.
    await stage.pod("later", { cpu: "2", nodeSelector: { host: "a" } });
    await stage.outcomeOf("later", "Unschedulable");
    expect(await reserved(stage)).toEqual([]);
  },

  async "a pod goes elsewhere if its node is deleted during provisioning"(stage) {
    await setUp(stage);
    await stage.untilSeen();
    await stage.pod("db", { volumes });
    const node = await untilSelected(stage);
    await stage.cluster.in("v1/Node").delete(node);
    expect(await stage.outcomeOf("db", "Unschedulable")).toContain(
      "didn't find available persistent volumes to bind",
    );
  },

  async "a pod is tried again if its PV loses the claimRef"(stage) {
    await setUp(stage);
    await createVolume(stage, "a");
    await stage.untilSeen();
    await stage.pod("db", { volumes, nodeSelector: { host: "a" } });
    await untilReserved(stage);
    await volumesOf(stage).patch(stage.global("a"), { spec: { claimRef: null } });
    expect(await stage.outcomeOf("db", "SchedulerError")).toBe(
      `${PRE_BIND}ClaimRef got reset for pv "a"`,
    );
  },

  async "a pod is tried again if its PV is deleted"(stage) {
    await setUp(stage);
    await createVolume(stage, "a");
    await stage.untilSeen();
    await stage.pod("db", { volumes, nodeSelector: { host: "a" } });
    await untilReserved(stage);
    await volumesOf(stage).patch(stage.global("a"), { metadata: { finalizers: null } });
    await volumesOf(stage).delete(stage.global("a"));
    expect(await untilSelected(stage)).toBe(stage.global("a"));
  },

  async "a provisioner that gives up the node fails the attempt"(stage) {
    await setUp(stage, { kept: "yes" });
    await stage.untilSeen();
    await stage.pod("db", { volumes });
    await untilSelected(stage);
    await claimsOf(stage).patch("data", { metadata: { annotations: { [SELECTED_NODE]: null } } });
    expect(await stage.outcomeOf("db", "SchedulerError")).toBe(
      `${PRE_BIND}provisioning failed for PVC "data"`,
    );
  },
};
