// The CRD of KWOK's Stage.
import type { KubeObject } from "../api/object.ts";
import { isAlreadyExists } from "../api/status.ts";
import { collection } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";

export const crds = collection<KubeObject>(
  "apiextensions.k8s.io",
  "v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
  "Cluster",
);

const anything = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

/** Keeps an existing CRD. The schema is open, because stages are validated when they are compiled. */
export async function installStageCrd(api: ApiTransport): Promise<void> {
  const group = "kwok.x-k8s.io";
  const version = {
    name: "v1alpha1",
    served: true,
    storage: true,
    subresources: { status: {} },
    schema: { openAPIV3Schema: { type: "object", required: ["spec"], properties: { spec: anything, status: anything } } },
  };
  const names = { kind: "Stage", listKind: "StageList", plural: "stages", singular: "stage" };
  const crd = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `stages.${group}` },
    spec: { group, names, scope: "Cluster", versions: [version] },
  };
  await api.create(crds, crd).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
}
