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

export interface Permissions {
  /** Whether the reviews have been answered. Nothing is allowed before. */
  isKnown: boolean;
  allows(permission: Permission | undefined): boolean;
  /** Why an action is forbidden or unsupported. Undefined also while that is not known. */
  refusal(permission: Permission | undefined): string | undefined;
}

export function usePermissions(
  kind: Kind,
  needed: readonly Permission[],
  namespace?: string,
  name?: string,
): Permissions {
  const subject = [kind.id, namespace, name].join("/");
  const review = (permission: Permission, signal: AbortSignal): Promise<Permission[]> => {
    const spec = { resourceAttributes: attributesOf(kind, permission, namespace, name) };
    const body = { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec };
    const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    return sendJson<{ status: { allowed: boolean } }>("POST", path, body, { signal }).then(
      ({ status }) => (status.allowed ? [] : [permission]),
      // A failed review must not lock the user out. The server still judges the action itself.
      () => [],
    );
  };
  const { value } = useLoaded(
    async (signal) => {
      const answers = await Promise.all([...new Set(needed)].map((one) => review(one, signal)));
      return { subject, denied: answers.flat() };
    },
    [kind, subject],
  );
  const isKnown = value?.subject === subject;
  const refusal: Permissions["refusal"] = (permission) => {
    if (!permission || !isKnown || !value.denied.includes(permission))
      return backend.unsupported.get(permission?.subresource ?? "");
    const { verb, resource, subresource } = attributesOf(kind, permission);
    return `You may not ${verb} ${resource}${subresource ? `/${subresource}` : ""}${namespace ? ` in ${namespace}` : ""}.`;
  };
  return {
    isKnown,
    refusal,
    allows: (permission) => !permission || (isKnown && !refusal(permission)),
  };
}
