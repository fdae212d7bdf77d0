// Admission outside the write pipeline, for subresource bodies and connect options.

import type { Fresh } from "../model/object.ts";
import type { AdmissionRequest, Registry } from "./registry.ts";
import { WriteAttempt } from "./write-attempt.ts";

type Request<T> = Omit<AdmissionRequest, "kind" | "gates" | "ending" | "object"> & { readonly object: T };

/** Returns the mutated object. Throws a StatusError if admission denies it. */
export async function admitted<T extends object>(registry: Registry, given: Request<T>): Promise<T> {
  const request: AdmissionRequest = {
    ...given,
    object: given.object as unknown as Fresh,
    kind: given.resource.info,
    gates: registry.gates,
    ending: new WriteAttempt(),
  };
  await registry.admission.admit(request);
  await registry.admission.validate(request);
  await request.ending.finish(!request.context.dryRun);
  return request.object as unknown as T;
}
