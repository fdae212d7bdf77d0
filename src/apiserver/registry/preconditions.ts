// Judges what a request says about its object's identity: the UID, the resourceVersion and the
// deletion. Every verb and subresource is judged here.

import type { ObjectMeta } from "../../api/gen/meta/v1.ts";
import { conflict, invalid, type StatusError } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { RequestContext } from "../model/request.ts";
import { objectKey } from "../storage/keys.ts";
import { groupResourceOf } from "./read.ts";
import type { Resource } from "./registry.ts";

export interface Preconditions {
  uid?: string;
  resourceVersion?: string;
}

/** The object that a request addresses. */
export interface Addressed {
  readonly resource: Resource;
  readonly context: RequestContext;
  readonly namespace?: string | undefined;
  readonly name: string;
}

type Refusal = (at: Addressed, claimed: string, stored: string) => StatusError;

interface Rule {
  /** Refuses another object's UID. Without it, the UID is an ordinary immutable field. */
  readonly otherUid?: Refusal;
  /** Refuses a UID where there is no object. Defaults to `otherUid`. */
  readonly absentUid?: Refusal;
  readonly otherVersion?: Refusal;
  /** The resourceVersion is that of a new state: a number, with 0 for none. */
  readonly isOptimisticLock?: true;
  /** An empty value is compared too. */
  readonly comparesEmpty?: true;
  /** Refuses an object that is being deleted. */
  readonly terminating?: (at: Addressed) => StatusError;
}

const preconditionFailed = (field: string, claimed: string, stored: string): string =>
  `Precondition failed: ${field} in precondition: ${claimed}, ${field} in object meta: ${stored}`;

/** Operators match on the text "StorageError: invalid object". */
const storageError =
  (field: string): Refusal =>
  ({ resource, context, namespace, name }, claimed, stored) => {
    const { storage, watchCache } = resource;
    const key = objectKey(namespace, name);
    // In upstream's message for a dry run, the key lacks the etcd prefix.
    const path = context.dryRun
      ? `/${watchCache.prefix}/${key}`
      : Buffer.from(storage.key(watchCache, key)).toString();
    const why = preconditionFailed(field, claimed, stored);
    const message = `StorageError: invalid object, Code: 4, Key: ${path}, ResourceVersion: 0, AdditionalErrorMsg: ${why}`;
    return conflict(groupResourceOf(resource), name, message);
  };

const recordMismatch =
  (field: string, guess: string): Refusal =>
  ({ resource: { info }, name }, claimed, stored) =>
    conflict(
      { group: (info.storedAs ?? info).group, resource: info.kind },
      name,
      `the ${field} in the precondition (${claimed}) does not match the ${field} in record (${stored}). The object might have been ${guess}`,
    );

const plainMismatch =
  (field: string, suffix = ""): Refusal =>
  ({ resource: { info }, name }, claimed, stored) =>
    conflict(
      { group: info.group, resource: `${info.plural}${suffix}` },
      name,
      preconditionFailed(field, claimed, stored),
    );

const optimisticLock = {
  isOptimisticLock: true,
  otherVersion: ({ resource, name }) =>
    conflict(
      groupResourceOf(resource),
      name,
      "the object has been modified; please apply your changes to the latest version and try again",
    ),
} satisfies Rule;

const rules = {
  update: { ...optimisticLock, otherUid: storageError("UID") },
  patch: {
    ...optimisticLock,
    absentUid: ({ resource, name }, claimed) =>
      conflict(
        groupResourceOf(resource),
        name,
        `uid mismatch: the provided object specified uid ${claimed}, and no existing object was found`,
      ),
  },
  patchScale: { ...optimisticLock, otherUid: plainMismatch("UID", "/scale") },
  delete: {
    comparesEmpty: true,
    otherUid: recordMismatch("UID", "deleted and then recreated"),
    otherVersion: recordMismatch("ResourceVersion", "modified"),
  },
  deleteNamespace: {
    comparesEmpty: true,
    otherUid: plainMismatch("UID"),
    otherVersion: plainMismatch("ResourceVersion"),
  },
  bind: {
    otherUid: storageError("UID"),
    otherVersion: storageError("ResourceVersion"),
    terminating: ({ name }) =>
      conflict(
        { resource: "pods/binding" },
        name,
        `pod ${name} is being deleted, cannot be assigned to a host`,
      ),
  },
  requestToken: {
    otherUid: ({ name }, claimed, stored) =>
      conflict(
        { group: "authentication.k8s.io", resource: "TokenRequest" },
        name,
        `the UID in the token request (${claimed}) does not match the UID of the service account (${stored})`,
      ),
  },
} satisfies Record<string, Rule>;

const LEADING_ZEROS = /^0+/;

function missingVersion({ resource: { info }, name }: Addressed): StatusError {
  const errors = new ErrorList();
  errors.invalid("metadata.resourceVersion", 0, "must be specified for an update");
  return invalid({ group: info.group, kind: info.plural }, name, errors.list);
}

/**
 * Throws 409 if a request is meant for another object or state, and 422 if it must name a
 * resourceVersion and does not.
 * @param stored undefined if there is no object. A resourceVersion then means nothing, so clients
 *   send one to create an object only if it is absent.
 */
export function checkPreconditions(
  operation: keyof typeof rules,
  at: Addressed,
  claimed: Preconditions | undefined,
  stored: ObjectMeta | undefined,
): void {
  const rule: Rule = rules[operation];
  const isGiven = (value: string | undefined): value is string =>
    rule.comparesEmpty ? typeof value === "string" : Boolean(value);
  const uid = claimed?.uid;
  const refuseUid = stored ? rule.otherUid : (rule.absentUid ?? rule.otherUid);
  if (refuseUid && isGiven(uid) && uid !== stored?.uid) throw refuseUid(at, uid, stored?.uid ?? "");
  if (!stored) return;
  let version = claimed?.resourceVersion;
  if (rule.isOptimisticLock && version?.startsWith("0"))
    version = version.replace(LEADING_ZEROS, "");
  if (rule.otherVersion && isGiven(version) && version !== stored.resourceVersion)
    throw rule.otherVersion(at, version, stored.resourceVersion ?? "");
  if (rule.isOptimisticLock && !version && !at.resource.info.unconditionalUpdate)
    throw missingVersion(at);
  if (rule.terminating && stored.deletionTimestamp) throw rule.terminating(at);
}

/**
 * Fills in the identity that an update omits, and restores the times that it cannot change. Other
 * changes are left to validation, because most subresources discard the request's metadata first.
 */
export function inheritIdentity(next: ObjectMeta, stored: ObjectMeta): void {
  next.uid ||= stored.uid;
  next.creationTimestamp = stored.creationTimestamp;
  const deletionTimestamp = stored.deletionTimestamp ?? next.deletionTimestamp;
  if (deletionTimestamp) next.deletionTimestamp = deletionTimestamp;
  else delete next.deletionTimestamp;
  const gracePeriod = next.deletionGracePeriodSeconds ?? stored.deletionGracePeriodSeconds;
  if (gracePeriod === undefined) delete next.deletionGracePeriodSeconds;
  else next.deletionGracePeriodSeconds = gracePeriod;
  delete next.selfLink;
}
