// Whatever overwrites a status, its controller restores it. The kubelet's part is tested in
// kubelet/pod/status-manager.test.ts and kubelet/node/agent.test.ts.
import { expect, test } from "bun:test";
import { rounds, seeded } from "../testing/seed.ts";
import { Cluster } from "./mod.ts";
import { claimSpec, manifest, podSpec, workload } from "./testing/workloads.ts";

const notReady = { conditions: [{ type: "Ready", status: "False" }] };
const replicas = [
  { replicas: 9 },
  { readyReplicas: 0, availableReplicas: 0 },
  { observedGeneration: 0 },
  { observedGeneration: 9 },
];
const overwrites = {
  "apps/v1/Deployment": [...replicas, { conditions: [{ type: "Available", status: "False" }] }],
  "apps/v1/ReplicaSet": replicas,
  "apps/v1/StatefulSet": [...replicas, { currentRevision: "other" }],
  "v1/ReplicationController": replicas,
  "apps/v1/DaemonSet": [{ numberReady: 0 }, { desiredNumberScheduled: 9 }],
  "batch/v1/Job": [{ active: 9 }, { active: 0 }],
  "policy/v1/PodDisruptionBudget": [{ disruptionsAllowed: 9 }, { currentHealthy: 0 }],
  "v1/ResourceQuota": [{ hard: { pods: "1" } }, { used: { pods: "99" } }],
  "v1/PersistentVolumeClaim": [{ phase: "Pending" }, { phase: "Lost" }],
  "v1/PersistentVolume": [{ phase: "Available" }],
  "v1/Node": [notReady],
  "v1/Pod": [notReady],
};

const withoutTimes = (status: unknown): unknown =>
  JSON.parse(JSON.stringify(status), (key, value) => {
    if (key === "conditions")
      return Object.fromEntries(
        value.map((c: { type: string; status: string }) => [c.type, c.status]),
      );
    return key.endsWith("Time") ? undefined : value;
  });

test("controllers and simulated nodes restore a status that was overwritten", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true, strict: true });
  await cluster.apply([
    ...["Deployment", "StatefulSet", "DaemonSet", "ReplicationController"].map((kind) =>
      workload(kind, "w"),
    ),
    workload("Job", "w", {}, { nodeSelector: { never: "scheduled" } }),
    manifest("policy/v1/PodDisruptionBudget", "w", {
      minAvailable: 1,
      selector: { matchLabels: { app: "deployment" } },
    }),
    manifest("v1/PersistentVolumeClaim", "w", claimSpec),
    manifest(
      "v1/Pod",
      "a",
      podSpec({ volumes: [{ name: "v", persistentVolumeClaim: { claimName: "w" } }] }),
    ),
    manifest("v1/ResourceQuota", "w", { hard: { pods: "100" } }),
  ]);
  await cluster.waitFor("v1/Pod", "a", "Ready");
  await cluster.clock.advance(3000);
  const random = seeded();
  const cases = Object.entries(overwrites).flatMap(([kind, statuses]) =>
    statuses.map((status) => ({ kind, status })),
  );
  const wrong: object[] = [];
  for (let round = 0; round < rounds(1); round++)
    for (const { kind, status } of cases.toSorted(() => random() - 0.5)) {
      const objects = cluster.in(
        kind as "v1/Pod",
        /Node|Volume$/.test(kind) ? undefined : "default",
      );
      const before = (await objects.list()).items[0]!;
      await objects.patch(before.metadata.name, "strategic", { status }, { subresource: "status" });
      // Admission raises a quota's usage before the object exists, so only a resync may lower it.
      await cluster.clock.advance("used" in status ? 330_000 : 2000);
      const after = (await objects.get(before.metadata.name)).status;
      if (!Bun.deepEquals(withoutTimes(after), withoutTimes(before.status)))
        wrong.push({ kind, status, after });
    }
  expect(wrong).toEqual([]);
});
