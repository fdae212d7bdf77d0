// Builds the AdmissionRequest for webhooks and CEL, with objects in the API version that they
// matched.
import { withEarlierNulls, writesNulls } from "../../../api/codec/earlier-nulls.ts";
import type * as admission from "../../../api/gen/admission/v1.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import type { GroupVersionKind, KubeObject } from "../../../api/object.ts";
import { randomUUID } from "../../../platform/uuid.ts";
import type { MutableObject } from "../../model/object.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import { isReview } from "./reserved.ts";

/** Converts an object in the write pipeline to an equivalent resource's version. */
async function toMatchedVersion(
  object: KubeObject,
  from: Resource,
  to: Resource,
): Promise<KubeObject> {
  if (from === to && !from.strategy.conversion) return object;
  const stored = from.strategy.conversion
    ? object
    : ((await from.strategy.versions?.toStorage(object as MutableObject)) ?? object);
  const { conversion, versions } = to.strategy;
  if (conversion) return conversion.fromStored(stored);
  return versions
    ? (versions.convertLocally(stored) ?? (await versions.convertByWebhook!([stored]))[0]!)
    : stored;
}

/** The inverse of `toMatchedVersion`. */
export async function fromMatchedVersion(
  object: MutableObject,
  from: Resource,
  to: Resource,
): Promise<MutableObject> {
  if (from === to && !from.strategy.conversion) return object;
  const { conversion, versions } = from.strategy;
  const stored = conversion
    ? (conversion.toStored(object) as MutableObject)
    : ((await versions?.toStorage(object)) ?? object);
  if (to.strategy.conversion || !to.strategy.versions) return stored;
  return structuredClone(
    to.strategy.versions.convertLocally(stored) ??
      (await to.strategy.versions.convertByWebhook!([stored]))[0]!,
  ) as MutableObject;
}

const kindOf = ({ group, version, kind }: GroupVersionKind) => ({ group, version, kind });
const resourceOf = ({ group, version, plural }: Kind) => ({ group, version, resource: plural });

/** As upstream, the mutating phase sees a new object without its UID and time of creation. */
function withoutGeneratedIdentity(object: KubeObject): KubeObject {
  const { uid: _, creationTimestamp: __, name, ...metadata } = object.metadata;
  return { ...object, metadata: { ...(name && { name }), ...metadata } };
}

/** A client may omit the kind of a subresource's body. */
const withKind = (object: KubeObject, { group, version, kind }: GroupVersionKind): KubeObject => ({
  ...object,
  kind,
  apiVersion: group ? `${group}/${version}` : version,
});

/**
 * Strips `metadata` from connect options such as PodExecOptions. It only identifies the target
 * object and is not part of the options.
 */
const optionsOf = ({ metadata: _, ...options }: KubeObject) => options as KubeObject;

/** The CreateOptions, UpdateOptions or DeleteOptions. A patch counts as one of the first two. */
function operationOptions({ operation, context, deleteOptions }: AdmissionRequest): object {
  const given = deleteOptions ?? context.sentOptions ?? { fieldManager: context.fieldManager };
  return {
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => (value ?? "") !== "")),
    kind: `${operation[0]!.toUpperCase()}${operation.slice(1)}Options`,
    apiVersion: "meta.k8s.io/v1",
    ...(context.dryRun && { dryRun: ["All"] }),
  };
}

export async function buildAdmissionRequest(
  request: AdmissionRequest,
  matched: Resource,
  isMutating: boolean,
): Promise<admission.AdmissionRequest> {
  const { operation, kind, resource, subresource, bodyKind, object, old, context } = request;
  const { name: username, uid, groups, extra } = context.user;
  const { name, namespace } = object.metadata;
  const isNamespace = kind.group === "" && kind.kind === "Namespace";
  const isNew = isMutating && operation === "create" && !bodyKind;
  const { version } = request.gates;
  // Clients of these versions get null for some unset times.
  const asServed = (o: KubeObject): KubeObject =>
    writesNulls(version) && !bodyKind && !kind.definition
      ? withEarlierNulls(version, matched.info.schema, o)
      : o;
  const convert = (o: KubeObject) =>
    bodyKind || isReview(kind)
      ? withKind(o, bodyKind ?? kind)
      : toMatchedVersion(o, resource, matched);
  // By the validating phase, an unconditional update has the version that it replaces.
  const resourceVersion = object.metadata.resourceVersion || old?.metadata.resourceVersion;
  const written =
    old && !isMutating ? { ...object, metadata: { ...object.metadata, resourceVersion } } : object;
  const newObject =
    operation === "delete"
      ? null
      : await convert(operation === "connect" ? optionsOf(object) : written);
  return {
    uid: randomUUID(),
    kind: kindOf(bodyKind ?? matched.info),
    resource: resourceOf(matched.info),
    ...(subresource && { subResource: subresource }),
    requestKind: kindOf(bodyKind ?? kind),
    requestResource: resourceOf(kind),
    ...(subresource && { requestSubResource: subresource }),
    ...(name && { name }),
    ...(isNamespace && name ? { namespace: name } : namespace && { namespace }),
    operation: operation.toUpperCase(),
    userInfo: {
      username,
      ...(uid && { uid }),
      groups: [...groups],
      ...(extra && { extra: extra as Record<string, string[]> }),
    },
    object: newObject && asServed(isNew ? withoutGeneratedIdentity(newObject) : newObject),
    oldObject: old ? asServed(await convert(old)) : null,
    dryRun: context.dryRun ?? false,
    options: operation === "connect" ? null : operationOptions(request),
  };
}
