// Workloads of upstream's test/integration/scheduler_perf, and two of mixed templates.
import type * as coreV1 from "../../src/api/gen/core/v1.ts";

export interface Workload {
  name: string;
  nodes: number;
  /** Nodes are spread evenly over the zones; 0 for no zone label. */
  zones: number;
  /** The number of initial pods. */
  before: number;
  measured: number;
  /** The target in pods per second: ten times the threshold of upstream's CI; 0 for none. */
  aim: number;
  labels?: Record<string, string>;
  spec?: Partial<coreV1.PodSpec>;
  /** A Service selects the pods. */
  service?: boolean;
  /** Per-pod overrides. `i` counts the initial pods first. */
  each?: (i: number) => Pick<Workload, "labels" | "spec"> & { namespace?: string };
  /** The background activity during scheduling. */
  meanwhile?: "preemptors" | "unschedulable" | "churn" | "gated";
  /**
   * Pods a second that are created while the scheduler runs, on an apiserver only. Without it, all
   * are pending when it starts.
   */
  arrival?: number;
  /** The pods form gangs of this size. It runs on an apiserver only. */
  gang?: number;
  /** The run fails unless pods are preempted. */
  preempts?: boolean;
}

const ZONE = "topology.kubernetes.io/zone";
const HOST = "kubernetes.io/hostname";

const term = (color: string, topologyKey: string): coreV1.PodAffinityTerm => ({
  topologyKey,
  labelSelector: { matchLabels: { color } },
  namespaces: ["sched-0", "sched-1"],
});
const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution";
const weighted = (color: string) => ({
  [PREFERRED]: [{ weight: 1, podAffinityTerm: term(color, HOST) }],
});
const spread = (
  whenUnsatisfiable: coreV1.TopologySpreadConstraint["whenUnsatisfiable"],
  color = "blue",
): Partial<coreV1.PodSpec> => ({
  topologySpreadConstraints: [
    { maxSkew: 5, topologyKey: ZONE, whenUnsatisfiable, labelSelector: { matchLabels: { color } } },
  ],
});
const zoned: coreV1.NodeAffinity = {
  [REQUIRED]: {
    nodeSelectorTerms: [
      { matchExpressions: [{ key: ZONE, operator: "In", values: ["zone1", "zone2"] }] },
    ],
  },
};

const named = (name: string): coreV1.NodeAffinity => ({
  [REQUIRED]: {
    nodeSelectorTerms: [
      { matchFields: [{ key: "metadata.name", operator: "In", values: [name] }] },
    ],
  },
});
const antiAffinity = {
  labels: { color: "green" },
  spec: { affinity: { podAntiAffinity: { [REQUIRED]: [term("green", HOST)] } } },
};
const affinity = {
  labels: { color: "blue" },
  spec: { affinity: { podAffinity: { [REQUIRED]: [term("blue", ZONE)] } } },
};
const preferredAffinity = {
  labels: { color: "red" },
  spec: { affinity: { podAffinity: weighted("red") } },
};
const preferredAntiAffinity = {
  labels: { color: "yellow" },
  spec: { affinity: { podAntiAffinity: weighted("yellow") } },
};
const requesting = (cpu: string): coreV1.Container[] => [
  { name: "c", image: "pause", resources: { requests: { cpu, memory: "500Mi" } } },
];
/** There is no kubelet to finish a graceful deletion. */
const evictable = { priority: 0, terminationGracePeriodSeconds: 0 };
/** Four of these fill a node, and a preemptor evicts three. */
const lowPriority: Partial<coreV1.PodSpec> = { ...evictable, containers: requesting("900m") };
const highPriority: Partial<coreV1.PodSpec> = { priority: 10, containers: requesting("3") };

/**
 * Fifty applications take turns, so that no pod is like the one before it. Each has its own size,
 * and one of five kinds of constraint.
 */
function mixed(i: number): Pick<Workload, "labels" | "spec"> {
  const n = i % 50;
  const color = `color-${n}`;
  const constraints: Partial<coreV1.PodSpec>[] = [
    {},
    { affinity: { nodeAffinity: zoned } },
    spread("DoNotSchedule", color),
    { affinity: { podAntiAffinity: { [REQUIRED]: [term(color, HOST)] } } },
    { affinity: { podAntiAffinity: weighted(color) } },
  ];
  return {
    labels: { color },
    spec: { containers: requesting(`${50 + 5 * n}m`), ...constraints[n % 5] },
  };
}

