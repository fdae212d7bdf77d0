// Test helpers for the scheduler: objects, and an API server that can bind.

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as eventsV1 from "../api/gen/events/v1.ts";
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import type { KubeObject } from "../api/object.ts";
import { condition } from "../api/rules/conditions.ts";
import { INITIALLY_SCHEDULED } from "../api/rules/pod-groups.ts";
import { conflict } from "../api/status.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { events, nodes, podGroups, pods } from "../client/resources.ts";
import type { Target } from "../client/transport.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { defaultGates } from "../testing/default-version.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import type { Handle } from "./framework/plugin.ts";
import { type Profile, profilesOf } from "./framework/profile.ts";
import { Scheduler, type SchedulerOptions } from "./scheduler.ts";
import type { TopologyRules } from "./topology.ts";

export function node(
  name: string,
  options: {
    cpu?: string;
    memory?: string;
    pods?: string;
    labels?: Record<string, string>;
    taints?: coreV1.Taint[];
    unschedulable?: boolean;
    extraAllocatable?: Record<string, string>;
    images?: coreV1.ContainerImage[];
  } = {},
): coreV1.Node {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { "kubernetes.io/hostname": name, ...options.labels } },
    spec: {
      ...(options.taints ? { taints: options.taints } : {}),
      ...(options.unschedulable ? { unschedulable: true } : {}),
    },
    status: {
      allocatable: {
        cpu: options.cpu ?? "4",
        memory: options.memory ?? "8Gi",
        pods: options.pods ?? "110",
        ...options.extraAllocatable,
      },
      ...(options.images ? { images: options.images } : {}),
    },
  } as coreV1.Node;
}

export function pod(
  name: string,
  options: {
    requests?: Record<string, string>;
    hostPort?: number;
    spec?: Partial<coreV1.PodSpec>;
    image?: string;
  } = {},
): coreV1.Pod {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "default" },
    spec: {
      containers: [
        {
          name: "c",
          image: options.image ?? "example/c",
          ...(options.requests ? { resources: { requests: options.requests } } : {}),
          ...(options.hostPort
            ? { ports: [{ containerPort: 80, hostPort: options.hostPort }] }
            : {}),
        },
      ],
      ...options.spec,
    },
    status: { phase: "Pending" },
  } as coreV1.Pod;
}

export class BindingApi extends MemoryApi {
  override async create<T>(target: Target, object: object): Promise<T> {
    if (target.subresource !== "binding") return super.create<T>(target, object);
    this.beforeWrite?.("create", target);
    const at = { ...pods, namespace: target.namespace, name: target.name! };
    const found = await this.get<coreV1.Pod>(at);
    if (found.spec.nodeName)
      throw conflict(
        pods,
        at.name,
        `pod ${at.name} is already assigned to node "${found.spec.nodeName}"`,
      );
    if (found.status?.nominatedNodeName)
      await this.patch({ ...at, subresource: "status" }, "merge", {
        status: { nominatedNodeName: null },
      });
    const { resourceVersion: _, ...metadata } = found.metadata;
    await this.update(at, {
      ...found,
      metadata,
      spec: { ...found.spec, nodeName: (object as coreV1.Binding).target.name },
    });
    return object as T;
  }
}

/** An apiserver with these nodes, and a scheduler that runs on it. */
export const cluster = (...at: coreV1.Node[]) => clusterWith({}, ...at);

export async function clusterWith(options: Partial<SchedulerOptions>, ...at: coreV1.Node[]) {
  const api = new BindingApi();
  for (const n of at) await api.create(nodes, n);
  return await schedulerOn(api, options);
}

async function schedulerOn(api: BindingApi, options: Partial<SchedulerOptions>) {
  const scheduler = new Scheduler({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    random: () => 0,
    backoff: { initialBackoff: 20, maxBackoff: 100 },
    ...options,
  });
  await scheduler.start();
  const get = (name: string) => api.get<coreV1.Pod>({ ...pods, namespace: "default", name });
  return {
    api,
    scheduler,
    get,
    create: (p: coreV1.Pod) => api.create<coreV1.Pod>({ ...pods, namespace: "default" }, p),
    remove: (name: string) =>
      api.delete({ ...pods, namespace: "default", name }, { gracePeriodSeconds: 0 }),
    updateNode: (n: coreV1.Node) => api.update({ ...nodes, name: n.metadata.name! }, n),
    /** Waits until the pod is bound, and returns its node name. */
    bound: (name: string) =>
      until(`${name} to be bound`, async () => (await get(name)).spec.nodeName),
    /** Waits until the pod is unschedulable, and returns its PodScheduled condition. */
    refused: (name: string) =>
      until(`${name} to be refused`, async () =>
        (await get(name)).status?.conditions?.find(
          (c) => c.type === "PodScheduled" && c.status === "False",
        ),
      ),
    events: async () =>
      (await api.list<eventsV1.Event>(events)).items.map((e) => `${e.type} ${e.reason} ${e.note}`),
    [Symbol.asyncDispose]: () => scheduler.stop(),
  };
}

