// A compiled stage: its selector, weight, delay and steps.
import type { KubeObject } from "../../api/object.ts";
import type { PatchType } from "../../client/transport.ts";
import type { StageEvent } from "./types.ts";

export type Step =
  | { type: "event"; event: StageEvent }
  /** `updateFinalizers` maps the current finalizers to the new ones. */
  | { type: "finalizers"; updateFinalizers: (present: readonly string[]) => readonly string[] }
  | { type: "patch"; patchType: PatchType; body: unknown; subresource?: string }
  /** Creates or changes another object. */
  | {
      type: "apply";
      patchType: "apply" | "merge" | "strategic";
      object: KubeObject;
      subresource?: string;
    }
  | { type: "delete" };

/** The values that a stage's templates can use. */
export interface StageContext {
  /** Now, as RFC 3339. */
  readonly now: string;
  /** The node's InternalIP, if it has one. */
  nodeIp(node: string): string | undefined;
  /** Allocates a pod IP, or returns the node's IP for a hostNetwork pod. */
  podIp(pod: { node: string; hostNetwork: boolean; uid: string }): string | undefined;
}

export interface StageRule {
  readonly name: string;
  /** "v1/Pod", "apps/v1/Deployment" */
  readonly kind: string;
  matches(object: KubeObject): boolean;
  /** Undefined if `weightFrom` yields no number. */
  weight(object: KubeObject): number | undefined;
  /** In milliseconds. `random` returns numbers in [0, 1). */
  delay(object: KubeObject, now: number, random: () => number): number;
  /** Whether the next stage is matched at once, without waiting for the watch event. */
  readonly immediateNextStage: boolean;
  steps(object: KubeObject, context: StageContext): Step[];
}

/** Picks one of the matching stages at random, by weight. */
export function matchStage(
  rules: readonly StageRule[],
  object: KubeObject,
  random: () => number,
): StageRule | undefined {
  const matching = rules.filter((rule) => rule.matches(object));
  if (matching.length < 2) return matching[0];
  const weighted = matching.map((rule) => ({ rule, weight: rule.weight(object) }));
  const total = weighted.reduce((sum, { weight = 0 }) => sum + weight, 0);
  if (total === 0) {
    const withWeight = weighted.filter((w) => w.weight !== undefined);
    const candidates = withWeight.length > 0 ? withWeight : weighted;
    return candidates[Math.floor(random() * candidates.length)]!.rule;
  }
  let rest = random() * total;
  for (const { rule, weight = 0 } of weighted) {
    rest -= weight;
    if (weight > 0 && rest < 0) return rule;
  }
  return undefined;
}