const of = (
  name: string,
  before: number,
  measured: number,
  aim: number,
  more: Partial<Workload> = {},
): Workload => ({
  name,
  nodes: 5000,
  zones: 0,
  before,
  measured,
  aim,
  ...more,
});

export const workloads: readonly Workload[] = [
  of("SchedulingBasic", 5000, 50_000, 30_000),
  of("SchedulingBasic/10000Pods", 1000, 10_000, 6800),
  of("SchedulingDaemonset", 0, 30_000, 11_000, {
    nodes: 15_000,
    each: (i) => ({ spec: { affinity: { nodeAffinity: named(`node-${i % 15_000}`) } } }),
  }),
  of("PreemptionBasic", 4000, 1000, 0, {
    nodes: 1000,
    each: (i) => ({ spec: i < 4000 ? lowPriority : highPriority }),
    arrival: Number.POSITIVE_INFINITY,
    preempts: true,
  }),
  of("PreemptionAsync", 20_000, 5000, 5700, {
    each: (i) => ({ spec: i < 20_000 ? lowPriority : evictable }),
    meanwhile: "preemptors",
    preempts: true,
  }),
  of("Unschedulable", 20_000, 10_000, 6000, { meanwhile: "unschedulable" }),
  of("SchedulingWithMixedChurn", 0, 10_000, 7100, { meanwhile: "churn" }),
  of("SchedulingWhileGated", 0, 20_000, 9100, { nodes: 1, meanwhile: "gated" }),
  of("SchedulingNodeAffinity", 5000, 10_000, 2200, {
    zones: 1,
    spec: { affinity: { nodeAffinity: zoned } },
  }),
  of("TopologySpreading", 5000, 5000, 4600, {
    zones: 3,
    labels: { color: "blue" },
    spec: spread("DoNotSchedule"),
  }),
  of("PreferredTopologySpreading", 5000, 5000, 3400, {
    zones: 3,
    labels: { color: "blue" },
    spec: spread("ScheduleAnyway"),
  }),
  of("DefaultTopologySpreading", 5000, 50_000, 1600, {
    zones: 3,
    labels: { color: "blue" },
    service: true,
  }),
  of("SchedulingPodAntiAffinity", 1000, 2000, 600, antiAffinity),
  of("SchedulingPodAffinity", 5000, 5000, 350, { zones: 1, ...affinity }),
  of("SchedulingPreferredPodAffinity", 5000, 5000, 900, preferredAffinity),
  of("SchedulingPreferredPodAntiAffinity", 5000, 5000, 900, preferredAntiAffinity),
  of("MixedSchedulingBasePod", 10_000, 5000, 1400, {
    zones: 1,
    each: (i) =>
      i < 10_000
        ? [{}, affinity, antiAffinity, preferredAffinity, preferredAntiAffinity][
            Math.floor(i / 2000)
          ]!
        : {},
  }),
  of("SchedulingRequiredPodAntiAffinityWithNSSelector", 4000, 2000, 240, {
    nodes: 6000,
    labels: { color: "green" },
    spec: {
      affinity: {
        podAntiAffinity: {
          [REQUIRED]: [
            {
              ...term("green", HOST),
              namespaces: [],
              namespaceSelector: { matchLabels: { team: "devops" } },
            },
          ],
        },
      },
    },
    each: (i) => ({ namespace: `ns-${i % 100}` }),
  }),
  of("Gangs", 0, 5000, 0, {
    gang: 1000,
    each: (i) => ({ spec: { schedulingGroup: { podGroupName: `gang-${Math.floor(i / 1000)}` } } }),
  }),
  of("MixedTemplates", 3000, 2000, 0, { nodes: 1000, zones: 3, each: mixed }),
  of("MixedTemplatesArriving", 3000, 1500, 0, { nodes: 1000, zones: 3, each: mixed, arrival: 100 }),
];
