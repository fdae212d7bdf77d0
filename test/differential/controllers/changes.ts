// Changes that a user makes in several steps, and whose outcome can depend on when a controller acts.
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import { volumeAnnotations } from "../../../src/api/rules/volumes.ts";
import { collection } from "../../../src/client/resources.ts";
import { until } from "../../../src/testing/until.ts";
import type { Change, Trial } from "./trial.ts";

const CLAIM = "v1/PersistentVolumeClaim";
const QUOTA = "v1/ResourceQuota";
const SLICE = "discovery.k8s.io/v1/EndpointSlice";
/** Milliseconds in which a controller acts on a change, unless it waits for a long backoff. */
const REACTION_TIME = 3000;
/** Each failed sync at least doubles the backoff, so after this many its end is far away. */
const FAILED_SYNCS = 8;
/**
 * A failover that takes this many polls was held back. They last 15 s, and longer on a busy machine.
 */
const OUTAGE_POLLS = 60;
const POLL_INTERVAL = 250;

/** The period of upstream's volume binder, in milliseconds. */
const BINDER_PERIOD = 15_000;

const labels = { app: "app" };
const accessModes = ["ReadWriteOnce"];
const imagePullSecrets = [{ name: "registry" }];
const containers = [{ name: "c", image: "app" }];
const containersWith = (limits: object) => [{ ...containers[0], resources: { limits } }];
const templateOf = (spec: object) => ({
  metadata: { labels },
  spec: { containers, schedulerName: "none", ...spec },
});

async function createClaim(trial: Trial, name: string, storage: string): Promise<void> {
  await trial.create(CLAIM, name, {
    spec: { storageClassName: trial.scope, accessModes, resources: { requests: { storage } } },
  });
  await trial.untilSeen(async () => {
    const { spec } = await trial.get<coreV1.PersistentVolumeClaim>(CLAIM, name);
    return spec.volumeName !== undefined || (await trial.hasEvent(name));
  });
}

async function createVolume(trial: Trial, suffix: string, storage: string): Promise<void> {
  const name = `${trial.scope}-${suffix}`;
  const hostPath = { path: `/${name}` };
  await trial.create("v1/PersistentVolume", name, {
    spec: { storageClassName: trial.scope, accessModes, capacity: { storage }, hostPath },
  });
  await trial.untilSeen(async () => {
    const { status } = await trial.get<coreV1.PersistentVolume>("v1/PersistentVolume", name);
    return status?.phase !== "Pending";
  });
}

const whenBound = (trial: Trial, name: string): Promise<coreV1.PersistentVolumeClaim> =>
  until(`the binding of ${name}`, async () => {
    const claim = await trial.get<coreV1.PersistentVolumeClaim>(CLAIM, name);
    return claim.status?.phase === "Bound" && claim;
  });

async function createQuota(trial: Trial, name: string, hard: object): Promise<void> {
  await trial.create(QUOTA, name, { spec: { hard } });
  await until("the quota's usage", async () => {
    const { status } = await trial.get<coreV1.ResourceQuota>(QUOTA, name);
    return Object.keys(status?.used ?? {}).length > 0;
  });
}

const createReplicaSet = (trial: Trial, replicas: number, spec: object = {}) =>
  trial.create("apps/v1/ReplicaSet", "app", {
    spec: { replicas, selector: { matchLabels: labels }, template: templateOf(spec) },
  });

/** Creates a ReplicaSet whose pods have been refused for a long time. */
async function createRefused(trial: Trial, replicas: number, spec?: object): Promise<void> {
  await createReplicaSet(trial, replicas, spec);
  for (let i = 0; i < FAILED_SYNCS; i++) await trial.syncReplicaSet();
  await Bun.sleep(REACTION_TIME);
}

async function podsAfterBackoff(trial: Trial): Promise<coreV1.Pod[]> {
  await Bun.sleep(REACTION_TIME);
  await trial.syncReplicaSet();
  return trial.pods();
}

const accountSteps = (trial: Trial) => ({
  account: () => trial.create("v1/ServiceAccount", "app"),
  secret: () => trial.create("v1/Secret", "registry"),
  patch: () => trial.patch("v1/ServiceAccount", "app", { imagePullSecrets }),
});

const describeSecrets = ({ spec }: coreV1.Pod): string =>
  spec.imagePullSecrets ? "with the secret" : "without the secret";

const createNode = (trial: Trial, name: string, spec: object = {}) =>
  trial.create("v1/Node", `${trial.scope}-${name}`, {
    metadata: { labels: { scope: trial.scope } },
    spec,
    status: { capacity: { pods: "100" }, allocatable: { pods: "100" } },
  });

