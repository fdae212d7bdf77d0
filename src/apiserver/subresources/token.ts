// serviceaccounts/token: the TokenRequest API.

import type * as authn from "../../api/gen/authentication/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { badRequest, conflict, invalid } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import type { BoundObject } from "../auth/service-account-tokens.ts";
import type { MutableObject } from "../model/object.ts";
import { managedFieldsOf } from "../registry/managed.ts";
import { checkPreconditions } from "../registry/preconditions.ts";
import { get } from "../registry/read.ts";
import type { Registry, Subresource } from "../registry/registry.ts";
import { Entry } from "../storage/entry.ts";

const info = kindOf({ group: "authentication.k8s.io", version: "v1", kind: "TokenRequest" })!;
const DEFAULT_SECONDS = 3600;
const plurals: Record<string, string> = { Pod: "pods", Secret: "secrets", Node: "nodes" };

const isWebhookConfiguration = ({ apiVersion, kind = "" }: authn.BoundObjectReference): boolean =>
  apiVersion === "admissionregistration.k8s.io/v1" &&
  /^(Mutating|Validating)WebhookConfiguration$/.test(kind);

async function resolveBoundObject(
  registry: Registry,
  namespace: string | undefined,
  account: KubeObject,
  ref: authn.BoundObjectReference,
): Promise<BoundObject> {
  const { kind = "", name = "", apiVersion = "" } = ref;
  const plural = Object.hasOwn(plurals, kind) ? plurals[kind] : undefined;
  const [version, group = ""] = apiVersion.split("/").reverse();
  if (!plural || group) {
    const isGated = registry.gates.has("WebhookBoundTokens") && isWebhookConfiguration(ref);
    const why = isGated ? " (feature gate APIServerWebhookAuthenticationToken is disabled)" : "";
    throw badRequest(`cannot bind token to object of type ${group}/${version}, Kind=${kind}${why}`);
  }
  if (!name) throw badRequest("Name parameter required.");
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
  if (!spec.nodeName) return bound;
  const node = registry.resources.mustFind("", "v1", "nodes").watchCache.get(spec.nodeName);
  return { ...bound, node: { name: spec.nodeName, uid: node?.object.metadata.uid } };
}

export const token: Subresource<authn.TokenRequest> = {
  kind: info,
  defaults(object) {
    // Go clients send an unset expirationSeconds as null.
    object.spec = {
      ...object.spec,
      expirationSeconds: object.spec?.expirationSeconds ?? DEFAULT_SECONDS,
    };
  },
  completed: (object, { dependencies: { tokens } }) => ({
    ...object,
    spec: { ...object.spec, audiences: tokens.audiencesOf(object.spec ?? {}) },
  }),
  async create(registry, resource, context, target, object) {
    const { tokens } = registry.dependencies;
    const spec = { ...object.spec, expirationSeconds: object.spec.expirationSeconds! };
    const { name = target.name, namespace = target.namespace } = object.metadata;
    if (name !== target.name) {
      const errors = new ErrorList();
      errors.invalid("metadata.name", name, "must match the service account name if specified");
      throw invalid(info, target.name, errors.list);
    }
    const account = (await get(resource, target.namespace, target.name)).object;
    if (registry.gates.enabled("TokenRequestServiceAccountUIDValidation")) {
      const at = { ...target, resource, context };
      checkPreconditions("requestToken", at, object.metadata, account.metadata);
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
    const owner = { namespace: target.namespace!, name: target.name, uid: account.metadata.uid! };
    const { id, ...status } = await tokens.create(owner, spec, bound);
    context.audit?.annotate("authentication.kubernetes.io/issued-credential-id", id);
    const now = timestamp(registry.now());
    const scope = { info, gates: registry.gates, context };
    const sent = { ...object, spec: { ...object.spec, expirationSeconds: spec.expirationSeconds } };
    const filled = {
      kind: info.kind,
      apiVersion: apiVersion(info),
      ...object,
      metadata: {
        ...object.metadata,
        name,
        namespace,
        uid: object.metadata.uid || owner.uid,
        creationTimestamp: now,
        managedFields: managedFieldsOf(scope, undefined, sent as MutableObject, "token", now),
      },
    };
    const response = { ...filled, spec: { ...spec, audiences: tokens.audiencesOf(spec) }, status };
    return new Entry("", 0, response as unknown as KubeObject);
  },
};
