// Controllers that create no pods converge despite stale caches, failed writes, lost responses,
// concurrent writers and restarts.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import {
  type Collection,
  clusterRoles,
  configMaps,
  csiDrivers,
  endpointSlices,
  endpoints,
  namespaces,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  podDisruptionBudgets,
  pods,
  resource,
  resourceClaims,
  resourceClaimTemplates,
  serviceAccounts,
  services,
  volumeAttachments,
} from "../client/resources.ts";
import { seed, seeded } from "../testing/seed.ts";
import { Cluster } from "./testing.ts";

const HISTORIES = 12;

/** An object's final state, and the states that it may have earlier. Undefined means absent. */
interface Fixture {
  of: Collection;
  object: object & { metadata: KubeObject["metadata"] };
  before?: (object | undefined)[];
}

interface Scenario {
  controllers: string[];
  parts: Fixture[];
  /** The resources that the controllers write. */
  outputs: Collection[];
}

const fixture = <T extends KubeObject>(
  of: Collection<T>,
  object: T,
  ...before: (Partial<T> | undefined)[]
): Fixture => ({
  of: of as Collection,
  object,
  before,
});
const meta = (name: string, overrides: KubeObject["metadata"] = {}) => ({
  name,
  namespace: "default",
  ...overrides,
});

const web = { labels: { app: "web" } };
const ready = (status: "True" | "False") => ({
  phase: "Running" as const,
  podIP: "10.0.0.1",
  conditions: [{ type: "Ready" as const, status }],
});
const pod = (name: string, ...before: (Partial<core.Pod> | undefined)[]) =>
  fixture<core.Pod>(
    pods,
    {
      metadata: meta(name, web),
      spec: { nodeName: "n1", containers: [{ name: "c" }] },
      status: ready("True"),
    },
    ...before,
  );
const unready: Partial<core.Pod> = { status: ready("False") };
const other: Partial<core.Pod> = { metadata: { labels: { app: "other" } } };
const node = fixture<core.Node>(nodes, { metadata: { name: "n1" }, spec: {} });
const service = fixture<core.Service>(
  services,
  {
    metadata: meta("web"),
    spec: { clusterIP: "10.96.0.1", selector: web.labels, ports: [{ port: 80 }] },
  },
  { spec: { clusterIP: "10.96.0.1", selector: { app: "other" }, ports: [{ port: 80 }] } },
);
const csi = { driver: "disk.example.com", volumeHandle: "v" };
const claimRef = { namespace: "default", name: "data" };

