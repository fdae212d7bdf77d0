// Decodes a static pod's manifest. Import it lazily: it loads the validation of every kind.

import { createHash } from "node:crypto";
import { decodeJson } from "../../api/codec/json.ts";
import { parseDocuments } from "../../api/config/documents.ts";
import { deepFreeze } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import { apiReferenceOf } from "../../api/rules/pod-references.ts";
import { validate } from "../../api/validation/mod.ts";
import {
  CONFIG_HASH_ANNOTATION,
  CONFIG_SEEN_ANNOTATION,
  CONFIG_SOURCE_ANNOTATION,
} from "../../pod/labels.ts";

/** Adds the toleration that keeps a static pod on a node with problems, or replaces a weaker one. */
function toleratingNoExecute(tolerations: coreV1.Toleration[] = []): coreV1.Toleration[] {
  const always: coreV1.Toleration = { operator: "Exists", effect: "NoExecute" };
  const index = tolerations.findIndex(
    ({ key, operator, effect }) => !key && operator === always.operator && effect === always.effect,
  );
  return index < 0 ? [...tolerations, always] : tolerations.with(index, always);
}

/** Builds a static pod from a manifest. Throws if the manifest is not a valid pod. */
export function staticPod(
  object: unknown,
  nodeName: string,
  file: string,
  gates: FeatureGates,
  source: "file" | "http" = "file",
): coreV1.Pod {
  const kind = kindNamed("v1/Pod");
  const manifest = object as Partial<coreV1.Pod> | null;
  // Decode as strictly as the API server: a field of the wrong type, such as the string "false", is
  // an error.
  const pod = (
    manifest?.kind === "Pod" && manifest.apiVersion === "v1"
      ? decodeJson(kind.schema, manifest).object
      : {}
  ) as Partial<coreV1.Pod>;
  if (!pod.metadata?.name || !pod.spec?.containers?.length)
    throw new Error(`${file} does not describe a v1 Pod with a name and containers`);
  const uid =
    pod.metadata.uid ||
    createHash("md5")
      .update(`host:${nodeName}file:${file}`)
      .update(JSON.stringify(manifest))
      .digest("hex");
  const result: coreV1.Pod = structuredClone({
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      ...pod.metadata,
      name: `${pod.metadata.name}-${nodeName.toLowerCase()}`,
      namespace: pod.metadata.namespace || "default",
      uid,
      annotations: {
        ...pod.metadata.annotations,
        [CONFIG_HASH_ANNOTATION]: uid,
        [CONFIG_SOURCE_ANNOTATION]: source,
        [CONFIG_SEEN_ANNOTATION]: new Date().toISOString(),
      },
    },
    spec: {
      ...pod.spec,
      ...(source === "file" && { tolerations: toleratingNoExecute(pod.spec.tolerations) }),
      nodeName,
    },
  });
  // The API server has not validated this pod, and its UID and names become directory names.
  if (uid.includes("/") || uid === "." || uid === "..")
    throw new Error(`${file}: invalid pod: metadata.uid: must be usable as a directory name`);
  kind.defaults?.(result, gates);
  const errors = validate(kind, result, undefined, "", gates);
  if (errors.length > 0)
    throw new Error(
      `${file}: invalid pod: ${errors.map((e) => `${e.field}: ${e.message}`).join(", ")}`,
    );
  const reference = gates.enabled("PreventStaticPodAPIReferences") && apiReferenceOf(result);
  if (reference) throw new Error(`${file}: static pods may not reference ${reference}`);
  return deepFreeze(result);
}

export interface Manifest {
  pod: coreV1.Pod;
  /** The pod that this document would give in another file. Only its UID differs. */
  podIn(file: string): coreV1.Pod;
}

/** Throws at the first document that is not a valid pod. */
export function* staticPodsIn(
  text: string,
  nodeName: string,
  file: string,
  gates: FeatureGates,
): Generator<Manifest> {
  for (const document of parseDocuments(text, { allowDuplicates: true })) {
    const pod = staticPod(document, nodeName, file, gates);
    const podIn = (other: string): coreV1.Pod =>
      other === file ? pod : staticPod(document, nodeName, other, gates);
    yield { pod, podIn };
  }
}

/** The pods of a URL's answer, which is a Pod, a PodList or empty. Throws if one is not valid. */
export function staticPodsAt(
  text: string,
  nodeName: string,
  url: string,
  gates: FeatureGates,
): coreV1.Pod[] {
  return [...parseDocuments(text, { allowDuplicates: true })]
    .flatMap((document) => {
      const { kind, items = [] } = (document ?? {}) as { kind?: string; items?: object[] };
      return kind === "PodList"
        ? items.map((item) => ({ apiVersion: "v1", kind: "Pod", ...item }))
        : [document];
    })
    .map((manifest) => staticPod(manifest, nodeName, url, gates, "http"));
}
