// The objects that a binding hands to its policy.
import type { ParamKind, ParamRef } from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { labelSelectorAsSelector } from "../../../api/rules/selectors.ts";
import { viewed } from "../../registry/view.ts";
import { spanOf } from "../../storage/watch-cache.ts";
import type { AdmissionSource } from "../model/admission.ts";

/** Throws an Error that says what is wrong with the policy or its binding. */
export class Misconfigured extends Error {
  override name = "Misconfigured";
}

/** The resource of a policy's parameters. Throws a Misconfigured where there is none. */
export function paramResource({ apiVersion = "", kind = "" }: ParamKind, source: AdmissionSource) {
  const found = source.ofKind(apiVersion, kind);
  if (!found) throw new Misconfigured(`failed to find resource referenced by paramKind: '${apiVersion}, Kind=${kind}'`);
  return found;
}

/**
 * What the policy is evaluated with, once for each; [undefined] where there are no parameters.
 * @param namespace of the request, in which parameters lie that the binding gives no namespace of
 */
export async function paramsOf(
  resource: ReturnType<typeof paramResource> | undefined,
  ref: ParamRef | undefined,
  namespace: string | undefined,
): Promise<readonly (KubeObject | undefined)[]> {
  if (!resource || !ref) return [undefined];
  const { bucket, info } = resource;
  if (!info.namespaced && ref.namespace)
    throw new Misconfigured("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
  const where = ref.namespace || namespace;
  if (info.namespaced && !where)
    throw new Misconfigured("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources");
  bucket.checkDecrypted(spanOf(info.namespaced ? where : undefined));
  const selector = labelSelectorAsSelector(ref.selector ?? {});
  const found = (info.namespaced ? bucket.within(where!) : bucket.all()).filter(({ object: { metadata } }) =>
    ref.name ? metadata.name === ref.name : selector.matches(metadata.labels),
  );
  if (found.length === 0 && ref.parameterNotFoundAction === "Deny")
    throw new Misconfigured("no params found for policy binding with `Deny` parameterNotFoundAction");
  return (await Promise.all(found.map((entry) => viewed(resource, entry)))).map((entry) => entry.object);
}