const scenarios: Record<string, Scenario> = {
  "Endpoints and EndpointSlices": {
    controllers: ["endpoint", "endpointslice"],
    parts: [
      node,
      service,
      pod("a", unready, other),
      pod("b", unready, undefined),
      pod("c", other, undefined),
    ],
    outputs: [endpoints, endpointSlices] as Collection[],
  },
  "mirrored EndpointSlices": {
    controllers: ["endpointslicemirroring"],
    parts: [
      fixture<core.Service>(
        services,
        { metadata: meta("db"), spec: { ports: [{ port: 1 }] } },
        undefined,
      ),
      fixture<core.Endpoints>(
        endpoints,
        {
          metadata: meta("db"),
          subsets: [{ addresses: [{ ip: "10.1.1.1" }], ports: [{ port: 1, protocol: "TCP" }] }],
        },
        { subsets: [] },
        undefined,
      ),
    ],
    outputs: [endpointSlices] as Collection[],
  },
  "a PodDisruptionBudget": {
    controllers: ["disruption"],
    parts: [
      fixture(
        podDisruptionBudgets,
        { metadata: meta("web"), spec: { minAvailable: 1, selector: { matchLabels: web.labels } } },
        { spec: { minAvailable: 3 } },
      ),
      pod("a", unready, other),
      pod("b", undefined),
    ],
    outputs: [podDisruptionBudgets] as Collection[],
  },
  "a namespace's default objects": {
    controllers: ["serviceaccount", "root-ca-cert-publisher"],
    parts: [
      fixture<core.Namespace>(namespaces, { metadata: { name: "default" }, spec: {} }),
      fixture<core.Namespace>(namespaces, { metadata: { name: "b" }, spec: {} }, undefined),
    ],
    outputs: [serviceAccounts, configMaps] as Collection[],
  },
  "aggregated ClusterRoles": {
    controllers: ["clusterrole-aggregation"],
    parts: [
      fixture(clusterRoles, {
        metadata: { name: "all" },
        aggregationRule: { clusterRoleSelectors: [{ matchLabels: { part: "yes" } }] },
        rules: [],
      }),
      fixture(
        clusterRoles,
        {
          metadata: { name: "a", labels: { part: "yes" } },
          rules: [{ verbs: ["get"], apiGroups: [""], resources: ["pods"] }],
        },
        { rules: [] },
      ),
      fixture(
        clusterRoles,
        {
          metadata: { name: "b", labels: { part: "yes" } },
          rules: [{ verbs: ["get"], apiGroups: [""], resources: ["nodes"] }],
        },
        undefined,
      ),
    ],
    outputs: [clusterRoles] as Collection[],
  },
  "claims and their volumes": {
    controllers: ["persistentvolume-binder", "pvc-protection", "pv-protection"],
    parts: [
      fixture<core.PersistentVolume>(persistentVolumes, {
        metadata: { name: "pv" },
        spec: {
          capacity: { storage: "1Gi" },
          accessModes: ["ReadWriteOnce"],
          hostPath: { path: "/x" },
          persistentVolumeReclaimPolicy: "Retain",
        },
      }),
      fixture<core.PersistentVolumeClaim>(persistentVolumeClaims, {
        metadata: meta("data"),
        spec: {
          accessModes: ["ReadWriteOnce"],
          storageClassName: "",
          resources: { requests: { storage: "1Gi" } },
        },
      }),
    ],
    outputs: [persistentVolumes, persistentVolumeClaims] as Collection[],
  },
  "ResourceClaims of a pod": {
    controllers: ["resourceclaim-controller"],
    parts: [
      fixture(
        resourceClaimTemplates,
        { metadata: meta("gpu"), spec: { spec: { devices: {} } } },
        undefined,
      ),
      fixture<core.Pod>(pods, {
        metadata: meta("a"),
        spec: {
          containers: [{ name: "c" }],
          resourceClaims: [{ name: "one", resourceClaimTemplateName: "gpu" }],
        },
      }),
    ],
    outputs: [resourceClaims] as Collection[],
  },
  "attached volumes": {
    controllers: ["attachdetach"],
    parts: [
      fixture(csiDrivers, { metadata: { name: csi.driver }, spec: {} }),
      fixture<core.PersistentVolume>(persistentVolumes, {
        metadata: { name: "pv" },
        spec: {
          csi,
          claimRef: { ...claimRef, uid: "chosen-data" },
          accessModes: ["ReadWriteOnce"],
        },
      }),
      fixture<core.PersistentVolumeClaim>(persistentVolumeClaims, {
        metadata: meta("data", { uid: "chosen-data" }),
        spec: { volumeName: "pv" },
        status: { phase: "Bound" },
      }),
      node,
      fixture<core.Pod>(
        pods,
        {
          metadata: meta("a"),
          spec: {
            nodeName: "n1",
            containers: [],
            volumes: [{ name: "d", persistentVolumeClaim: { claimName: "data" } }],
          },
        },
        undefined,
      ),
    ],
    outputs: [volumeAttachments] as Collection[],
  },
  "the TTL of nodes": { controllers: ["ttl"], parts: [node], outputs: [nodes] as Collection[] },
};

