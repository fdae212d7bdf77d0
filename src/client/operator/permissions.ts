// The RBAC rules of an operator, and the declaration that a refused request lacks.
import kinds from "../../api/gen/kinds.json" with { type: "json" };
import type { PolicyRule } from "../../api/gen/rbac/v1.ts";
import { type KubeObject, nameOfKind } from "../../api/object.ts";
import { isForbidden } from "../../api/status.ts";
import { type CustomResource, versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { builtin, type Collection, coreEvents, leases, secrets } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import type { Operator, Permission } from "./definition.ts";
import { builtinKindOf, clusterNameOf, hooksOf, type Identity, serviceNameOf } from "./layout.ts";

const READ = ["get", "list", "watch"];

function permissionsOfController(operator: Operator<KubeObject>): Permission[] {
  const { of, owns = [], watches = [], permissions = [], finalize } = operator;
  const isCustom = !builtinKindOf(of);
  const all: (Permission | false)[] = [
    // A custom resource is patched when one of its versions is retired.
    { of, verbs: finalize || isCustom ? [...READ, "patch"] : READ },
    isCustom && { of, subresource: "status", verbs: ["patch"] },
    // The admission plugin OwnerReferencesPermissionEnforcement asks for this.
    owns.length > 0 && { of, subresource: "finalizers", verbs: ["update"] },
    ...owns.map((owned) => ({ of: owned, verbs: [...READ, "create", "patch"] })),
    ...watches.map((watched) => ({ of: watched.of, verbs: READ })),
    ...permissions,
  ];
  const events: Permission = {
    of: coreEvents,
    verbs: ["create", "patch"],
    namespace: of.namespaced ? operator.namespace : "default",
  };
  return all
    .filter((each) => each !== false)
    .map((each) => ({ ...each, namespace: each.namespace ?? operator.namespace }))
    .concat(events as Permission & { namespace: string | undefined });
}

const isScalable = (of: Collection): boolean =>
  (of as CustomResource<KubeObject>).crd.spec.versions.some((each) => each.subresources?.scale);

function permissionsOfWebhooks(
  operator: Operator<KubeObject>,
  identity: Identity,
  hasMountedCertificate: boolean,
): Permission[] {
  const hooks = hooksOf(operator);
  if (hooks.length === 0) return [];
  const verbs = ["list", "watch", "patch"];
  const names = [clusterNameOf(identity)];
  const crd = {
    of: builtin(kindOfHook.convert),
    names: [qualifiedResource(operator.of)],
  };
  const isVersioned = versionsOf(operator.of).length > 1;
  const all: (Permission | false)[] = [
    !hasMountedCertificate && {
      of: secrets,
      verbs,
      names: [serviceNameOf(identity)],
      namespace: identity.namespace,
    },
    ...[kindOfHook.default, kindOfHook.validate].map(
      (kind) =>
        hooks.some((hook) => kindOfHook[hook] === kind) && { of: builtin(kind), verbs, names },
    ),
    isVersioned && { ...crd, verbs },
    // The kind's versions are protected in every namespace, and a Scale lacks the object.
    isVersioned && isScalable(operator.of) && { of: operator.of, verbs: ["get"] },
    isVersioned && !operator.namespace && { ...crd, subresource: "status", verbs: ["patch"] },
  ];
  return all.filter((each) => each !== false);
}

/** What a new pod reads to tell whether it fits, even if its image has lost its webhooks. */
function permissionsOfRollout(operator: Operator<KubeObject>, identity: Identity): Permission[] {
  const { length } = versionsOf(operator.of);
  if (length === 0 && hooksOf(operator).length === 0) return [];
  const verbs = ["get"];
  const { name, namespace } = identity;
  const all: (Permission | false)[] = [
    { of: builtin(kindOfHook.default), verbs, names: [clusterNameOf(identity)] },
    { of: builtin(kindOfHook.validate), verbs, names: [clusterNameOf(identity)] },
    !builtinKindOf(operator.of) && {
      of: builtin(kindOfHook.convert),
      verbs,
      names: [qualifiedResource(operator.of)],
    },
    length > 1 && { of: builtin("apps/v1/Deployment"), verbs, names: [name], namespace },
  ];
  return all.filter((each) => each !== false);
}

/** The rules of each namespace's Role. The key "" has those of the ClusterRole. */
export function rulesByNamespace(
  operators: readonly Operator<KubeObject>[],
  identity: Identity,
  hasMountedCertificate: boolean,
): Map<string, PolicyRule[]> {
  const permissions: Permission[] = [
    ...operators.flatMap(permissionsOfController),
    ...operators.flatMap((each) => permissionsOfWebhooks(each, identity, hasMountedCertificate)),
    ...operators.flatMap((each) => permissionsOfRollout(each, identity)),
    // RBAC cannot restrict a create to a name.
    { of: leases, verbs: ["create"], namespace: identity.namespace },
    { of: leases, verbs: ["get", "update"], names: [identity.name], namespace: identity.namespace },
  ];
  const rules = new Map<string, PolicyRule>();
  const byNamespace = new Map<string, PolicyRule[]>();
  for (const { of, subresource, verbs, names, namespace } of permissions) {
    const scope = (of.namespaced && namespace) || "";
    const resource = subresource ? `${of.resource}/${subresource}` : of.resource;
    const key = JSON.stringify([scope, of.group, resource, names]);
    let rule = rules.get(key);
    if (!rule) {
      rule = { apiGroups: [of.group], resources: [resource], verbs: [] };
      if (names) rule.resourceNames = [...names];
      rules.set(key, rule);
      byNamespace.getOrInsert(scope, []).push(rule);
    }
    rule.verbs = [...new Set([...rule.verbs, ...verbs])];
  }
  return byNamespace;
}

const REFUSAL = /cannot (\w+) resource "([^"/]+)(?:\/([^"]+))?" in API group "([^"]*)"/;

/** What to add to an operator, if RBAC has refused its request. */
export function missingPermissionOf(
  error: unknown,
  { name }: Identity,
  { namespace: ownNamespace }: Operator<KubeObject>,
): string | undefined {
  const { message = "" } = isForbidden(error) ? (error as Error) : {};
  const [, verb, resource, subresource, group] = REFUSAL.exec(message) ?? [];
  if (!verb || !message.includes(`:${name}" cannot`)) return undefined;
  const versions = kinds.filter((kind) => kind.group === group && kind.plural === resource);
  const kind = versions.find(({ version }) => /^v\d+$/.test(version)) ?? versions[0];
  const namespace = /in the namespace "([^"]+)"/.exec(message)?.[1];
  const fields = [
    `of: ${kind ? `builtin("${nameOfKind(kind)}")` : resource}`,
    subresource && `subresource: "${subresource}"`,
    `verbs: ["${verb}"]`,
    ownNamespace && namespace && namespace !== ownNamespace && `namespace: "${namespace}"`,
  ];
  return `${message}; add to the operator: permissions: [{ ${fields.filter(Boolean).join(", ")} }]`;
}
