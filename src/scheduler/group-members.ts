// Which pods each PodGroup has, and whether it can be scheduled at all.
import type * as core from "../api/gen/core/v1.ts";
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import { groupKeyOf, minCountOf } from "../api/rules/pod-groups.ts";
import { isTerminal } from "../api/rules/pods.ts";
import type { Lister } from "../client/store.ts";
import type { Cache, PlacedPod } from "./cache.ts";
import { podKey } from "./pod-info.ts";
import { singleVictimsOf, startOf, type VictimsOf } from "./victims.ts";

export class GroupMembers {
  readonly #groups: Pick<Lister<scheduling.PodGroup>, "get">;
  readonly #cache: Cache;
  /** The keys of the pods that have not finished, by the key of their group. */
  readonly #members = new Map<string, Set<string>>();

  constructor(groups: Pick<Lister<scheduling.PodGroup>, "get">, cache: Cache) {
    this.#groups = groups;
    this.#cache = cache;
  }

  setPod(pod: core.Pod): void {
    const key = groupKeyOf(pod);
    if (key === undefined) return;
    if (isTerminal(pod)) this.removePod(pod);
    else this.#members.getOrInsertComputed(key, () => new Set()).add(podKey(pod));
  }

  removePod(pod: core.Pod): void {
    const key = groupKeyOf(pod) ?? "";
    const members = this.#members.get(key);
    members?.delete(podKey(pod));
    if (members?.size === 0) this.#members.delete(key);
  }

  group(key: string): scheduling.PodGroup | undefined {
    return this.#groups.get(key);
  }

  podKeys(key: string): ReadonlySet<string> {
    return this.#members.get(key) ?? new Set();
  }

  /** The members that are bound, or being bound. */
  placed(key: string): PlacedPod[] {
    return [...this.podKeys(key)].flatMap((pod) => this.#cache.placement(pod) ?? []);
  }

  /** The gangs that have some of their pods on nodes, but not enough. */
  partlyPlaced(): string[] {
    return [...this.#members.keys()].filter((key) => {
      const group = this.group(key);
      const { length } = this.placed(key);
      return group && length > 0 && length < minCountOf(group);
    });
  }

  /** What must appear before the group is tried, if anything. */
  missing(key: string): string | undefined {
    const group = this.group(key);
    if (!group) return `the PodGroup ${key} does not exist`;
    const { size } = this.podKeys(key);
    const wanted = minCountOf(group);
    return size < wanted
      ? `the PodGroup ${key} has ${size} of the ${wanted} pods that it needs`
      : undefined;
  }

  /** A member has its group's priority, and may take the other members with it. */
  readonly victimsOf: VictimsOf = (nodes, below) => {
    const whole = new Set<string>();
    const victims = singleVictimsOf(nodes, Number.POSITIVE_INFINITY).flatMap((single) => {
      const { info } = single.pods[0]!;
      const key = groupKeyOf(info.pod);
      const group = key && this.group(key);
      if (!group) return { ...single, isInGroup: key !== undefined };
      const { priority = 0, disruptionMode } = group.spec;
      if (!disruptionMode?.all) return { ...single, priority, isInGroup: true };
      // A pod that is only nominated has no place in the cache, and a higher priority anyway.
      if (whole.has(key) || !this.#cache.placement(info.key)) return [];
      whole.add(key);
      const pods = this.placed(key);
      const start = pods.map((placed) => startOf(placed.info)).sort()[0] ?? single.start;
      return { pods, priority, isInGroup: true, start };
    });
    return victims.filter(({ priority }) => priority < below);
  };
}

/** Upstream's error for members that disagree with each other or with their group. */
export function inconsistency(
  group: scheduling.PodGroup,
  pods: readonly core.Pod[],
): string | undefined {
  const policyOf = ({ spec }: core.Pod): string => spec.preemptionPolicy ?? "PreemptLowerPriority";
  const first = pods[0]!;
  const same = "all pods in a single pod group should have the same";
  const { priority: wanted = 0 } = group.spec;
  for (const pod of pods) {
    const { schedulerName, priority = 0 } = pod.spec;
    if (schedulerName !== first.spec.schedulerName)
      return `${same} .spec.schedulerName set, got: "${schedulerName}" and "${first.spec.schedulerName}"`;
    if (priority !== wanted)
      return `${same} priority as the pod group's priority, got ${priority} and ${wanted}`;
    if (policyOf(pod) !== policyOf(first))
      return `${same} preemption policy, got ${policyOf(pod)} and ${policyOf(first)}`;
  }
  return undefined;
}
