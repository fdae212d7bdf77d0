// The order in which plain manifests are applied.
import { type Manifest, podTemplateOf } from "../model/manifest.ts";
import { waveOf } from "./gitops.ts";
import { isBuiltin } from "./kinds.ts";

const stageOfKind: Readonly<Record<string, number>> = {
  CustomResourceDefinition: 0,
  Namespace: 0,
  Node: 0,
  IngressClass: 1,
  LimitRange: 1,
  PriorityClass: 1,
  ResourceQuota: 1,
  RuntimeClass: 1,
  ServiceAccount: 1,
  StorageClass: 1,
  // A binding denies requests until its policy's parameters exist.
  MutatingAdmissionPolicyBinding: 4,
  ValidatingAdmissionPolicyBinding: 4,
};
const OTHER_STAGE = 2;
const WORKLOAD_STAGE = 3;

function stageOf({ object }: Manifest): number {
  if (podTemplateOf(object)) return WORKLOAD_STAGE;
  const isListed = isBuiltin(object) && Object.hasOwn(stageOfKind, object.kind!);
  return isListed ? stageOfKind[object.kind!]! : OTHER_STAGE;
}

const inOrder = (
  manifests: readonly Manifest[],
  rankOf: (manifest: Manifest) => number,
): Manifest[][] =>
  [...Map.groupBy(manifests, rankOf)].sort(([a], [b]) => a - b).map(([, group]) => group);

/** Groups the manifests so that each depends only on those of earlier groups. */
export const inStages = (manifests: readonly Manifest[]): Manifest[][] =>
  inOrder(manifests, stageOf);

/** Groups the manifests by Argo CD's sync waves. It moves namespaces and CRDs before their objects. */
export function inWaves(manifests: readonly Manifest[]): Manifest[][] {
  const first = manifests.reduce((least, { object }) => Math.min(least, waveOf(object)), 0);
  return inOrder(manifests, (manifest) =>
    stageOf(manifest) === 0 ? first : waveOf(manifest.object),
  );
}
