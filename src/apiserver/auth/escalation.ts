// Prevents privilege escalation: users can grant only permissions that they hold
// (pkg/registry/rbac/{role,clusterrole,rolebinding,clusterrolebinding}/policybased).
import { deepEqual } from "../../api/equal.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { truncated } from "../../api/limits.ts";
import type { KubeObject } from "../../api/object.ts";
import { badRequest, ClientMistakeError, forbidden } from "../../api/status.ts";
import type { GuardedWrite } from "../model/object.ts";
import type { AuthorizationCheck, UserInfo } from "../model/request.ts";
import { countAtomicRules, uncoveredRules } from "./covers.ts";
import { MASTERS_GROUP } from "./rbac.ts";
import { formatQuotedList, formatRules } from "./rule-text.ts";

const GROUP = "rbac.authorization.k8s.io";
const fullAuthority: readonly rbac.PolicyRule[] = [
  { verbs: ["*"], apiGroups: ["*"], resources: ["*"] },
  { verbs: ["*"], nonResourceURLs: ["*"] },
];

/**
 * A rule expands to the product of its lists' lengths, so 2 KB can yield a hundred million
 * combinations.
 */
const MAX_COMBINATIONS = 20_000;
const MAX_MESSAGE_LENGTH = 64 * 1024;

export interface EscalationOptions {
  /** The server's whole authorizer chain, so that AlwaysAllow also permits escalation. */
  readonly allowed: AuthorizationCheck;
  /** The permissions that a user has in a namespace, or cluster-wide. */
  rulesFor(user: UserInfo, namespace: string | undefined): readonly rbac.PolicyRule[];
  /** An error message for each of the user's bindings whose role does not exist. */
  missingRoles?(user: UserInfo, namespace: string | undefined): readonly string[];
  /** A consistent read of a role. Throws 404 or a storage error. */
  getRole(
    resource: "roles" | "clusterroles",
    namespace: string | undefined,
    name: string,
  ): Promise<Pick<rbac.ClusterRole, "rules">>;
}

/**
 * The metadata fields that the escalation check ignores, because the garbage collector or the
 * server itself changes them.
 */
const gcFields = {
  ownerReferences: undefined,
  finalizers: undefined,
  managedFields: undefined,
  selfLink: undefined,
  resourceVersion: undefined,
};
type Role = rbac.Role | rbac.ClusterRole;
type Binding = rbac.RoleBinding | rbac.ClusterRoleBinding;

const withoutGcFields = (o: KubeObject) => ({ ...o, metadata: { ...o.metadata, ...gcFields } });

/** system:masters is exempt, and so are updates of garbage collection fields only. */
const isExempt = ({ object, old, context }: GuardedWrite<KubeObject>): boolean =>
  context.user.groups.includes(MASTERS_GROUP) ||
  (old !== undefined && deepEqual(withoutGcFields(object), withoutGcFields(old)));

const roleResources: ReadonlyMap<string, string> = new Map([
  ["Role", "roles"],
  ["ClusterRole", "clusterroles"],
]);

const aggregates = (role: Role | undefined) =>
  (role as rbac.ClusterRole | undefined)?.aggregationRule?.clusterRoleSelectors?.length;

type ResourceAttributes = { group: string; resource: string; name?: string; namespace?: string };

const isAllowed = (
  { allowed }: EscalationOptions,
  user: UserInfo,
  verb: string,
  attributes: ResourceAttributes,
) => allowed({ user, verb, path: "", resource: { version: "*", ...attributes } });

const missingPermissions = (
  { rulesFor }: EscalationOptions,
  { context, object }: GuardedWrite<KubeObject>,
  rules: readonly rbac.PolicyRule[],
) => uncoveredRules(rulesFor(context.user, object.metadata.namespace), rules);

