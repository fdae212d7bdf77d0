// Parses a pod's podAffinity and podAntiAffinity terms, once per version of the pod.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { type LabelMatcher, labelMatcher, selectsAll } from "../api/rules/label-matcher.ts";
import type { Labels } from "../api/rules/selectors.ts";

export interface AffinityTerm {
  /** Terms with the same key match the same pods. */
  readonly key: string;
  readonly topologyKey: string;
  readonly namespaces: ReadonlySet<string>;
  /**
   * Matches a namespace's labels against the term's namespaceSelector. Undefined if the term has no
   * namespaceSelector.
   */
  readonly matchesNamespaceLabels: LabelMatcher | undefined;
  readonly matchesAllNamespaces: boolean;
  readonly selector: coreV1.PodAffinityTerm["labelSelector"];
  readonly matchesPodLabels: LabelMatcher;
}

export interface WeightedTerm {
  readonly term: AffinityTerm;
  /** Negative for anti-affinity. */
  readonly weight: number;
}

/** A term of an existing pod, as it applies to incoming pods. */
export interface ExistingPodTerm extends WeightedTerm {
  readonly key: string;
  /** Whether the term excludes the existing pod's domain for the incoming pods that match it. */
  readonly isRequiredAntiAffinity: boolean;
  /** Whether the term is scored with the hardPodAffinityWeight of the incoming pod's profile. */
  readonly isRequiredAffinity: boolean;
}

export interface AffinityTerms {
  readonly requiredAffinity: readonly AffinityTerm[];
  readonly requiredAntiAffinity: readonly AffinityTerm[];
  readonly preferred: readonly WeightedTerm[];
  readonly asExistingPod: readonly ExistingPodTerm[];
}

function parse(term: coreV1.PodAffinityTerm, pod: coreV1.Pod): AffinityTerm {
  const { namespaceSelector, labelSelector, topologyKey } = term;
  const named = term.namespaces ?? [];
  const namespaces =
    named.length === 0 && !namespaceSelector ? [pod.metadata.namespace!] : [...named].sort();
  return {
    key: JSON.stringify([namespaces, namespaceSelector, labelSelector]),
    topologyKey,
    namespaces: new Set(namespaces),
    matchesNamespaceLabels: namespaceSelector && labelMatcher(namespaceSelector),
    matchesAllNamespaces: selectsAll(namespaceSelector),
    selector: labelSelector,
    matchesPodLabels: labelMatcher(labelSelector),
  };
}

/** Returns undefined if the pod has no terms. */
export function affinityTerms(pod: coreV1.Pod): AffinityTerms | undefined {
  const { podAffinity, podAntiAffinity } = pod.spec.affinity ?? {};
  if (!podAffinity && !podAntiAffinity) return undefined;
  const required = (affinity: coreV1.PodAffinity | coreV1.PodAntiAffinity | undefined) =>
    (affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).map((t) => parse(t, pod));
  const preferred = (
    affinity: coreV1.PodAffinity | coreV1.PodAntiAffinity | undefined,
    sign: number,
  ) =>
    (affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map((w) => ({
      term: parse(w.podAffinityTerm, pod),
      weight: sign * w.weight,
    }));
  const requiredAffinity = required(podAffinity);
  const requiredAntiAffinity = required(podAntiAffinity);
  const weighted = [...preferred(podAffinity, 1), ...preferred(podAntiAffinity, -1)];
  if (requiredAffinity.length + requiredAntiAffinity.length + weighted.length === 0)
    return undefined;
  const existingTerm = (
    term: AffinityTerm,
    weight: number,
    required?: "anti-affinity" | "affinity",
  ): ExistingPodTerm => ({
    key: JSON.stringify([term.key, term.topologyKey, weight, required]),
    term,
    weight,
    isRequiredAntiAffinity: required === "anti-affinity",
    isRequiredAffinity: required === "affinity",
  });
  return {
    requiredAffinity,
    requiredAntiAffinity,
    preferred: weighted,
    asExistingPod: [
      ...requiredAffinity.map((t) => existingTerm(t, 0, "affinity")),
      ...requiredAntiAffinity.map((t) => existingTerm(t, 0, "anti-affinity")),
      ...weighted.map((w) => existingTerm(w.term, w.weight)),
    ],
  };
}

/**
 * Whether a pod matches a term's namespaces and label selector. `namespaceLabels` are the labels of
 * the pod's namespace.
 */
export function termMatches(term: AffinityTerm, pod: coreV1.Pod, namespaceLabels: Labels): boolean {
  const { namespace, labels } = pod.metadata;
  const matchesNamespace =
    term.matchesAllNamespaces ||
    term.namespaces.has(namespace!) ||
    (term.matchesNamespaceLabels?.(namespaceLabels) ?? false);
  return matchesNamespace && term.matchesPodLabels(labels);
}

/** Like `termMatches`, but assumes that any namespaceSelector matches. */
export const termMayMatch = (term: AffinityTerm, { metadata }: coreV1.Pod): boolean =>
  (term.matchesNamespaceLabels !== undefined || term.namespaces.has(metadata.namespace!)) &&
  term.matchesPodLabels(metadata.labels);
