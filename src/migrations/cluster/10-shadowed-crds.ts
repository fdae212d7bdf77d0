// Up to 0.9.0, a CRD could add a kind to a built-in API version. Only the user knows where its objects
// should go. Pure.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";

export const CRD_KEYS = /^apiextensions\.k8s\.io\/customresourcedefinitions\//;

export const mayBeShadowed = ({ format }: { format: number }): boolean => format < 10;

/** @param builtIn API versions such as "networking.k8s.io/v1" */
export function isShadowed(
  { spec }: CustomResourceDefinition,
  builtIn: ReadonlySet<string>,
): boolean {
  const served = spec.versions.filter((version) => version.served);
  return served.length > 0 && served.every(({ name }) => builtIn.has(`${spec.group}/${name}`));
}

export const shadowedProblem = (crd: CustomResourceDefinition): string =>
  `the objects of the CRD ${crd.metadata.name} would no longer be served, because Kubernetes serves no CRD in a built-in API version: while the previous kubun runs the cluster, move them to a CRD of another group, and delete this one`;
