// Admission outside the write pipeline, for subresource bodies and connect options.

import type { Kind } from "../../api/kinds/model/kind.ts";
import type { MutableObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { AdmissionRequest, Registry, Resource } from "./registry.ts";
import { WriteAttempt } from "./write-attempt.ts";

type Request<T> = Omit<AdmissionRequest, "kind" | "gates" | "attempt" | "object"> & {
  readonly object: T;
};

/**
 * Returns the mutated object. Throws a StatusError if admission denies it.
 * @param complete runs between the phases, and returns what the validating one sees
 */
export async function runAdmission<T extends object>(
  registry: Registry,
  given: Request<T>,
  complete: (mutated: T) => T = (mutated) => mutated,
): Promise<T> {
  const request: AdmissionRequest = {
    ...given,
    object: given.object as unknown as MutableObject,
    kind: given.resource.info,
    gates: registry.gates,
    attempt: new WriteAttempt(),
  };
  await registry.admission.admit(request);
  const completed = complete(request.object as unknown as T) as unknown as MutableObject;
  await registry.admission.validate({ ...request, object: completed });
  await request.attempt.finish(!request.context.dryRun);
  return request.object as unknown as T;
}

/** Returns a token or access review as webhooks leave it. Throws a StatusError if one denies it. */
export async function admitReview(
  registry: Registry,
  kind: Kind,
  context: RequestContext,
  object: MutableObject,
): Promise<MutableObject> {
  const request: AdmissionRequest = {
    operation: "create",
    kind,
    // A review has no storage, and webhooks use none.
    resource: { info: kind, strategy: {} } as Resource,
    object,
    context,
    gates: registry.gates,
    attempt: new WriteAttempt(),
  };
  await registry.admission.admitReview(request);
  return request.object;
}
