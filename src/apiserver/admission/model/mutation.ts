// What webhooks and policies that change objects have in common.
import { decodeManagers } from "../../../api/apply/managers.ts";
import { copy, deepEqual } from "../../../api/equal.ts";
import { kindOf } from "../../../api/kinds/mod.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import type { Fresh } from "../../model/object.ts";
import { decodeBody } from "../../registry/body.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import { checkNamespace } from "../../registry/steps.ts";
import { returned } from "./review.ts";

const SPOILT_MANAGERS =
  ".metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating admission controller; please fix your requests";

/** What the first round leaves for the second: who has seen an object that has changed since, and is willing to see it again. */
export class Round<Who> {
  #willing = new Set<Who>();
  readonly #wanted = new Set<Who>();
  #left: Fresh | undefined;

  /** The object has changed since they saw it. */
  changed(): void {
    for (const who of this.#willing) this.#wanted.add(who);
    this.#willing = new Set();
  }
  asked(who: Who, reinvocationPolicy: string | undefined): void {
    if (reinvocationPolicy === "IfNeeded") this.#willing.add(who);
  }
  isWanted = (who: Who): boolean => this.#wanted.has(who);
  /** Other plugins come between the rounds. */
  leave(object: Fresh): void {
    this.#left = copy(object) as Fresh;
  }
  resume(object: Fresh): void {
    if (!deepEqual(object, this.#left)) this.changed();
  }
}

/** The kind of a request's object, as one is shown it who asks for a version. */
export const shownKind = (request: AdmissionRequest, as: Resource): Kind => (request.body ? kindOf(request.body)! : as.info);

/** Puts what somebody has made of the object that he was shown into the request. Resolves with whether that changes anything. */
export async function replaceObject(request: AdmissionRequest, as: Resource, shown: unknown, next: unknown): Promise<boolean> {
  const context = { ...request.context, fieldValidation: "Ignore" } as const;
  const decode = (value: unknown) => decodeBody({ info: shownKind(request, as), gates: request.gates, context }, { value });
  const decoded = decode(next);
  if (deepEqual(decoded, decode(shown))) return false;
  if (request.body) {
    request.object = decoded;
    return true;
  }
  const { metadata } = request.object;
  const object = await returned(decoded, as, request.resource);
  checkNamespace(request.resource, object, metadata.namespace);
  if (request.generated) object.metadata.name ??= metadata.name;
  // These are the server's.
  for (const field of ["uid", "creationTimestamp"] as const) if (metadata[field]) object.metadata[field] = metadata[field];
  if (!decodeManagers(object.metadata.managedFields)) {
    request.context.warn?.(SPOILT_MANAGERS);
    object.metadata.managedFields = metadata.managedFields;
  }
  request.object = object;
  return true;
}
