// serviceaccounts/token: the TokenRequest API.

import type * as authn from "../../api/gen/authentication/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { badRequest, conflict, invalid, notFound } from "../../api/status.ts";
import type { BoundObject } from "../auth/service-account-tokens.ts";
import { get } from "../registry/read.ts";
import type { Registry, Subresource } from "../registry/registry.ts";
import { Entry } from "../storage/entry.ts";

const info = kindOf({ group: "authentication.k8s.io", version: "v1", kind: "TokenRequest" })!;
const plurals: Record<string, string> = { Pod: "pods", Secret: "secrets", Node: "nodes" };

async function resolveBoundObject(
  registry: Registry,
  namespace: string | undefined,
  account: KubeObject,
  ref: authn.BoundObjectReference,
): Promise<BoundObject> {
  const { kind = "", name = "", apiVersion = "" } = ref;
  const plural = Object.hasOwn(plurals, kind) ? plurals[kind] : undefined;
  const [version, group = ""] = apiVersion.split("/").reverse();
  if (!plural || group)
    throw badRequest(`cannot bind token to object of type ${group}/${version}, Kind=${kind}`);
  const resource = registry.resources.mustFind("", "v1", plural);
  const { object } = await get(resource, kind === "Node" ? undefined : namespace, name);
  const uid = object.metadata.uid ?? "";
  if (ref.uid && ref.uid !== uid)
    throw conflict(
      { resource: kind },
      name,
      `the UID in the bound object reference (${ref.uid}) does not match the UID in record. The object might have been deleted and then recreated`,
    );
  const bound: BoundObject = { kind: kind as BoundObject["kind"], name, uid };
  if (kind !== "Pod") return bound;
  const { spec } = object as unknown as {
    spec: { nodeName?: string; serviceAccountName?: string };
  };
  if (spec.serviceAccountName !== account.metadata.name)
    throw badRequest(
      `cannot bind token for serviceaccount ${JSON.stringify(account.metadata.name)} to pod running with different serviceaccount name.`,
    );
  const node =
    spec.nodeName && registry.resources.mustFind("", "v1", "nodes").watchCache.get(spec.nodeName);
  return node
    ? { ...bound, node: { name: spec.nodeName!, uid: node.object.metadata.uid ?? "" } }
    : bound;
}

export const token: Subresource<authn.TokenRequest> = {
  kind: info,
  async create(registry, resource, context, target, object) {
    const { tokens } = registry.dependencies;
    const account = (await get(resource, target.namespace, target.name)).object;
    // Go clients send an unset expirationSeconds as null.
    const { expirationSeconds, ...rest } = object.spec ?? {};
    const spec = { ...rest, expirationSeconds: expirationSeconds ?? 3600 };
    const { name = target.name, namespace = target.namespace } = object.metadata;
    if (name !== target.name)
      throw badRequest(
        `the name of the object (${name}) does not match the name on the URL (${target.name})`,
      );
    if (namespace !== target.namespace)
      throw badRequest(
        "the namespace of the provided object does not match the namespace sent on the request",
      );
    if (account.metadata.uid === undefined)
      throw notFound({ resource: "serviceaccounts" }, target.name);
    const { uid } = object.metadata;
    if (
      uid &&
      uid !== account.metadata.uid &&
      registry.gates.enabled("TokenRequestServiceAccountUIDValidation")
    ) {
      const why = `the UID in the token request (${uid}) does not match the UID of the service account (${account.metadata.uid})`;
      throw conflict({ group: info.group, resource: info.kind }, name, why);
    }
    if (!Number.isInteger(spec.expirationSeconds))
      throw invalid({ group: info.group, kind: info.kind }, "", [
        {
          reason: "FieldValueInvalid",
          field: "spec.expirationSeconds",
          message: `Invalid value: ${String(spec.expirationSeconds)}: must be a whole number`,
        },
      ]);
    const { maxSeconds } = tokens;
    if (spec.expirationSeconds > maxSeconds) {
      context.warn?.(
        `requested expiration of ${spec.expirationSeconds} seconds shortened to ${maxSeconds} seconds`,
      );
      spec.expirationSeconds = maxSeconds;
    }
    const bound =
      spec.boundObjectRef &&
      (await resolveBoundObject(registry, target.namespace, account, spec.boundObjectRef));
    const owner = { namespace: target.namespace!, name: target.name, uid: account.metadata.uid };
    const { id, ...status } = await tokens.create(owner, spec, bound);
    context.audit?.annotate("authentication.kubernetes.io/issued-credential-id", id);
    const filled = {
      kind: info.kind,
      apiVersion: apiVersion(info),
      ...object,
      metadata: {
        ...object.metadata,
        name,
        namespace,
        creationTimestamp: timestamp(registry.now()),
      },
    };
    const response = { ...filled, spec: { ...spec, audiences: tokens.audiencesOf(spec) }, status };
    return new Entry("", 0, response as unknown as KubeObject);
  },
};
