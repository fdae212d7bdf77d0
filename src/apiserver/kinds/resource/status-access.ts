// Checks the extra permission required for each changed part of a ResourceClaim's status
// (DRAResourceClaimGranularStatusAuthorization).
import { deepEqual } from "../../../api/equal.ts";
import type * as resource from "../../../api/gen/resource/v1.ts";
import { invalid } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { forbiddenFor } from "../../auth/rbac.ts";
import type { Attributes, AuthorizationCheck, UserInfo } from "../../model/request.ts";

type Status = resource.ResourceClaimStatus;

const GROUP = "resource.k8s.io";

function changedDrivers({ devices: next = [] }: Status, { devices: old = [] }: Status): string[] {
  const onlyIn = (devices: typeof next, others: typeof next) =>
    devices.filter((device) => !others.some((other) => deepEqual(device, other)));
  return [
    ...new Set([...onlyIn(next, old), ...onlyIn(old, next)].map(({ driver }) => driver)),
  ].sort();
}

/**
 * Whether the user is a service account whose token is bound to the one node that the devices are
 * on.
 */
function isOnAllocatedNode(
  { name, extra }: UserInfo,
  allocation: resource.AllocationResult,
): boolean {
  const nodes = extra?.["authentication.kubernetes.io/node-name"] ?? [];
  const onlyThatNode = {
    nodeSelectorTerms: [{ matchFields: [{ key: "metadata.name", operator: "In", values: nodes }] }],
  };
  return (
    name.startsWith("system:serviceaccount:") &&
    nodes.length === 1 &&
    deepEqual(allocation.nodeSelector, onlyThatNode)
  );
}

/** Throws a StatusError that names each missing permission. */
export async function checkStatusAccess(
  { metadata, status: next = {} }: resource.ResourceClaim,
  old: Status,
  { user, verb }: Pick<Attributes, "user" | "verb">,
  allowed: AuthorizationCheck,
): Promise<void> {
  const errors = new ErrorList();
  /** Returns the denial message, or undefined if any of the verbs is allowed. */
  const denial = async (
    verbs: readonly string[],
    subresource: string,
    scope: { namespace?: string; name?: string },
  ) => {
    const target = {
      group: GROUP,
      version: "v1",
      resource: "resourceclaims",
      subresource,
      ...scope,
    };
    const alternatives = verbs.map(
      (one): Attributes => ({ user, verb: one, resource: target, path: "" }),
    );
    for (const attributes of alternatives) if (await allowed(attributes)) return undefined;
    return forbiddenFor(alternatives[0]!).message;
  };
  if (
    !deepEqual(next.allocation, old.allocation) ||
    !deepEqual(next.reservedFor ?? [], old.reservedFor ?? [])
  ) {
    const why = await denial([verb], "binding", {});
    const needed = `changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="${verb}" permission`;
    if (why) errors.forbidden("status.allocation", `${needed}: ${why}`);
  }
  if (next.allocation) {
    const verbs = [
      ...(isOnAllocatedNode(user, next.allocation) ? [`associated-node:${verb}`] : []),
      `arbitrary-node:${verb}`,
    ];
    for (const name of changedDrivers(next, old)) {
      const why = await denial(verbs, "driver", { namespace: metadata.namespace, name });
      const needed = `changing status.devices requires resource="resourceclaims/driver", verb="[${verbs.join(" ")}]" permission`;
      if (why) errors.forbidden("status.devices", `${needed}: ${why}`);
    }
  }
  if (errors.list.length > 0)
    throw invalid({ group: GROUP, kind: "ResourceClaim" }, metadata.name ?? "", errors.list);
}
