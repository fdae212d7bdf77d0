// Finds or builds a Deployment's new ReplicaSet, and maintains the revision annotations that
// `kubectl rollout history` and `undo` read.
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { nameWithSuffix } from "../../api/rules/generated-names.ts";
import { deployments } from "../../client/resources.ts";
import { byCreation } from "../framework/by-creation.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";
import { computeHash, equalIgnoreHash, TEMPLATE_HASH_LABEL } from "../framework/hash.ts";
import {
  annotations,
  byRevision,
  type Deployment,
  maxSurge,
  newSetReplicas,
  type ReplicaSet,
  replicasOf,
  revisionOf,
} from "./util.ts";

export const ROLLBACK_TO = "deprecated.deployment.rollback.to";

/** A Deployment's annotations that are not copied to its ReplicaSets. */
export const annotationsToSkip: ReadonlySet<string> = new Set([
  "kubectl.kubernetes.io/last-applied-configuration",
  ROLLBACK_TO,
  ...Object.values(annotations),
]);

/** Longest revision history, in characters. */
const HISTORY_LIMIT = 2000;

/** Finds the ReplicaSet with the Deployment's template, or the oldest one if there are several. */
export function findNewReplicaSet(
  d: Deployment,
  sets: readonly ReplicaSet[],
): ReplicaSet | undefined {
  return [...sets]
    .sort(byCreation)
    .find((rs) => equalIgnoreHash(rs.spec.template, d.spec.template));
}

export const maxRevision = (sets: readonly ReplicaSet[]): bigint =>
  [...sets].sort(byRevision).map(revisionOf).at(-1) ?? 0n;

/**
 * Sets the desired-replicas and max-replicas annotations. Returns the same object if they are up to
 * date.
 */
export function withReplicasAnnotations(rs: ReplicaSet, d: Deployment): ReplicaSet {
  const next = {
    ...rs.metadata.annotations,
    [annotations.desired]: String(replicasOf(d)),
    [annotations.max]: String(replicasOf(d) + maxSurge(d)),
  };
  return withAnnotations(rs, next);
}

/**
 * Returns the ReplicaSet with the Deployment's annotations and revision, or the same object if
 * nothing changes.
 */
export function withRevision(rs: ReplicaSet, d: Deployment, revision: bigint): ReplicaSet {
  const next: Record<string, string> = { ...rs.metadata.annotations };
  for (const [k, v] of Object.entries(d.metadata.annotations ?? {}))
    if (!annotationsToSkip.has(k)) next[k] = v;
  const present = rs.metadata.annotations?.[annotations.revision];
  if (revisionOf(rs) < revision) {
    next[annotations.revision] = String(revision);
    // On a rollback, the ReplicaSet's earlier revision numbers are kept in its history annotation.
    if (present !== undefined) {
      const history = extendHistory(next[annotations.revisionHistory], present);
      if (history !== undefined) next[annotations.revisionHistory] = history;
    }
  }
  return withAnnotations(rs, next);
}

function extendHistory(history: string | undefined, revision: string): string | undefined {
  if (!history) return revision;
  const entries = history.split(",");
  while (entries.length > 0 && [...entries, revision].join(",").length > HISTORY_LIMIT)
    entries.shift();
  return [...entries, revision].join(",");
}

function withAnnotations(rs: ReplicaSet, next: Record<string, string>): ReplicaSet {
  const present = rs.metadata.annotations ?? {};
  const keys = Object.keys(next);
  if (keys.length === Object.keys(present).length && keys.every((k) => present[k] === next[k]))
    return rs;
  return { ...rs, metadata: { ...rs.metadata, annotations: next } };
}

/** Builds the ReplicaSet for a new template, with as many replicas as maxSurge allows. */
export function buildNewReplicaSet(
  d: Deployment,
  old: readonly ReplicaSet[],
  revision: bigint,
): ReplicaSet {
  const hash = computeHash(d.spec.template, d.status?.collisionCount);
  const labels = { ...d.spec.template.metadata?.labels, [TEMPLATE_HASH_LABEL]: hash };
  const selector: metaV1.LabelSelector = {
    ...d.spec.selector,
    matchLabels: { ...d.spec.selector.matchLabels, [TEMPLATE_HASH_LABEL]: hash },
  };
  const unscaled: ReplicaSet = {
    apiVersion: "apps/v1",
    kind: "ReplicaSet",
    metadata: {
      name: nameWithSuffix(d.metadata.name, `-${hash}`),
      namespace: d.metadata.namespace,
      labels,
      ownerReferences: [controllerReference(deployments, d)],
    },
    spec: {
      replicas: 0,
      selector,
      template: { ...d.spec.template, metadata: { ...d.spec.template.metadata, labels } },
      ...(d.spec.minReadySeconds ? { minReadySeconds: d.spec.minReadySeconds } : {}),
    },
  };
  const sized = {
    ...unscaled,
    spec: { ...unscaled.spec, replicas: newSetReplicas(d, [...old, unscaled], unscaled) },
  };
  return withReplicasAnnotations(withRevision(sized, d, revision), d);
}
