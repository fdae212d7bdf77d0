// Helpers shared by mutating webhooks and policies.
import { decodeManagers } from "../../../api/apply/managers.ts";
import { copy, deepEqual } from "../../../api/equal.ts";
import type { ManagedFieldsEntry } from "../../../api/gen/meta/v1.ts";
import { kindOf } from "../../../api/kinds/mod.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import type { MutableObject } from "../../model/object.ts";
import { decodeBody } from "../../registry/body.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import { checkNamespace } from "../../registry/steps.ts";
import { fromMatchedVersion } from "./review.ts";

const INVALID_MANAGED_FIELDS =
  ".metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating admission controller; please fix your requests";

/** Why the first invalid entry cannot be decoded. */
function problemOf(entries: readonly ManagedFieldsEntry[]): string {
  const i = entries.findIndex((entry) => !decodeManagers([entry]));
  const { operation, apiVersion, fieldsType } = entries[i]!;
  const where = `in managed fields entry ${i}`;
  if (operation !== "Apply" && operation !== "Update")
    return "operation must be `Apply` or `Update`";
  if (!apiVersion) return "apiVersion must not be empty";
  if (!fieldsType) return `missing fieldsType ${where}`;
  return fieldsType === "FieldsV1"
    ? `invalid fieldsV1 ${where}`
    : `invalid fieldsType ${JSON.stringify(fieldsType)} ${where}`;
}

/**
 * Tracks which webhooks or policies need reinvocation because the object changed after they ran.
 */
export class ReinvocationContext<Mutator> {
  #reinvocable = new Set<Mutator>();
  readonly #toReinvoke = new Set<Mutator>();
  #snapshot: MutableObject | undefined;

  /** Marks all reinvocable mutators so far for reinvocation. */
  requireReinvocation(): void {
    for (const mutator of this.#reinvocable) this.#toReinvoke.add(mutator);
    this.#reinvocable = new Set();
  }
  recordInvocation(mutator: Mutator, reinvocationPolicy: string | undefined): void {
    if (reinvocationPolicy === "IfNeeded") this.#reinvocable.add(mutator);
  }
  shouldReinvoke = (mutator: Mutator): boolean => this.#toReinvoke.has(mutator);
  /** Snapshots the object, to detect changes by other plugins between the rounds. */
  saveSnapshot(object: MutableObject): void {
    // A change matters only if there is a mutator to reinvoke.
    this.#snapshot = this.#reinvocable.size > 0 ? (copy(object) as MutableObject) : undefined;
  }
  requireReinvocationIfChanged(object: MutableObject): void {
    if (!deepEqual(object, this.#snapshot)) this.requireReinvocation();
  }
}

/** The kind of the request's object in the version that a mutator matched. */
export const matchedKind = (request: AdmissionRequest, matched: Resource): Kind =>
  request.bodyKind ? kindOf(request.bodyKind)! : matched.info;

/** Replaces the request's object with a mutator's result. Resolves with whether it changed. */
export async function replaceObject(
  request: AdmissionRequest,
  matched: Resource,
  original: unknown,
  next: unknown,
): Promise<boolean> {
  const context = { ...request.context, fieldValidation: "Ignore" } as const;
  const decode = (value: unknown) =>
    decodeBody({ info: matchedKind(request, matched), gates: request.gates, context }, { value });
  const decoded = decode(next);
  if (deepEqual(decoded, decode(original))) return false;
  if (request.bodyKind) {
    // The metadata of a CONNECT's options names the target.
    const { metadata } = request.operation === "connect" ? request.object : decoded;
    request.object = { ...decoded, metadata };
    return true;
  }
  const { metadata } = request.object;
  const object = await fromMatchedVersion(decoded, matched, request.resource);
  checkNamespace(request.resource, object, metadata.namespace);
  // A mutator does not see these in a new object.
  for (const field of request.old ? [] : (["uid", "creationTimestamp"] as const))
    object.metadata[field] = metadata[field];
  const entries = object.metadata.managedFields;
  if (entries && !decodeManagers(entries)) {
    request.context.warn?.(`${INVALID_MANAGED_FIELDS}: ${problemOf(entries)}`);
    object.metadata.managedFields = metadata.managedFields;
  }
  request.object = object;
  return true;
}
