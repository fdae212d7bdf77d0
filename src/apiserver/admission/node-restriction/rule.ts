// The types and helpers of NodeRestriction's rules.

import { notFound, type StatusError } from "../../../api/status.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { refusal } from "../model/admission.ts";

export interface NodeRequest {
  /** The name of the requesting node. */
  readonly node: string;
  readonly request: AdmissionRequest;
  readonly source: AdmissionSource;
}

/** Throws a StatusError to refuse the request. */
export type Rule = (nodeRequest: NodeRequest) => Promise<void> | void;

export const forbiddenError = (
  { request }: Pick<NodeRequest, "request">,
  why: string,
): StatusError => refusal(request, why);

/** Gets an object that the request refers to. Throws 404 if it does not exist. */
export async function mustGet<T>(
  source: AdmissionSource,
  plural: string,
  namespace: string | undefined,
  name: string,
): Promise<T> {
  const found = await source.get("", plural, namespace, name);
  if (!found) throw notFound({ resource: plural.replace(/s$/, "") }, name);
  return found as T;
}
