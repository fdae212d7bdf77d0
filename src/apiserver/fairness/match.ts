// Matches requests against FlowSchemas (k8s.io/apiserver/pkg/util/flowcontrol/rule.go).
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import type { Attributes, UserInfo } from "../model/request.ts";

const has = (list: readonly string[] | undefined, value: string) =>
  list !== undefined && ((list.length === 1 && list[0] === "*") || list.includes(value));

const ACCOUNT = "system:serviceaccount:";

function isSubject(
  { kind, user, group, serviceAccount: account }: flowcontrol.Subject,
  { name, groups }: UserInfo,
): boolean {
  if (kind === "User") return user?.name === "*" || user?.name === name;
  if (kind === "Group")
    return group !== undefined && (group.name === "*" || groups.includes(group.name));
  if (kind !== "ServiceAccount" || !account || !name.startsWith(account.namespace, ACCOUNT.length))
    return false;
  const namespacePrefix = `${ACCOUNT}${account.namespace}:`;
  return account.name === "*"
    ? name.startsWith(namespacePrefix)
    : name === namespacePrefix + account.name;
}

const isPath = (requestPath: string) => (path: string) =>
  path === "*" ||
  path === requestPath ||
  requestPath.startsWith(path.replace(/\*$/, "").replace(/\/?$/, "/"));

export const matchesFlowSchema = (
  { spec }: flowcontrol.FlowSchema,
  { user, verb, path, resource }: Attributes,
): boolean =>
  (spec.rules ?? []).some((rule) => {
    if (!rule.subjects?.some((s) => isSubject(s, user))) return false;
    if (!resource)
      return (
        rule.nonResourceRules?.some(
          (r) => has(r.verbs, verb) && r.nonResourceURLs?.some(isPath(path)),
        ) === true
      );
    const name = resource.subresource
      ? `${resource.resource}/${resource.subresource}`
      : resource.resource;
    return (
      rule.resourceRules?.some(
        (r) =>
          has(r.verbs, verb) &&
          has(r.resources, name) &&
          has(r.apiGroups, resource.group) &&
          (resource.namespace ? has(r.namespaces, resource.namespace) : r.clusterScope === true),
      ) === true
    );
  });
