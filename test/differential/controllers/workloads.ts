// Scenarios for the workload controllers. Pods are pinned to a node, because
// upstream picks at random among equal pods when it scales down.
import {
  create,
  createNode,
  type Dice,
  HOSTNAME,
  type Kind,
  NODES,
  nodeName,
  patchSpec,
  randomTaints,
  randomTolerations,
  SCOPE,
  type Scenario,
  type Step,
  setTaints,
} from "./scenario.ts";

const NAME = "web";
const labels = { app: NAME };
const selector = { matchLabels: labels };
const pinned = { [HOSTNAME]: nodeName(0) };

interface Workload {
  kind: Kind;
  spec(dice: Dice): object;
  /** One of the changes that are particular to this kind. */
  change(dice: Dice): Step;
  /** What may happen to its pods. */
  podEvents: readonly Extract<Step, { nth: number }>["do"][];
}

/** The image says how the pod behaves: see kubelet.ts. */
const container = (image: string): object => ({
  name: "c",
  image,
  ports: [{ name: "http", containerPort: 80 }],
});
const serverImage = (dice: Dice): string =>
  dice.pick("ok1", "ok2", "ok3", "ok4", "missing", "unready");

function template(dice: Dice, image: string, spec: object): object {
  return {
    metadata: { labels },
    spec: { containers: [container(image)], tolerations: randomTolerations(dice), ...spec },
  };
}

const rollOut = (kind: Kind, dice: Dice): Step =>
  patchSpec(kind, NAME, { template: { spec: { containers: [container(serverImage(dice))] } } });
const scale = (kind: Kind, dice: Dice): Step => patchSpec(kind, NAME, { replicas: dice.int(0, 5) });
const firstImage = (dice: Dice): string => dice.pick("ok1", "ok1", "ok1", "missing", "unready");
const everyPodEvent = ["deletePod", "evictPod", "failPod", "unreadyPod", "relabelPod"] as const;

const deployment: Workload = {
  kind: "apps/v1/Deployment",
  podEvents: everyPodEvent,
  spec: (dice) => ({
    selector,
    replicas: dice.int(1, 5),
    revisionHistoryLimit: dice.pick(0, 1, 10),
    strategy: dice.pick<object>(
      { type: "Recreate" },
      {
        rollingUpdate: {
          maxSurge: dice.pick<number | string>(1, 2, "25%", "100%"),
          maxUnavailable: dice.pick<number | string>(0, 1, "50%"),
        },
      },
      { rollingUpdate: { maxSurge: 0, maxUnavailable: dice.pick<number | string>(1, 2, "10%") } },
    ),
    template: template(dice, firstImage(dice), { nodeSelector: pinned }),
  }),
  change(dice) {
    const { kind } = this;
    return dice.pick(
      rollOut(kind, dice),
      rollOut(kind, dice),
      scale(kind, dice),
      patchSpec(kind, NAME, { paused: dice.pick(true, false) }),
    );
  },
};

const replicaSet: Workload = {
  kind: "apps/v1/ReplicaSet",
  podEvents: everyPodEvent,
  spec: (dice) => ({
    selector,
    replicas: dice.int(1, 4),
    template: template(dice, firstImage(dice), { nodeSelector: pinned }),
  }),
  change(dice) {
    return dice.pick(
      scale(this.kind, dice),
      patchSpec(this.kind, NAME, { minReadySeconds: dice.pick(0, 1e9) }),
    );
  },
};

const statefulSetStrategy = (dice: Dice): object =>
  dice.maybe(0.2, { type: "OnDelete", rollingUpdate: null }) ?? {
    type: "RollingUpdate",
    rollingUpdate: {
      partition: dice.pick(0, 0, 0, 1, 2),
      maxUnavailable: dice.pick<number | string>(1, 2, "50%"),
    },
  };
const retention = (dice: Dice): object => ({
  whenDeleted: dice.pick("Retain", "Delete"),
  whenScaled: dice.pick("Retain", "Delete"),
});

