// Admin access to devices is allowed only in namespaces with this label (KEP-5018).
import type * as resource from "../../../api/gen/resource/v1.ts";
import type { FieldError } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import type { StrategyDependencies } from "../../registry/hook.ts";

const LABEL = "resource.kubernetes.io/admin-access";

interface Namespaced {
  readonly metadata: { readonly namespace?: string };
}

/**
 * Returns an error unless the namespace has the label. `at` is the field that requests admin
 * access, if any.
 */
function check(
  { metadata }: Namespaced,
  at: string | undefined,
  { getNamespaceLabels }: StrategyDependencies,
): FieldError[] {
  if (at === undefined || getNamespaceLabels(metadata.namespace ?? "")?.[LABEL] === "true")
    return [];
  const errors = new ErrorList();
  errors.forbidden(
    at,
    `admin access to devices requires the \`${LABEL}: true\` label on the containing namespace`,
  );
  return errors.list;
}

const adminAccessField = (
  list: readonly ({ adminAccess?: boolean } | undefined)[] | undefined,
  field: string,
): string | undefined => {
  const i = (list ?? []).findIndex((one) => one?.adminAccess);
  return i < 0 ? undefined : `${field}[${i}].adminAccess`;
};

export const checkAdminAccessRequests = (
  object: Namespaced,
  devices: resource.DeviceClaim | undefined,
  parts: StrategyDependencies,
): FieldError[] =>
  check(
    object,
    adminAccessField(
      devices?.requests?.map((r) => r.exactly),
      "spec.devices.requests",
    ),
    parts,
  );

export function checkAdminAccessResults(
  claim: resource.ResourceClaim,
  old: resource.ResourceClaim,
  parts: StrategyDependencies,
): FieldError[] {
  const adminAccessPath = (c: resource.ResourceClaim) =>
    adminAccessField(c.status?.allocation?.devices?.results, "status.allocation.devices.results");
  return adminAccessPath(old) === undefined ? check(claim, adminAccessPath(claim), parts) : [];
}
