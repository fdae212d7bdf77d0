// Admission outside the write pipeline, for subresource bodies and connect options.

import type { MutableObject } from "../model/object.ts";
import type { AdmissionRequest, Registry } from "./registry.ts";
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