const statefulSet: Workload = {
  kind: "apps/v1/StatefulSet",
  podEvents: ["deletePod", "evictPod", "failPod", "unreadyPod"],
  spec: (dice) => ({
    selector,
    serviceName: NAME,
    replicas: dice.int(1, 4),
    ordinals: dice.maybe(0.2, { start: dice.int(1, 3) }),
    revisionHistoryLimit: dice.pick(0, 1, 10),
    podManagementPolicy: dice.pick("OrderedReady", "Parallel", "Parallel"),
    updateStrategy: statefulSetStrategy(dice),
    persistentVolumeClaimRetentionPolicy: retention(dice),
    volumeClaimTemplates: dice.maybe(0.4, [
      {
        metadata: { name: "data" },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
      },
    ]),
    // With a node name, pods start although no volume is bound.
    template: template(dice, firstImage(dice), { nodeName: nodeName(0) }),
  }),
  change(dice) {
    const spec = dice.pick<object>(
      { updateStrategy: statefulSetStrategy(dice) },
      { ordinals: { start: dice.int(0, 2) } },
      { persistentVolumeClaimRetentionPolicy: retention(dice) },
    );
    return dice.pick(
      rollOut(this.kind, dice),
      rollOut(this.kind, dice),
      scale(this.kind, dice),
      patchSpec(this.kind, NAME, spec),
    );
  },
};

const daemonSet: Workload = {
  kind: "apps/v1/DaemonSet",
  podEvents: ["deletePod", "evictPod", "unreadyPod", "relabelPod"],
  spec(dice) {
    const revisionHistoryLimit = dice.pick(0, 1, 10);
    // Upstream picks the nodes of a partial rollout at random, so every node is updated at once.
    const inPlace = {
      rollingUpdate: { maxUnavailable: dice.pick<number | string>(NODES, "100%") },
    };
    const surging = {
      rollingUpdate: { maxUnavailable: 0, maxSurge: dice.pick<number | string>(NODES, "100%") },
    };
    const updateStrategy = dice.pick<object>({ type: "OnDelete" }, inPlace, surging);
    const image = firstImage(dice);
    // A surging DaemonSet replaces a terminating pod at once, so pods whose toleration is over
    // would be evicted without end.
    const tolerations = randomTolerations(dice).filter(
      ({ tolerationSeconds = 1 }) => updateStrategy !== surging || tolerationSeconds > 0,
    );
    const spec = {
      containers: [container(image)],
      tolerations,
      nodeSelector: { pool: SCOPE, daemon: "yes" },
    };
    return {
      selector,
      revisionHistoryLimit,
      updateStrategy,
      template: { metadata: { labels }, spec },
    };
  },
  change(dice) {
    const node = dice.int(0, NODES - 1);
    const relabel = { metadata: { labels: { daemon: dice.pick("yes", null) } } };
    const ofNode = dice.pick<Step>(
      { do: "patch", kind: "v1/Node", name: nodeName(node), patch: relabel },
      setTaints(node, randomTaints(dice)),
    );
    return dice.pick<Step>(rollOut(this.kind, dice), ofNode);
  },
};

const job: Workload = {
  kind: "batch/v1/Job",
  podEvents: ["failPod", "failPod", "unreadyPod"],
  spec(dice) {
    const isIndexed = dice.pick(true, false);
    const completions = isIndexed ? dice.int(1, 4) : dice.pick(undefined, 1, 3, 4);
    const perIndex = isIndexed
      ? dice.maybe(0.5, {
          backoffLimitPerIndex: dice.int(0, 1),
          maxFailedIndexes: dice.maybe(0.5, 1),
        })
      : undefined;
    const rule = {
      action: dice.pick("FailJob", "Ignore", "Count", perIndex ? "FailIndex" : "Count"),
      onExitCodes: { operator: dice.pick("In", "NotIn"), values: [dice.pick(1, 137)] },
    };
    const podFailurePolicy = dice.maybe(0.4, { rules: [rule] });
    const image = dice.pick(
      "exit0",
      "exit0",
      "exit1",
      "ok1",
      "missing",
      isIndexed ? "exit-by-index" : "exit0",
    );
    return {
      completions,
      parallelism: dice.int(1, 3),
      completionMode: isIndexed ? "Indexed" : "NonIndexed",
      backoffLimit: dice.pick(0, 1, 3),
      ...perIndex,
      podFailurePolicy,
      podReplacementPolicy: podFailurePolicy
        ? undefined
        : dice.pick("Failed", "TerminatingOrFailed"),
      successPolicy: isIndexed
        ? dice.maybe(0.3, {
            rules: [dice.pick<object>({ succeededCount: 1 }, { succeededIndexes: "0" })],
          })
        : undefined,
      suspend: dice.maybe(0.2, true),
      template: template(dice, image, { nodeSelector: pinned, restartPolicy: "Never" }),
    };
  },
  change(dice) {
    return patchSpec(
      this.kind,
      NAME,
      dice.pick<object>(
        { suspend: true },
        { suspend: false },
        { suspend: false },
        { parallelism: 4 },
      ),
    );
  },
};

