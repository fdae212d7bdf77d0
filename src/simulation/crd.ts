// The CRDs of the KWOK objects that kubun reads.

import type { KubeObject } from "../api/object.ts";
import { isAlreadyExists } from "../api/status.ts";
import { collection } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { inParallel } from "./parallel.ts";

export const crds = collection<KubeObject>(
  "apiextensions.k8s.io",
  "v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
  "Cluster",
);

const anyObjectSchema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

const kinds = [
  ["Stage", "Cluster"],
  ["ResourceUsage", "Namespaced"],
  ["ClusterResourceUsage", "Cluster"],
] as const;

/**
 * Creates the KWOK CRDs that are missing. Their schemas accept any fields, because the objects are
 * validated when they are used.
 */
export async function installKwokCrds(api: ApiTransport): Promise<void> {
  const group = "kwok.x-k8s.io";
  const version = {
    name: "v1alpha1",
    served: true,
    storage: true,
    subresources: { status: {} },
    schema: {
      openAPIV3Schema: {
        type: "object",
        required: ["spec"],
        properties: { spec: anyObjectSchema, status: anyObjectSchema },
      },
    },
  };
  await inParallel(kinds, async ([kind, scope]) => {
    const singular = kind.toLowerCase();
    const names = { kind, listKind: `${kind}List`, plural: `${singular}s`, singular };
    const crd = {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: `${names.plural}.${group}` },
      spec: { group, names, scope, versions: [version] },
    };
    await api.create(crds, crd).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
  });
}