export const changes: readonly Change[] = [
  {
    name: "volumes",
    maxLateness: 1000,
    spread: BINDER_PERIOD,
    orders: [
      "cache db large small",
      "db cache large small",
      "cache large small db",
      "large small cache db",
      "large cache db small",
    ],
    prepare: async (trial) => ({
      steps: {
        cache: () => createClaim(trial, "cache", "1Gi"),
        db: () => createClaim(trial, "db", "100Gi"),
        large: () => createVolume(trial, "large", "100Gi"),
        small: () => createVolume(trial, "small", "1Gi"),
      },
      async outcome() {
        const { spec } = await whenBound(trial, "cache");
        if (spec.volumeName?.endsWith("large")) return "db stays Pending";
        await whenBound(trial, "db");
        return "both are bound";
      },
    }),
  },
  {
    name: "classes",
    maxLateness: 1000,
    spread: BINDER_PERIOD,
    orders: ["claim class volume", "class claim volume"],
    prepare: async (trial) => ({
      steps: {
        claim: () => createClaim(trial, "db", "1Gi"),
        class: () =>
          trial.create("storage.k8s.io/v1/StorageClass", trial.scope, {
            provisioner: "example.com/disk",
          }),
        volume: () => createVolume(trial, "db", "1Gi"),
      },
      async outcome() {
        const { annotations } = (await whenBound(trial, "db")).metadata;
        return annotations?.[volumeAnnotations.provisioner] ? "asks for a new PV" : "takes the PV";
      },
    }),
  },
  {
    name: "accounts",
    orders: ["account patch", "account secret patch"],
    async prepare(trial) {
      await createRefused(trial, 1, { serviceAccountName: "app" });
      return {
        steps: accountSteps(trial),
        outcome: async () => (await podsAfterBackoff(trial)).map(describeSecrets).join(),
      };
    },
  },
  {
    name: "accounts of a Job",
    orders: ["job account patch", "account patch job"],
    async prepare(trial) {
      const template = templateOf({ serviceAccountName: "app", restartPolicy: "Never" });
      const job = async (): Promise<void> => {
        await trial.create("batch/v1/Job", "app", { spec: { template } });
        await trial.untilSeen(() => trial.hasEvent("app"));
      };
      return {
        steps: { ...accountSteps(trial), job },
        outcome: async () =>
          describeSecrets(await until("a pod", async () => (await trial.pods())[0])),
      };
    },
  },
  {
    name: "quotas",
    orders: ["delete create", "create delete"],
    async prepare(trial) {
      const hard = { pods: "3" };
      await createQuota(trial, "old", hard);
      await createRefused(trial, 10);
      return {
        steps: {
          delete: () => trial.delete(QUOTA, "old"),
          create: () => trial.create(QUOTA, "new", { spec: { hard } }),
        },
        outcome: async () => `${(await podsAfterBackoff(trial)).length} pods`,
      };
    },
  },
  {
    name: "scaling under a quota",
    orders: ["some many", "many some"],
    async prepare(trial) {
      const scale = (replicas: number) => () =>
        trial.patch("apps/v1/ReplicaSet", "app", { spec: { replicas } });
      await createQuota(trial, "pods", { pods: "6" });
      await createReplicaSet(trial, 4);
      await trial.syncReplicaSet();
      return {
        steps: { some: scale(5), many: scale(12) },
        outcome: async () => `${(await podsAfterBackoff(trial)).length} pods`,
      };
    },
  },
  {
    name: "limits",
    orders: ["delete create", "create delete"],
    async prepare(trial) {
      const createRange = (name: string, limit: object) =>
        trial.create("v1/LimitRange", name, {
          spec: { limits: [{ type: "Container", ...limit }] },
        });
      await createRange("old", { max: { cpu: "100m" } });
      await createRefused(trial, 1, { containers: containersWith({ cpu: "500m" }) });
      return {
        steps: {
          delete: () => trial.delete("v1/LimitRange", "old"),
          create: () => createRange("new", { default: { memory: "64Mi" } }),
        },
        async outcome() {
          const [pod] = await podsAfterBackoff(trial);
          return `memory limit ${pod?.spec.containers[0]?.resources?.limits?.memory ?? "missing"}`;
        },
      };
    },
  },
  {
    name: "priorities",
    orders: ["low+high room", "high+low room"],
    async prepare(trial) {
      // With a resource of its own, other trials' nodes do not wake these pods.
      const room = { [`example.com/${trial.scope}`]: "1" };
      await createNode(trial, "a");
      await trial.create("scheduling.k8s.io/v1/PriorityClass", trial.scope, {
        value: 900,
        preemptionPolicy: "Never",
      });
      const queue = (names: readonly string[]) => async () => {
        for (const name of names) {
          const priorityClassName = name === "high" ? trial.scope : undefined;
          const spec = { priorityClassName, containers: containersWith(room) };
          await trial.create("v1/Pod", name, { spec });
        }
        await until("both pods to wait", async () =>
          (await trial.pods()).every(({ status }) => status?.conditions?.length),
        );
      };
      const status = { capacity: room, allocatable: room };
      return {
        steps: {
          "low+high": queue(["low", "high"]),
          "high+low": queue(["high", "low"]),
          room: () => trial.patch("v1/Node", `${trial.scope}-a`, { status }, "status"),
        },
        async outcome() {
          const bound = async () => (await trial.pods()).find(({ spec }) => spec.nodeName);
          const { name } = (await until("a binding", bound)).metadata;
          // Each deletion in a later trial would wake it.
          await trial.delete("v1/Pod", name === "low" ? "high" : "low");
          return `${name} runs`;
        },
      };
    },
  },
  {
    name: "slices",
    orders: ["slice selector", "selector slice"],
    async prepare(trial) {
      await trial.create("v1/Service", "app", { spec: { selector: labels, clusterIP: "None" } });
      const { metadata } = await until("a slice", async () => (await trial.list(SLICE))[0]);
      await Bun.sleep(REACTION_TIME);
      return {
        steps: {
          slice: () => trial.delete(SLICE, metadata.name!),
          selector: () => trial.patch("v1/Service", "app", { spec: { selector: null } }),
        },
        async outcome() {
          await Bun.sleep(REACTION_TIME);
          const slices = await trial.list(SLICE);
          return `${slices.length} slices`;
        },
      };
    },
  },
  {
    name: "failed writes",
    orders: ["service lift"],
    async prepare(trial) {
      await createQuota(trial, "slices", { "count/endpointslices.discovery.k8s.io": "0" });
      return {
        steps: {
          service: () =>
            trial.create("v1/Service", "app", { spec: { selector: labels, clusterIP: "None" } }),
          lift: () => trial.delete(QUOTA, "slices"),
        },
        async outcome() {
          await until("a slice", async () => (await trial.list(SLICE))[0]);
          return `${(await trial.list(SLICE)).length} slices`;
        },
      };
    },
  },
  {
    name: "owners of a new kind",
    orders: ["owner dependent delete"],
    async prepare(trial) {
      const group = `${trial.scope}.example.com`;
      const widgets = collection(group, "v1", "widgets", "Widget");
      const schema = { openAPIV3Schema: { type: "object" } };
      await trial.create("apiextensions.k8s.io/v1/CustomResourceDefinition", `widgets.${group}`, {
        spec: {
          group,
          scope: "Namespaced",
          names: { plural: "widgets", kind: "Widget" },
          versions: [{ name: "v1", served: true, storage: true, schema }],
        },
      });
      await until("the CRD", () => trial.list(widgets));
      const type = { apiVersion: `${group}/v1`, kind: "Widget" };
      return {
        steps: {
          owner: () => trial.create(widgets, "a", type),
          async dependent() {
            const { uid } = (await trial.get(widgets, "a")).metadata;
            const ownerReferences = [{ ...type, name: "a", uid }];
            await trial.create("v1/Secret", "a", { metadata: { ownerReferences } });
          },
          delete: () => trial.delete(widgets, "a"),
        },
        async outcome() {
          await until("the collection", async () => (await trial.list("v1/Secret")).length === 0);
          return "collected";
        },
      };
    },
  },
  {
    name: "taints",
    orders: ["untaint taint recover", "taint untaint recover"],
    rounds: 11,
    spread: 10_000,
    async prepare(trial) {
      const taints = [{ key: "drill", effect: "NoExecute" }];
      let active = `${trial.scope}-a`;
      let standby = `${trial.scope}-b`;
      let hadOutage = false;
      const areBothOn = async (node: string): Promise<boolean> =>
        (await trial.pods()).filter(({ spec }) => spec.nodeName === node).length === 2;
      await createNode(trial, "a");
      await createNode(trial, "b", { taints });
      await createReplicaSet(trial, 2, {
        schedulerName: "default-scheduler",
        nodeSelector: { scope: trial.scope },
        terminationGracePeriodSeconds: 0,
      });
      await until("the first pods", () => areBothOn(active));
      return {
        steps: {
          taint: () => trial.patch("v1/Node", active, { spec: { taints } }),
          untaint: () => trial.patch("v1/Node", standby, { spec: { taints: null } }),
          async recover() {
            for (let polls = 0; !hadOutage && !(await areBothOn(standby)); polls++) {
              hadOutage = polls === OUTAGE_POLLS;
              await Bun.sleep(POLL_INTERVAL);
            }
            [active, standby] = [standby, active];
          },
        },
        outcome: async () => (hadOutage ? "has an outage" : "recovers"),
      };
    },
  },
];
