// Scenarios for the scheduler, taint eviction and volume binding: single pods, one after the other.
import {
  create,
  createNode,
  type Dice,
  HOSTNAME,
  NODES,
  nodeName,
  patchSpec,
  randomTaints,
  randomTolerations,
  SCOPE,
  type Scenario,
  type Step,
  setTaints,
  ZONE,
} from "./scenario.ts";
import { disruptionBudget } from "./workloads.ts";

const app = (dice: Dice): Record<string, string> => ({ app: dice.pick("a", "b") });
const runKubelets: Step = { do: "runKubelets", times: 3 };

function nodes(dice: Dice): Step[] {
  return Array.from({ length: NODES }, (_, i) => {
    const allocatable = {
      cpu: dice.pick("2", "3", "4"),
      memory: dice.pick("2Gi", "4Gi", "7Gi"),
      pods: dice.pick("2", "110", "110"),
    };
    return createNode(i, allocatable, {
      disk: dice.pick("ssd", "hdd", undefined),
      size: String(dice.int(1, 3)),
    });
  });
}

export function createPod(dice: Dice, name: string, spec: object, container: object = {}): Step[] {
  const body = {
    metadata: { labels: app(dice) },
    spec: {
      nodeSelector: { pool: SCOPE },
      containers: [{ name: "c", image: "ok1", ...container }],
      ...spec,
    },
  };
  return [{ do: "deletePendingPods" }, create("v1/Pod", name, body), runKubelets];
}

const requests = (dice: Dice): object => ({
  resources: {
    requests: {
      cpu: dice.pick(undefined, "300m", "1", "1500m", "2"),
      memory: dice.pick(undefined, "500Mi", "1Gi", "2Gi"),
    },
  },
});

function affinity(dice: Dice): object {
  const nodeTerm = (): object => ({
    matchExpressions: [
      dice.pick<object>(
        { key: "disk", operator: dice.pick("In", "NotIn"), values: ["ssd"] },
        { key: "disk", operator: dice.pick("Exists", "DoesNotExist") },
        { key: "size", operator: dice.pick("Gt", "Lt"), values: ["2"] },
      ),
    ],
  });
  const podTerm = (): object => ({
    labelSelector: { matchLabels: app(dice) },
    topologyKey: dice.pick(HOSTNAME, ZONE, "disk"),
  });
  const ofPods = (): object => ({
    requiredDuringSchedulingIgnoredDuringExecution: dice.maybe(0.5, [podTerm()]),
    preferredDuringSchedulingIgnoredDuringExecution: dice.maybe(0.6, [
      { weight: dice.int(1, 100), podAffinityTerm: podTerm() },
    ]),
  });
  return {
    nodeAffinity: dice.maybe(0.35, {
      requiredDuringSchedulingIgnoredDuringExecution: dice.maybe(0.5, {
        nodeSelectorTerms: [nodeTerm(), nodeTerm()],
      }),
      preferredDuringSchedulingIgnoredDuringExecution: [1, 2].map(() => ({
        weight: dice.int(1, 100),
        preference: nodeTerm(),
      })),
    }),
    podAffinity: dice.maybe(0.3, ofPods()),
    podAntiAffinity: dice.maybe(0.3, ofPods()),
  };
}

function spread(dice: Dice, topologyKey: string): object {
  const isHard = dice.pick(true, false);
  return {
    topologyKey,
    maxSkew: dice.pick(1, 1, 2),
    whenUnsatisfiable: isHard ? "DoNotSchedule" : "ScheduleAnyway",
    minDomains: isHard ? dice.maybe(0.2, 3) : undefined,
    nodeTaintsPolicy: dice.maybe(0.4, "Honor"),
    ...dice.pick<object>(
      { labelSelector: { matchLabels: app(dice) } },
      { labelSelector: {}, matchLabelKeys: ["app"] },
    ),
  };
}

function constraints(dice: Dice): Scenario {
  const steps = Array.from({ length: dice.int(4, 7) }, (_, i): Step[] => {
    const spec = {
      affinity: affinity(dice),
      topologySpreadConstraints: [HOSTNAME, ZONE].flatMap(
        (key) => dice.maybe(0.3, spread(dice, key)) ?? [],
      ),
      initContainers: dice.maybe(0.2, [
        { name: "i", image: "ok1", restartPolicy: dice.maybe(0.5, "Always"), ...requests(dice) },
      ]),
    };
    const ports = dice.maybe(0.2, [
      { containerPort: 80, hostPort: 80, protocol: dice.pick("TCP", "TCP", "UDP") },
    ]);
    const node = dice.int(0, NODES - 1);
    const change = dice.pick<Step>(
      { do: "deletePod", nth: dice.int(0, 9) },
      setTaints(node, dice.maybe(0.7, [{ key: "a", effect: "NoSchedule" }]) ?? []),
      patchSpec("v1/Node", nodeName(node), { unschedulable: dice.pick(true, false) }),
    );
    return [
      ...createPod(dice, `p${i}`, spec, { ...requests(dice), ports }),
      ...(dice.maybe(0.25, [change, runKubelets]) ?? []),
    ];
  });
  return { family: "constraints", setup: nodes(dice), steps: steps.flat() };
}

