// A policy can put its parameters into messages and objects, so whoever chooses them must be
// allowed to read them.

import { deepEqual } from "../../../api/equal.ts";
import type { ParamKind, ParamRef } from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { invalid, type StatusError } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { MASTERS_GROUP } from "../../auth/rbac.ts";
import type { GuardedWrite } from "../../model/object.ts";
import type { StrategyDependencies } from "../../registry/hook.ts";

const GROUP = "admissionregistration.k8s.io";

interface Policy extends KubeObject {
  spec?: { paramKind?: ParamKind };
}

interface Binding extends KubeObject {
  spec?: { policyName?: string; paramRef?: ParamRef };
}

/** What is not known needs the permission for everything. */
function resourceOf(
  paramKind: ParamKind | undefined,
  { pluralOf }: StrategyDependencies,
): { group: string; version: string; resource: string } {
  const [version, group = "", ...rest] = (paramKind?.apiVersion ?? "").split("/").reverse();
  if (!version || rest.length > 0) return { group: "*", version: "*", resource: "*" };
  const resource = pluralOf({ group, version, kind: paramKind?.kind ?? "" }) ?? "*";
  return { group, version, resource };
}

function refusal({ kind = "", metadata }: KubeObject, field: string, why: string): StatusError {
  const errors = new ErrorList();
  errors.forbidden(field, why);
  return invalid({ group: GROUP, kind }, metadata.name ?? "", errors.list);
}

export async function authorizeParamKind(
  { object, old, context: { user } }: GuardedWrite<Policy>,
  dependencies: StrategyDependencies,
): Promise<void> {
  const paramKind = object.spec?.paramKind;
  if (!paramKind || deepEqual(paramKind, old?.spec?.paramKind)) return;
  if (user.groups.includes(MASTERS_GROUP)) return;
  const resource = { ...resourceOf(paramKind, dependencies), namespace: "*", name: "*" };
  if (await dependencies.escalation.allowed({ user, verb: "get", path: "", resource })) return;
  throw refusal(
    object,
    "spec.paramKind",
    `user ${JSON.stringify(user.name)} must have "get" permission on all objects of the referenced paramKind (kind=${paramKind.kind}, apiVersion=${paramKind.apiVersion})`,
  );
}

/** @param policies the resource of the bound policy */
export const authorizeParamRef =
  (policies: string) =>
  async (
    { object, old, context: { user } }: GuardedWrite<Binding>,
    dependencies: StrategyDependencies,
  ): Promise<void> => {
    const { paramRef, policyName = "" } = object.spec ?? {};
    if (!paramRef || user.groups.includes(MASTERS_GROUP)) return;
    if (deepEqual(paramRef, old?.spec?.paramRef) && policyName === old?.spec?.policyName) return;
    const policy: Policy | undefined = await dependencies.getPolicy(policies, policyName);
    const { name, namespace } = paramRef;
    const verb = name ? "get" : "list";
    const resource = {
      ...resourceOf(policy?.spec?.paramKind, dependencies),
      ...(namespace && { namespace }),
      ...(name && { name }),
    };
    if (await dependencies.escalation.allowed({ user, verb, path: "", resource })) return;
    const lacks = `user ${JSON.stringify(user.name)} does not have "${verb}" permission`;
    throw refusal(
      object,
      "spec.paramRef",
      policy
        ? `${lacks} on the object referenced by paramRef`
        : `unable to get policy ${policyName} to determine minimum required permissions and ${lacks} for all groups, versions and resources`,
    );
  };
