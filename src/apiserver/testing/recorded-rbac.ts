// The requests for which auth/testdata/upstream-rbac.txt records upstream's decisions.
import type { UserInfo } from "../model/request.ts";

export const recordedVerbs =
  "get list watch create update patch delete deletecollection impersonate bind escalate approve".split(
    " ",
  );

/**
 * Each of these users is bound to the role of the same name in the namespace "default". Each role
 * includes the one before it.
 */
export const boundUsers = ["view", "edit", "admin", "cluster-admin"];

export function recordedUser(name: string): UserInfo {
  if (name === "system:anonymous") return { name, groups: ["system:unauthenticated"] };
  const more = name.startsWith("system:serviceaccount:")
    ? ["system:serviceaccounts", "system:serviceaccounts:kube-system"]
    : name.startsWith("system:node:")
      ? ["system:nodes"]
      : name === "mon"
        ? ["system:monitoring"]
        : [];
  return { name, groups: [...more, "system:authenticated"] };
}

/** @param what such as "deployments.apps/scale" */
export function parseResourceName(what: string): {
  resource: string;
  group: string;
  subresource?: string;
} {
  const [, resource = "", group = "", subresource] = /^([^./]+)(?:\.([^/]+))?(?:\/(.+))?$/.exec(
    what,
  )!;
  return { resource, group, ...(subresource && { subresource }) };
}
