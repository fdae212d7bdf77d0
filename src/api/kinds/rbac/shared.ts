// Rules shared by Role and ClusterRole, and by their bindings.
import { deepEqual } from "../../equal.ts";
import type * as rbac from "../../gen/rbac/v1.ts";
import { dns1123Subdomain, pathSegment } from "../../names.ts";
import {
  age,
  ageColumn,
  name,
  nameColumn,
  type Printer,
  text,
  wide,
} from "../../printers/column.ts";
import { type Errors, IMMUTABLE, type Validator } from "../../validation/errors.ts";

const RBAC = "rbac.authorization.k8s.io";

export function validatePolicyRules(
  list: readonly rbac.PolicyRule[] | null | undefined,
  errors: Errors,
  namespaced: boolean,
): void {
  (list ?? []).forEach((r, i) => {
    const at = `rules[${i}]`;
    if (!r.verbs?.length) errors.required(`${at}.verbs`, "verbs must contain at least one value");
    if (r.nonResourceURLs?.length) {
      if (namespaced)
        errors.invalid(
          `${at}.nonResourceURLs`,
          r.nonResourceURLs,
          "namespaced rules cannot apply to non-resource URLs",
        );
      if (r.apiGroups?.length || r.resources?.length || r.resourceNames?.length)
        errors.invalid(
          `${at}.nonResourceURLs`,
          r.nonResourceURLs,
          "rules cannot apply to both regular resources and non-resource URLs",
        );
      return;
    }
    if (!r.apiGroups?.length)
      errors.required(`${at}.apiGroups`, "resource rules must supply at least one api group");
    if (!r.resources?.length)
      errors.required(`${at}.resources`, "resource rules must supply at least one resource");
  });
}

export function bindingDefaults(b: rbac.RoleBinding): void {
  if (b.roleRef) b.roleRef.apiGroup ||= RBAC;
  for (const s of b.subjects ?? [])
    if (s.kind === "User" || s.kind === "Group") s.apiGroup ||= RBAC;
}

function validateSubject(s: rbac.Subject, at: string, errors: Errors, namespaced: boolean): void {
  if (!s.name) errors.required(`${at}.name`);
  switch (s.kind) {
    case "ServiceAccount":
      if (s.apiGroup) errors.notSupported(`${at}.apiGroup`, s.apiGroup, [""]);
      if (!namespaced && !s.namespace) errors.required(`${at}.namespace`);
      if (s.name) errors.invalidEach(`${at}.name`, s.name, dns1123Subdomain(s.name));
      break;
    case "User":
    case "Group":
      if (s.apiGroup !== RBAC) errors.notSupported(`${at}.apiGroup`, s.apiGroup, [RBAC]);
      break;
    default:
      errors.notSupported(`${at}.kind`, s.kind, ["ServiceAccount", "User", "Group"], true);
  }
}

/**
 * @param kinds the allowed kinds of roleRef, on which authorization and the escalation check rely
 */
export const bindingValidator =
  (namespaced: boolean, ...kinds: string[]): Validator<rbac.RoleBinding> =>
  (b, errors, old) => {
    if (!b.roleRef?.name) errors.required("roleRef.name");
    else errors.invalidEach("roleRef.name", b.roleRef.name, pathSegment(b.roleRef.name));
    if (b.roleRef && b.roleRef.apiGroup !== RBAC)
      errors.notSupported("roleRef.apiGroup", b.roleRef.apiGroup, [RBAC]);
    if (b.roleRef && !kinds.includes(b.roleRef.kind))
      errors.notSupported("roleRef.kind", b.roleRef.kind, kinds, true);
    if (old && !deepEqual(b.roleRef, old.roleRef))
      errors.invalid(
        "roleRef",
        b.roleRef,
        errors.gates.has("RoleRefImmutableError") ? IMMUTABLE : "cannot change roleRef",
      );
    (b.subjects ?? []).forEach((s, i) => {
      validateSubject(s, `subjects[${i}]`, errors, namespaced);
    });
  };

const subjects = (b: rbac.RoleBinding, kind: string) =>
  (b.subjects ?? [])
    .filter((s) => s.kind === kind)
    .map((s) => (kind === "ServiceAccount" ? `${s.namespace ?? ""}/${s.name}` : s.name))
    .join(", ");

export const bindingTable: Printer<rbac.RoleBinding> = {
  columns: [
    nameColumn,
    text("Role"),
    ageColumn,
    wide("Users"),
    wide("Groups"),
    wide("ServiceAccounts"),
  ],
  cells: (b) => [
    name(b),
    `${b.roleRef.kind}/${b.roleRef.name}`,
    age(b),
    subjects(b, "User"),
    subjects(b, "Group"),
    subjects(b, "ServiceAccount"),
  ],
};
