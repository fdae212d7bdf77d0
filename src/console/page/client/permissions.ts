// Checks the user's permissions with SelfSubjectAccessReviews, so that forbidden actions are
// disabled instead of failing.

import { backend } from "../model/backend.ts";
import type { Kind } from "../model/kind.ts";
import { sendJson } from "./api.ts";
import { useLoaded } from "./objects.ts";

export interface Permission {
  verb: string;
  subresource?: string;
  /** A resource other than the kind's own, such as the pods of a Deployment. */
  otherResource?: { group: string; resource: string };
}

function attributesOf(
  { group, plural }: Kind,
  { otherResource, ...rest }: Permission,
  namespace?: string,
  name?: string,
) {
  return { ...(otherResource ?? { group, resource: plural, name }), ...rest, namespace };
}

/**
 * Returns a function that explains why an action is forbidden or unsupported. That function returns
 * undefined if the action is allowed or its review is pending.
 */
export function usePermissions(
  kind: Kind,
  needed: readonly Permission[],
  namespace?: string,
  name?: string,
): (permission: Permission) => string | undefined {
  const review = async (permission: Permission, signal: AbortSignal) => {
    const spec = { resourceAttributes: attributesOf(kind, permission, namespace, name) };
    const body = { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec };
    const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    return [
      permission,
      (await sendJson<{ status: { allowed: boolean } }>("POST", path, body, { signal })).status
        .allowed,
    ] as const;
  };
  const { value } = useLoaded(
    async (signal) =>
      new Map(
        await Promise.all([...new Set(needed)].map((permission) => review(permission, signal))),
      ),
    [kind, namespace, name],
  );
  return (permission) => {
    if (value?.get(permission) !== false)
      return backend.unsupported.get(permission.subresource ?? "");
    const { verb, resource, subresource } = attributesOf(kind, permission);
    return `You may not ${verb} ${resource}${subresource ? `/${subresource}` : ""}${namespace ? ` in ${namespace}` : ""}.`;
  };
}