function service(dice: Dice, minor: number): Step {
  return create("v1/Service", NAME, {
    spec: {
      selector: labels,
      ports: [
        {
          name: "web",
          port: 80,
          targetPort: dice.pick<number | string>(8080, "http", "absent"),
          appProtocol: dice.maybe(0.3, "http"),
        },
        ...(dice.maybe(0.6, [{ name: "metrics", port: 81, targetPort: 9090 }]) ?? []),
      ],
      clusterIP: dice.maybe(0.4, "None"),
      publishNotReadyAddresses: dice.maybe(0.3, true),
      trafficDistribution: dice.pick(
        undefined,
        "PreferClose",
        minor >= 34 ? "PreferSameNode" : undefined,
      ),
    },
  });
}

export function disruptionBudget(dice: Dice, matchLabels: object): Step {
  const limit = {
    [dice.pick("minAvailable", "maxUnavailable")]: dice.pick<number | string>(
      0,
      1,
      2,
      "50%",
      "100%",
    ),
  };
  const spec = {
    selector: { matchLabels },
    unhealthyPodEvictionPolicy: dice.maybe(0.3, "AlwaysAllow"),
    ...limit,
  };
  return create("policy/v1/PodDisruptionBudget", "budget", { spec });
}

/** Low limits would make controllers retry with a growing backoff, so these only count. */
function quota(dice: Dice): Step {
  const scopes = dice.pick(undefined, ["BestEffort"], ["NotTerminating"], ["Terminating"]);
  const hard = scopes
    ? { pods: "99" }
    : { pods: "99", "count/pods": "99", services: "9", "requests.storage": "99Gi" };
  return create("v1/ResourceQuota", "quota", { spec: { hard, scopes } });
}

const podOnAbsentNode: readonly Step[] = [
  create("v1/Service", "stray", { spec: { selector: { app: "stray" }, ports: [{ port: 80 }] } }),
  create("v1/Pod", "stray", {
    metadata: { labels: { app: "stray" } },
    spec: { nodeName: nodeName(NODES), containers: [container("ok1")] },
  }),
  { do: "runKubelets", times: 2 },
];

const rolloutThatEndsPaused: readonly Step[] = [
  create(deployment.kind, "paused", {
    spec: {
      selector: { matchLabels: { app: "paused" } },
      template: {
        metadata: { labels: { app: "paused" } },
        spec: { nodeSelector: pinned, containers: [container("ok1")] },
      },
    },
  }),
  { do: "runKubelets", times: 8 },
  patchSpec(deployment.kind, "paused", { template: { spec: { containers: [container("ok2")] } } }),
  patchSpec(deployment.kind, "paused", { paused: true }),
  { do: "runKubelets", times: 2 },
];

function scenarioOf(workload: Workload, dice: Dice, minor: number): Scenario {
  const { kind } = workload;
  const run = (): Step => ({ do: "runKubelets", times: dice.pick(1, 1, 2, 8) });
  const first = create(kind, NAME, { spec: workload.spec(dice) });
  const steps: Step[] = [first, run()];
  for (let left = dice.int(2, 4); left > 0; left--) {
    const podEvent: Step = { do: dice.pick(...workload.podEvents), nth: dice.int(0, 9) };
    steps.push(dice.pick(workload.change(dice), workload.change(dice), podEvent));
    if (dice.maybe(0.75, true)) steps.push(run());
  }
  // Only its pods have names that are the same in both clusters.
  if (workload === statefulSet)
    steps.push({ do: dice.pick("targetPod", "targetPodLongAgo"), nth: 0 });
  const propagation = dice.maybe(0.5, dice.pick("Orphan", "Background", "Foreground"));
  if (propagation) steps.push({ do: "delete", kind, name: NAME, propagation }, run());
  // The new owner adopts what the old one left.
  if (propagation === "Orphan" && workload !== job) steps.push(first, run());
  // Random steps do not lead to these states.
  if (workload === deployment) steps.push(...rolloutThatEndsPaused);
  if (workload === replicaSet) steps.push(...podOnAbsentNode);
  const nodes = Array.from({ length: workload === daemonSet ? NODES : 1 }, (_, i) =>
    createNode(i, { pods: "110" }, { daemon: "yes" }),
  );
  const beside = [
    dice.maybe(0.3, service(dice, minor)),
    dice.maybe(0.3, disruptionBudget(dice, labels)),
    dice.maybe(0.15, quota(dice)),
  ];
  return {
    family: kind.split("/").at(-1)!,
    setup: [...nodes, ...beside.flatMap((step) => step ?? [])],
    steps,
  };
}

export const workloadScenarios: readonly ((dice: Dice, minor: number) => Scenario)[] = [
  deployment,
  statefulSet,
  daemonSet,
  job,
  replicaSet,
].map((workload) => (dice, minor) => scenarioOf(workload, dice, minor));
