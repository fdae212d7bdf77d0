// Admission of what no pipeline takes: bodies of subresources that are of their
// own kinds, and options of connections.

import type { Fresh } from "../model/object.ts";
import { Ending } from "./ending.ts";
import type { AdmissionRequest, Registry } from "./registry.ts";

type Request<T> = Omit<AdmissionRequest, "kind" | "gates" | "ending" | "object"> & { readonly object: T };

/** The object as admission leaves it. Throws a StatusError where that refuses it. */
export async function admitted<T extends object>(registry: Registry, given: Request<T>): Promise<T> {
  const request: AdmissionRequest = {
    ...given,
    object: given.object as unknown as Fresh,
    kind: given.resource.info,
    gates: registry.gates,
    ending: new Ending(),
  };
  await registry.admission.admit(request);
  await registry.admission.validate(request);
  await request.ending.tell(!request.context.dryRun);
  return request.object as unknown as T;
}