function preemption(dice: Dice): Scenario {
  const classes = [0, 1, 2, 3].map((i) =>
    create("scheduling.k8s.io/v1/PriorityClass", `${SCOPE}-${i}`, {
      value: 100 * i - 100,
      preemptionPolicy: dice.maybe(0.1, "Never"),
    }),
  );
  const steps = Array.from({ length: dice.int(6, 8) }, (_, i) => {
    const apart = { labelSelector: { matchLabels: app(dice) }, topologyKey: HOSTNAME };
    const spec = {
      priorityClassName: `${SCOPE}-${i < 4 ? dice.int(0, 2) : dice.int(1, 3)}`,
      affinity: dice.maybe(0.2, {
        podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] },
      }),
    };
    return createPod(dice, `p${i}`, spec, {
      resources: { requests: { cpu: dice.pick("1", "1500m", "2", "3") } },
    });
  });
  return {
    family: "preemption",
    setup: [...nodes(dice), ...classes, disruptionBudget(dice, app(dice))],
    steps: steps.flat(),
  };
}

function taints(dice: Dice): Scenario {
  const node = (): number => dice.int(0, 1);
  const pods = [0, 1, 2, 3, 4].map((i) => {
    const image = dice.pick("ok1", "ok1", "exit0");
    const spec = {
      nodeName: nodeName(node()),
      restartPolicy: "Never",
      tolerations: randomTolerations(dice),
    };
    return create("v1/Pod", `p${i}`, { spec: { ...spec, containers: [{ name: "c", image }] } });
  });
  const steps = [0, 1, 2].flatMap(() => [
    setTaints(node(), randomTaints(dice)),
    ...(dice.maybe(0.6, [runKubelets]) ?? []),
  ]);
  const last = createPod(dice, "last", { tolerations: randomTolerations(dice) });
  return {
    family: "taints",
    setup: [...nodes(dice), ...pods],
    steps: [runKubelets, ...steps, ...last],
  };
}

function volumes(dice: Dice): Scenario {
  const storageClassName = `${SCOPE}-class`;
  const storageClass = create("storage.k8s.io/v1/StorageClass", storageClassName, {
    provisioner: dice.pick(
      "kubernetes.io/no-provisioner",
      "kubernetes.io/no-provisioner",
      "example.com/external",
    ),
    volumeBindingMode: dice.pick("Immediate", "WaitForFirstConsumer"),
  });
  const accessModes = (): string[] => [
    dice.pick("ReadWriteOnce", "ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany"),
  ];
  // The sizes differ, because upstream picks at random among equal volumes.
  const volume = (i: number): Step => {
    const term = {
      matchExpressions: [
        { key: HOSTNAME, operator: "In", values: [nodeName(dice.int(0, NODES - 1))] },
      ],
    };
    return create("v1/PersistentVolume", `${SCOPE}-volume${i}`, {
      metadata: { labels: app(dice) },
      spec: {
        storageClassName,
        accessModes: accessModes(),
        capacity: { storage: `${i + 1}Gi` },
        local: { path: "/data" },
        nodeAffinity: { required: { nodeSelectorTerms: [term] } },
      },
    });
  };
  const steps = [0, 1].flatMap((i): Step[] => {
    const spec = {
      storageClassName,
      accessModes: accessModes(),
      resources: { requests: { storage: dice.pick("1Gi", "2Gi", "3Gi") } },
      selector: dice.maybe(0.2, { matchLabels: app(dice) }),
    };
    const claimName = `claim${dice.int(0, i)}`;
    const deletion = dice.pick<Step>(
      { do: "deletePod", nth: i },
      { do: "delete", kind: "v1/PersistentVolumeClaim", name: claimName },
      { do: "delete", kind: "v1/PersistentVolume", name: `${SCOPE}-volume${dice.int(0, 3)}` },
    );
    return [
      create("v1/PersistentVolumeClaim", `claim${i}`, { spec }),
      ...createPod(dice, `p${i}`, {
        volumes: [{ name: "data", persistentVolumeClaim: { claimName } }],
      }),
      deletion,
      runKubelets,
    ];
  });
  return {
    family: "volumes",
    setup: [...nodes(dice), storageClass],
    steps: [...[0, 1, 2, 3].map(volume), ...steps],
  };
}

export const placementScenarios: readonly ((dice: Dice) => Scenario)[] = [
  constraints,
  preemption,
  taints,
  volumes,
];
