// A scenario is data: the steps that a user takes in one namespace, on nodes of its own.
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type { Kinds } from "../../../src/api/gen/kinds.ts";

/** Stands for the scenario's namespace, which is also the prefix of its cluster-scoped objects. */
export const SCOPE = "SCOPE";

export type Kind = keyof Kinds;

export type Step =
  | { do: "create"; kind: Kind; name: string; body: object }
  | { do: "patch"; kind: Kind; name: string; patch: object; subresource?: "status" }
  | { do: "delete"; kind: Kind; name: string; propagation?: "Orphan" | "Background" | "Foreground" }
  /** `nth` counts the pods in an order that is the same in both clusters, and wraps around. */
  | {
      do:
        | "deletePod"
        | "evictPod"
        | "failPod"
        | "unreadyPod"
        | "relabelPod"
        | "targetPod"
        | "targetPodLongAgo";
      nth: number;
    }
  /**
   * Upstream retries pending pods in an order that depends on timing, so scenarios keep at most
   * one.
   */
  | { do: "deletePendingPods" }
  /** The kubelets act this many times at most, and the clusters are compared after each. */
  | { do: "runKubelets"; times: number };

export interface Scenario {
  readonly family: string;
  /** Applied at once, before the first comparison. */
  readonly setup: readonly Step[];
  readonly steps: readonly Step[];
}

/** Seeded choices. */
export class Dice {
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** From `min` to `max`, inclusive. */
  int(min: number, max: number): number {
    return min + Math.floor(this.#random() * (max - min + 1));
  }

  pick<const T>(...values: readonly T[]): T {
    return values[this.int(0, values.length - 1)]!;
  }

  /** The value with this probability, else undefined. */
  maybe<T>(probability: number, value: T): T | undefined {
    return this.#random() < probability ? value : undefined;
  }
}

export const NODES = 3;
export const HOSTNAME = "kubernetes.io/hostname";
export const ZONE = "topology.kubernetes.io/zone";
export const nodeName = (index: number): string => `${SCOPE}-node${index}`;

export const create = (kind: Kind, name: string, body: object): Step => ({
  do: "create",
  kind,
  name,
  body,
});
export const patchSpec = (kind: Kind, name: string, spec: object): Step => ({
  do: "patch",
  kind,
  name,
  patch: { spec },
});

/** Node N has N of these. They break ties between scores, which upstream would break at random. */
const rankTaints = (index: number): object[] =>
  Array.from({ length: index }, (_, i) => ({ key: `rank${i}`, effect: "PreferNoSchedule" }));

export const setTaints = (index: number, taints: readonly object[]): Step =>
  patchSpec("v1/Node", nodeName(index), { taints: [...rankTaints(index), ...taints] });

export function createNode(
  index: number,
  allocatable: Record<string, string>,
  labels: Record<string, string | undefined> = {},
): Step {
  return create("v1/Node", nodeName(index), {
    metadata: {
      labels: {
        pool: SCOPE,
        [HOSTNAME]: nodeName(index),
        [ZONE]: `${SCOPE}-zone${index % 2}`,
        ...labels,
      },
    },
    spec: { taints: rankTaints(index) },
    status: { capacity: allocatable, allocatable, conditions: [{ type: "Ready", status: "True" }] },
  });
}

export function randomTaints(dice: Dice): object[] {
  const taint = (key: string): object => ({
    key,
    value: dice.pick("x", "y"),
    effect: dice.pick("NoSchedule", "NoExecute", "NoExecute"),
  });
  return dice.pick<string[]>([], ["a"], ["a"], ["b"], ["a", "b"]).map(taint);
}

/** A time limit is either over at once, or not within the test. */
export function randomTolerations(dice: Dice): coreV1.Toleration[] {
  return Array.from({ length: dice.int(0, 3) }, () => ({
    ...dice.pick<object>(
      { key: dice.pick("a", "b"), operator: "Exists" },
      { key: dice.pick("a", "b"), value: dice.pick("x", "y") },
    ),
    ...dice.pick<object>(
      {},
      { effect: "NoSchedule" },
      { effect: "NoExecute", tolerationSeconds: dice.pick(undefined, 0, -1, 86_400) },
    ),
  }));
}