/** A gang, or a basic group if `minCount` is undefined. */
export const podGroup = (
  name: string,
  minCount: number | undefined,
  spec: Partial<scheduling.PodGroup["spec"]> = {},
): scheduling.PodGroup => ({
  apiVersion: "scheduling.k8s.io/v1beta1",
  kind: "PodGroup",
  metadata: { name, namespace: "default" },
  spec: { schedulingPolicy: minCount ? { gang: { minCount } } : { basic: {} }, ...spec },
});

/**
 * Pods from names such as "a1 a2@n0 web". One whose name ends in a digit is in the group that its
 * first letter names, and `@` binds it to a node. The label `app` is the first letter.
 */
export const podsNamed = (names: string, spec: Partial<coreV1.PodSpec> = {}, cpu = "1") =>
  names.split(" ").map((word): coreV1.Pod => {
    const [name = "", nodeName] = word.split("@");
    const app = name[0]!;
    const made = pod(name, {
      requests: { cpu },
      spec: {
        ...(/\d$/.test(name) && { schedulingGroup: { podGroupName: app } }),
        ...(nodeName && { nodeName }),
        ...spec,
      },
    });
    return { ...made, metadata: { ...made.metadata, labels: { app } } };
  });

/** The nodes n0, n1 and so on, in one zone. */
export const nodesOf = (count: number, cpu = "1"): coreV1.Node[] =>
  Array.from({ length: count }, (_, i) => node(`n${i}`, { cpu, labels: { zone: "x" } }));

export async function createAll(api: MemoryApi, objects: readonly KubeObject[]): Promise<void> {
  for (const object of objects) {
    const collection = [nodes, pods, podGroups].find(({ kind }) => kind === object.kind)!;
    await api.create({ ...collection, namespace: object.metadata.namespace }, object);
  }
}

/**
 * A scheduler with PodGroups and a simulated clock, which starts on these nodes, pods and groups.
 * It and its changes resolve once the scheduler has nothing left to do.
 */
export async function groupCluster(
  objects: readonly KubeObject[],
  options: Partial<SchedulerOptions> = {},
) {
  const clock = new SimulatedClock();
  const api = new BindingApi(clock);
  await createAll(api, objects);
  const c = await schedulerOn(api, {
    clock,
    featureGates: { GenericWorkload: true },
    log: { info() {}, warn() {}, error() {} },
    ...options,
  });
  await api.idle();
  const namesOf = (matches: (pod: coreV1.Pod) => unknown): string =>
    api
      .all<coreV1.Pod>(pods)
      .flatMap((each) => (matches(each) ? each.metadata.name! : []))
      .join(" ");
  return {
    ...c,
    async add(...more: KubeObject[]): Promise<void> {
      await createAll(api, more);
      await api.idle();
    },
    async remove(names: string): Promise<void> {
      for (const name of names.split(" ")) await c.remove(name);
      await api.idle();
    },
    async patch(name: string, patch: object): Promise<void> {
      const subresource = "status" in patch ? "status" : undefined;
      await api.patch({ ...pods, namespace: "default", name, subresource }, "merge", patch);
      await api.idle();
    },
    /** Lets the longest backoff pass. */
    async backOff(): Promise<void> {
      clock.advance(100);
      await api.idle();
    },
    placed: () => namesOf(({ spec }) => spec.nodeName),
    nominated: () => namesOf(({ status }) => status?.nominatedNodeName),
    evicted: () => namesOf(({ metadata }) => metadata.deletionTimestamp),
    whyPending: async (name: string) => condition(await c.get(name), "PodScheduled")?.message,
    verdict: async (name: string) =>
      condition(
        await api.get<scheduling.PodGroup>({ ...podGroups, namespace: "default", name }),
        INITIALLY_SCHEDULED,
      ),
    /** The number of attempts to schedule a group, by their result. */
    attempts: (): Record<string, number> =>
      Object.fromEntries(
        c.scheduler.metrics
          .text()
          .matchAll(/^scheduler_podgroup_schedule_attempts_total.*result="(\w+)"} (\d+)/gm)
          .map(([, result, count]) => [result, Number(count)]),
      ),
  };
}

/** The profile of a scheduler that has no configuration. */
export const defaultProfile: Profile = profilesOf(
  {},
  { plugins: [], handle: {} as Handle, gates: defaultGates },
).get("default-scheduler")!;

/** The weighted sum of the topology plugins' scores for each row, computed without the kernel. */
export function topologyScores(rules: TopologyRules | undefined, rows: Int32Array): number[] {
  const plugins = rules?.scoresByPlugin(rows) ?? [];
  return Array.from(rows, (_, i) =>
    plugins.reduce((sum, { weight, scores }) => sum + weight * scores[i]!, 0),
  );
}