/** Throws a 403 that lists the permissions which the user lacks. */
function confirmNoEscalation(
  escalation: EscalationOptions,
  resource: string,
  write: GuardedWrite<KubeObject>,
  rules: readonly rbac.PolicyRule[],
): void {
  const forbiddenError = (why: string) =>
    forbidden({ group: GROUP, resource }, write.object.metadata.name ?? "", why);
  if (rules.reduce((sum, rule) => sum + countAtomicRules(rule), 0) > MAX_COMBINATIONS)
    throw forbiddenError(
      `the rules grant more than ${MAX_COMBINATIONS} combinations of group, resource, name and verb, which is too many to check without the "escalate" or "bind" permission`,
    );
  const missingRules = missingPermissions(escalation, write, rules);
  if (!missingRules.length) return;
  const { name, groups } = write.context.user;
  const who = `user ${JSON.stringify(name)} (groups=${formatQuotedList(groups)})`;
  const why = `${who} is attempting to grant RBAC permissions not currently held:\n${truncated(formatRules(missingRules), MAX_MESSAGE_LENGTH)}`;
  const errors = escalation.missingRoles?.(write.context.user, write.object.metadata.namespace);
  throw forbiddenError(errors?.length ? `${why}; resolution errors: [${errors.join(" ")}]` : why);
}

/**
 * Returns the privilege escalation check for writes to roles. @param resource "roles" or
 * "clusterroles"
 */
export const guardRoles =
  (resource: string) =>
  async (
    write: GuardedWrite<Role>,
    { escalation }: { escalation: EscalationOptions },
  ): Promise<void> => {
    if (isExempt(write)) return;
    const { context, object, old, name } = write;
    const { namespace } = object.metadata;
    if (
      await isAllowed(escalation, context.user, "escalate", {
        group: GROUP,
        resource,
        ...(name ? { name } : {}),
        ...(namespace ? { namespace } : {}),
      })
    )
      return;
    confirmNoEscalation(escalation, resource, write, object.rules ?? []);
    // An aggregationRule can collect any permission, and removing it keeps the collected rules.
    if (
      (aggregates(object) || aggregates(old)) &&
      missingPermissions(escalation, write, fullAuthority).length
    )
      throw forbidden(
        { group: GROUP, resource },
        object.metadata.name ?? "",
        "must have cluster-admin privileges to use the aggregationRule",
      );
  };

async function referencedRules(
  { getRole }: EscalationOptions,
  { kind, name }: rbac.RoleRef,
  namespace: string | undefined,
): Promise<readonly rbac.PolicyRule[]> {
  if (kind === "ClusterRole") return (await getRole("clusterroles", undefined, name)).rules ?? [];
  if (kind !== "Role")
    throw new ClientMistakeError(`unsupported role reference kind: ${JSON.stringify(kind)}`, [
      "roleRef.kind",
    ]);
  if (!namespace) throw badRequest("Namespace parameter required.");
  return (await getRole("roles", namespace, name)).rules ?? [];
}

const emptyRoleRef: rbac.RoleRef = { apiGroup: "", kind: "", name: "" };

/**
 * Returns the privilege escalation check for writes to bindings. @param resource "rolebindings" or
 * "clusterrolebindings"
 */
export const guardBindings =
  (resource: string) =>
  async (
    write: GuardedWrite<Binding>,
    { escalation }: { escalation: EscalationOptions },
  ): Promise<void> => {
    if (isExempt(write)) return;
    const { namespace } = write.object.metadata;
    const ref: rbac.RoleRef = { ...emptyRoleRef, ...write.object.roleRef };
    const roleResource = roleResources.get(ref.kind);
    const attributes = { group: ref.apiGroup, name: ref.name, ...(namespace ? { namespace } : {}) };
    if (
      roleResource &&
      (await isAllowed(escalation, write.context.user, "bind", {
        ...attributes,
        resource: roleResource,
      }))
    )
      return;
    confirmNoEscalation(
      escalation,
      resource,
      write,
      await referencedRules(escalation, ref, namespace),
    );
  };
