// Why an object does not serve: what was observed of it, and of the objects that it waits for.
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { type ObjectRef, refOf } from "../references/objects.ts";

/** How many lines of a log are shown. An error's message stands above its stack trace. */
export const LAST_LINES = 30;

export interface Fact {
  /** One word, such as the reason of an Event or of a condition. */
  readonly reason: string;
  /** What was observed. Absent if the report says it all. */
  readonly text?: string | undefined;
  /** A component's own words. */
  readonly report?: string | undefined;
  /** Set only for a missed deadline, a failed Job or pod, a crash loop, and requests that fail. */
  readonly isFailure?: boolean;
  /** The pod's log that may say more. Whoever shows the fact reads the lines. */
  readonly log?: { readonly container: string; readonly previous: boolean; lines?: string[] };
}

export interface Explanation {
  readonly object: ObjectRef;
  readonly verdict: "failed" | "in progress";
  /** What the object lacks, such as "0 of 2 pods are available". */
  readonly summary: string;
  readonly facts: readonly Fact[];
  /** The objects that it waits for. */
  readonly causes: readonly Explanation[];
  /** The same for the pods of one controller that wait for the same reasons. */
  readonly likeness?: string | undefined;
  /** Set for a pod that its controller has replaced, or is about to. It decides no verdict above it. */
  readonly isOutdated?: boolean;
}

export const hasFailed = ({ verdict }: Explanation): boolean => verdict === "failed";

/** The verdict is "failed" if a fact is a failure, or a cause has failed. */
export function explanationOf(
  object: KubeObject,
  summary: string,
  facts: readonly Fact[],
  causes: readonly Explanation[] = [],
): Explanation {
  const isFailed =
    facts.some(({ isFailure }) => isFailure) ||
    causes.some((cause) => hasFailed(cause) && !cause.isOutdated);
  const verdict = isFailed ? "failed" : "in progress";
  return { object: refOf(object), verdict, summary, facts, causes };
}

export const factOfEvent = ({ reason = "", message = "" }: core.Event): Fact => ({
  reason,
  report: message.replace("(combined from similar events): ", ""),
});

export const deletionFacts = ({ metadata: { finalizers = [] } }: KubeObject): Fact[] =>
  finalizers.map((name) => ({ reason: "Terminating", text: `Waits for the finalizer ${name}` }));

export const sentenceOf = ({ text, report }: Fact): string =>
  [text, report?.trim().replace(/:$/, "")].filter(Boolean).join(": ");

/** The explanations, each followed by its causes and theirs. */
export const withCauses = (explanations: readonly Explanation[]): Explanation[] =>
  explanations.flatMap((each) => [each, ...withCauses(each.causes)]);

/** One of each group of pods that are alike, with the size of the group. Failures come first. */
export function distinct(explanations: readonly Explanation[]): [Explanation, count: number][] {
  const sorted = explanations.toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)));
  const groups = Map.groupBy(sorted, (each) => each.likeness ?? each);
  return Array.from(groups.values(), (group) => [group[0]!, group.length]);
}

/** Like `withCauses`, with one of each group of pods that are alike. */
export const withDistinctCauses = (explanations: readonly Explanation[]): Explanation[] =>
  distinct(explanations).flatMap(([each]) => [each, ...withDistinctCauses(each.causes)]);
