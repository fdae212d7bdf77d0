// A write to `/scale` sends a webhook only a Scale. This finds the objects that it stands for.
import { copy } from "../../api/equal.ts";
import type { AdmissionRequest } from "../../api/gen/admission/v1.ts";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { Scale } from "../../api/gen/autoscaling/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import type { Client } from "../client.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { builtin, type Collection } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import { builtinKindOf } from "./layout.ts";
import { setValueAt } from "./losses.ts";
import type { Resource } from "./schema-fit.ts";

export interface Write {
  object: Resource;
  old: Resource | undefined;
}

async function replicasPathOf({ transport }: Client, of: Collection): Promise<string[]> {
  if (builtinKindOf(of)) return ["spec", "replicas"];
  const target = { ...builtin(kindOfHook.convert), name: qualifiedResource(of) };
  const { spec } = await transport.get<CustomResourceDefinition>(target);
  const { subresources } = spec.versions.find(({ name }) => name === of.version)!;
  return subresources!.scale!.specReplicasPath.split(".").slice(1);
}

/** The objects are in the version that the webhook's rule has matched. */
export async function writeOf(
  client: Client,
  { group, resource, kind, namespaced }: Collection,
  request: AdmissionRequest,
): Promise<Write> {
  if (request.subResource !== "scale")
    return {
      object: request.object as KubeObject,
      old: (request.oldObject ?? undefined) as KubeObject,
    };
  const of = { group, version: request.resource.version, resource, kind, namespaced };
  // If the object changes after this, the API server repeats the write, and this call with it.
  const stored = await client.transport.get<KubeObject>({
    ...of,
    namespace: request.namespace,
    name: request.name!,
  });
  const old = { ...stored, apiVersion: apiVersion(of), kind };
  const object = copy(old) as KubeObject;
  setValueAt(
    object,
    await replicasPathOf(client, of),
    (request.object as Scale).spec?.replicas ?? 0,
  );
  return { object, old };
}
