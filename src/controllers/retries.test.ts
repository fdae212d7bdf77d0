// How soon a controller retries a write that has failed for a long time, with a simulated clock.
import { expect, test } from "bun:test";
import type { KubeObject } from "../api/object.ts";
import {
  type Collection,
  endpoints,
  horizontalPodAutoscalers,
  jobs,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  services,
} from "../client/resources.ts";
import { Cluster } from "./testing.ts";

/** Enough for a backoff without a limit of its own to reach 1000 s. */
const FAILURES = 60;
const TASKS = 30;

type Seed = readonly [Pick<Collection, "namespaced">, fields: object];

const labels = { app: "a" };
const containers = [{ name: "c" }];
const template = { metadata: { labels }, spec: { containers, restartPolicy: "Never" } };
const volume = {
  csi: { driver: "d", volumeHandle: "v" },
  accessModes: ["ReadWriteOnce"],
  capacity: { storage: "1" },
};

test.each<[controller: string, seconds: number, objects: Seed[]]>([
  [
    "job",
    60,
    [
      [
        jobs,
        { spec: { selector: { matchLabels: labels }, template, parallelism: 1, completions: 1 } },
      ],
    ],
  ],
  ["persistentvolume-binder", 15, [[persistentVolumes, { spec: volume }]]],
  [
    "horizontalpodautoscaling",
    15,
    [
      [
        horizontalPodAutoscalers,
        {
          spec: {
            maxReplicas: 1,
            scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "a" },
          },
        },
      ],
    ],
  ],
  [
    "endpointslicemirroring",
    100,
    [
      [services, { spec: { ports: [{ port: 1 }] } }],
      [endpoints, { subsets: [{ addresses: [{ ip: "192.0.2.1" }], ports: [{ port: 1 }] }] }],
    ],
  ],
  [
    "attachdetach",
    122,
    [
      [nodes, { spec: {} }],
      [persistentVolumes, { spec: { ...volume, claimRef: { uid: "chosen-a" } } }],
      [
        persistentVolumeClaims,
        {
          metadata: { name: "a", uid: "chosen-a" },
          spec: { volumeName: "a" },
          status: { phase: "Bound" },
        },
      ],
      [
        pods,
        {
          spec: {
            nodeName: "a",
            containers,
            volumes: [{ name: "v", persistentVolumeClaim: { claimName: "a" } }],
          },
        },
      ],
    ],
  ],
])(
  "the %s controller retries at least every %d s, as upstream",
  async (controller, seconds, objects) => {
    const cluster = new Cluster([controller]);
    await using resources = new AsyncDisposableStack();
    resources.defer(() => cluster.stop());
    for (const [of, fields] of objects) {
      const client = resource(
        cluster.api,
        of as Collection<KubeObject>,
        of.namespaced ? "default" : undefined,
      );
      await client.create({ metadata: { name: "a" }, ...fields });
    }
    for (let i = 0; i < FAILURES; i++) cluster.failNextWrite({ when: "before" });
    await cluster.start();
    for (let i = 0; i <= FAILURES; i++) {
      await cluster.runMacrotasks(TASKS);
      cluster.clock.advance(seconds * 1000);
    }
    expect(cluster.writes).toBeGreaterThan(0);
  },
);