/** Removes whatever depends on timing or order. */
function normalize(value: unknown): unknown {
  if (Array.isArray(value))
    return value.map(normalize).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  if (typeof value !== "object" || value === null) return value;
  const { generateName, ...rest } = value as Record<string, unknown>;
  const volatileFields =
    /^(uid|resourceVersion|creationTimestamp|lastTransitionTime|generation|observedGeneration|touched)$|trigger-time$/;
  const kept = Object.entries(rest).filter(
    ([key, v]) => !volatileFields.test(key) && v !== undefined && !(key === "name" && generateName),
  );
  const isEmpty = (v: unknown) =>
    typeof v === "object" && v !== null && Object.keys(v).length === 0;
  return Object.fromEntries(
    kept
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, v]) => [key, normalize(v)])
      .filter(([, v]) => !isEmpty(v)),
  );
}

const finalState = (cluster: Cluster, { outputs: look }: Scenario) =>
  look.map((of) => normalize(cluster.list(of)));

/** Creates, updates or deletes the object. */
async function put(
  cluster: Cluster,
  { of, object }: Fixture,
  change: object | undefined = {},
): Promise<void> {
  const { name = "", namespace } = object.metadata;
  const all = resource<KubeObject>(cluster.api, of, namespace);
  const present = cluster
    .list(of)
    .find((o) => o.metadata.name === name && o.metadata.namespace === namespace);
  if (change === undefined)
    return void (present && (await all.delete(name, { gracePeriodSeconds: 0 })));
  const { metadata, ...next } = { ...object, ...change } as KubeObject & { status?: object };
  const labelled = {
    ...object.metadata,
    labels: { ...object.metadata.labels, ...metadata?.labels },
  };
  // Keep the spec fields of other writers, as the API server keeps a PVC's volumeName.
  const spec = (o: object) => (o as { spec?: object }).spec;
  const stored = present
    ? await all.update({
        ...present,
        ...next,
        ...(spec(next) ? { spec: { ...spec(present), ...spec(next) } } : {}),
        metadata: { ...present.metadata, labels: labelled.labels },
      } as KubeObject)
    : await all.create({ ...next, metadata: labelled } as KubeObject);
  if (next.status) await all.updateStatus({ ...stored, status: next.status } as KubeObject);
}

const settings = { rootCaPem: "-----BEGIN CERTIFICATE-----" };

for (const [name, scenario] of Object.entries(scenarios))
  test(`${name} converge to the same state despite faults`, async () => {
    const clean = new Cluster(scenario.controllers, settings);
    for (const p of scenario.parts) await put(clean, p);
    await clean.start();
    await clean.settle();
    const expected = finalState(clean, scenario);
    await clean.stop();
    expect(clean.writes).toBeGreaterThan(0);
    for (let history = 0; history < HISTORIES; history++) {
      const random = seeded(seed * 1000 + history);
      const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
      const cluster = new Cluster(scenario.controllers, settings);
      await cluster.start();
      const steps: (() => unknown)[] = [
        () => cluster.runMacrotasks(Math.floor(random() * 10)),
        () => {
          const p = pick(scenario.parts);
          return put(cluster, p, pick([{}, {}, ...(p.before ?? [])]));
        },
        () =>
          cluster.pauseWatch(
            pick([
              ...scenario.parts.map((p) => p.of.resource),
              ...scenario.outputs.map((of) => of.resource),
            ]),
          ),
        () => cluster.resumeWatches(),
        () => cluster.failNextWrite({ when: pick(["before", "after"]) }),
        async () => {
          const of = pick(scenario.outputs);
          const found = pick(cluster.list(of));
          if (!found) return;
          const annotations = { ...found.metadata.annotations, touched: String(random()) };
          await resource<KubeObject>(cluster.api, of, found.metadata.namespace).update({
            ...found,
            metadata: { ...found.metadata, annotations },
          });
        },
        () => (random() < 0.3 ? cluster.restart() : undefined),
      ];
      try {
        for (let step = 0; step < 40; step++) await pick(steps)();
        for (const p of scenario.parts) await put(cluster, p);
        await cluster.settle();
        expect({ history, end: finalState(cluster, scenario) }).toEqual({ history, end: expected });
      } finally {
        await cluster.stop();
      }
    }
  });
