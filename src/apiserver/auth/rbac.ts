// Role-based access control (k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac):
// what a user may do is the union of the rules of every role bound to it.
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { aggregateMessages, forbidden, type StatusError } from "../../api/status.ts";
import type { Attributes, Decision, UserInfo } from "../model/request.ts";
import { type Grant, Grants } from "./grants.ts";

/** Where roles and bindings are read from: the watch cache. */
export interface RbacSource {
  clusterRole(name: string): rbac.ClusterRole | undefined;
  role(namespace: string, name: string): rbac.Role | undefined;
  /** A counter that changes whenever any RoleBinding or ClusterRoleBinding changes. */
  generation(): number;
  clusterRoleBindings(): Iterable<rbac.ClusterRoleBinding>;
  roleBindings(namespace: string): Iterable<rbac.RoleBinding>;
}

/** Members of this group, including the server itself, bypass authorization. */
export const MASTERS_GROUP = "system:masters";
const has = (list: readonly string[] | undefined, value: string) =>
  list?.includes("*") === true || list?.includes(value) === true;

/** The resource as rules name it, such as "pods" or "pods/log". */
const combinedResource = (r: Attributes["resource"]) =>
  r?.subresource ? `${r.resource}/${r.subresource}` : (r?.resource ?? "");

function resourceMatches(
  resources: readonly string[] | undefined,
  requested: string,
  subresource: string | undefined,
): boolean {
  if (!resources) return false;
  for (const x of resources)
    if (
      x === requested ||
      x === "*" ||
      (subresource !== undefined && x.startsWith("*/") && x.slice(2) === subresource)
    )
      return true;
  return false;
}

function pathMatches(urls: readonly string[] | undefined, path: string): boolean {
  if (!urls) return false;
  for (const u of urls)
    if (u === "*" || u === path || (u.endsWith("*") && path.startsWith(u.replace(/\*+$/, ""))))
      return true;
  return false;
}

function ruleAllows(rule: rbac.PolicyRule, a: Attributes, requested: string): boolean {
  const r = a.resource;
  if (!r) return pathMatches(rule.nonResourceURLs, a.path) && has(rule.verbs, a.verb);
  return (
    resourceMatches(rule.resources, requested, r.subresource) &&
    has(rule.apiGroups, r.group) &&
    has(rule.verbs, a.verb) &&
    (!rule.resourceNames?.length || rule.resourceNames.includes(r.name ?? ""))
  );
}

/** Whether any rule allows the request. */
export function rulesAllow(rules: readonly rbac.PolicyRule[], a: Attributes): boolean {
  const requested = combinedResource(a.resource);
  return rules.some((rule) => ruleAllows(rule, a, requested));
}

const MAX_NAMESPACE_LENGTH = 63;
const MAX_CACHED_NAMESPACES = 50_000;
const noGrants = new Grants([], undefined);

export class RbacAuthorizer {
  readonly #source: RbacSource;
  #generation = -1;
  #cluster = noGrants;
  readonly #namespaces = new Map<string, Grants>();

  constructor(source: RbacSource) {
    this.#source = source;
  }

  /**
   * Authorizes a request. If it is not allowed, the reason lists any roles that the user's bindings
   * reference but that do not exist.
   */
  authorize(a: Attributes): Decision {
    const missingRoles: string[] = [];
    for (const grant of this.#grants(a.user, a.resource?.namespace)) {
      const role = this.#roleOf(grant);
      if (!role) missingRoles.push(roleNotFound(grant));
      else if (rulesAllow(role.rules ?? [], a)) {
        grant.reason ??= `RBAC: allowed by ${describeGrant(grant)}`;
        return { allowed: true, reason: grant.reason };
      }
    }
    return {
      allowed: false,
      reason: missingRoles.length > 0 ? `RBAC: ${aggregateMessages(missingRoles)}` : "",
    };
  }

  /** The rules of all roles bound to a user in a namespace, or in the whole cluster. */
  rulesFor(user: UserInfo, namespace: string | undefined): rbac.PolicyRule[] {
    return this.#grants(user, namespace).flatMap((grant) => this.#roleOf(grant)?.rules ?? []);
  }

  /** An error message for each of a user's bindings whose role does not exist. */
  missingRoles(user: UserInfo, namespace: string | undefined): string[] {
    return this.#grants(user, namespace)
      .filter((grant) => !this.#roleOf(grant))
      .map(roleNotFound);
  }

  #grants(user: UserInfo, namespace: string | undefined): Grant[] {
    this.#refresh();
    const grants: Grant[] = [];
    this.#cluster.collect(user, grants);
    if (namespace) this.#inNamespace(namespace).collect(user, grants);
    return grants;
  }

  #roleOf({ roleRef: { kind, name }, namespace }: Grant): rbac.Role | rbac.ClusterRole | undefined {
    if (kind === "ClusterRole") return this.#source.clusterRole(name);
    return namespace === undefined ? undefined : this.#source.role(namespace, name);
  }

  #refresh(): void {
    const generation = this.#source.generation();
    if (generation === this.#generation) return;
    this.#generation = generation;
    this.#cluster = new Grants(this.#source.clusterRoleBindings(), undefined);
    this.#namespaces.clear();
  }

  #inNamespace(namespace: string): Grants {
    let grants = this.#namespaces.get(namespace);
    if (!grants) {
      // Any client can name any number of namespaces that do not exist.
      if (namespace.length > MAX_NAMESPACE_LENGTH) return noGrants;
      if (this.#namespaces.size >= MAX_CACHED_NAMESPACES) this.#namespaces.clear();
      grants = new Grants(this.#source.roleBindings(namespace), namespace);
      this.#namespaces.set(namespace, grants);
    }
    return grants;
  }
}

const roleNotFound = ({ roleRef: { kind, name } }: Grant): string =>
  `${kind.toLowerCase()}.rbac.authorization.k8s.io ${JSON.stringify(name)} not found`;

function describeGrant({ binding, namespace, roleRef, subject: s }: Grant): string {
  const by =
    namespace === undefined
      ? `ClusterRoleBinding ${JSON.stringify(binding)}`
      : `RoleBinding "${binding}/${namespace}"`;
  const to =
    s.kind === "ServiceAccount"
      ? `"${s.name}/${s.namespace || namespace}"`
      : JSON.stringify(s.name);
  return `${by} of ${roleRef.kind} ${JSON.stringify(roleRef.name)} to ${s.kind} ${to}`;
}

const escapeHtml = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/**
 * Builds the 403 Forbidden error for an unauthorized request, with the same message as upstream.
 */
export function forbiddenFor(a: Attributes, reason = ""): StatusError {
  const user = JSON.stringify(a.user.name);
  const why = reason ? `: ${reason}` : "";
  const r = a.resource;
  if (!r)
    return forbidden(
      { resource: "" },
      "",
      escapeHtml(`User ${user} cannot ${a.verb} path ${JSON.stringify(a.path)}`) + why,
    );
  const resource = combinedResource(r);
  const where = r.namespace
    ? `in the namespace ${JSON.stringify(r.namespace)}`
    : "at the cluster scope";
  return forbidden(
    { group: r.group, resource: r.resource },
    r.name ?? "",
    escapeHtml(
      `User ${user} cannot ${a.verb} resource ${JSON.stringify(resource)} in API group ${JSON.stringify(r.group)} ${where}`,
    ) + why,
  );
}
