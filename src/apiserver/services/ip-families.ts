// Defaults and validates a Service's IP families against the cluster's
// (pkg/registry/core/service/storage/alloc.go, initIPFamilyFields).
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { validateServiceAddresses } from "../../api/kinds/core/service-addresses.ts";
import { type Family, familyOf } from "../../api/rules/ip.ts";
import { clusterIPsOf } from "../../api/rules/services.ts";
import { Errors } from "../../api/validation/errors.ts";

type Spec = core.ServiceSpec;

const POLICY = "spec.ipFamilyPolicy";
const otherFamily = (family: string): Family => (family === "IPv4" ? "IPv6" : "IPv4");

/** A PreferDualStack Service keeps its families when the cluster gains or loses one. */
const keepsFamilies = (spec: Spec, before: Spec): boolean =>
  spec.type === before.type &&
  [spec, before].every((s) => s.ipFamilyPolicy === "PreferDualStack") &&
  deepEqual(spec.clusterIPs, before.clusterIPs) &&
  deepEqual(spec.ipFamilies, before.ipFamilies);

/** Only a change to SingleStack releases the secondary address or family. */
function release<T>(
  current: T[] | undefined,
  previous: T[] | undefined,
  what: string,
  policy: string,
  errors: Errors,
): T[] | undefined {
  if (policy === "SingleStack")
    return deepEqual(current, previous) ? current?.slice(0, 1) : current;
  if (current && current.length > 0 && current.length < (previous?.length ?? 0))
    errors.invalid(POLICY, policy, `must be 'SingleStack' to release the secondary ${what}`);
  return current;
}

/**
 * Ignores the errors that the stored Service already has, because an older version may have
 * accepted its addresses.
 */
function validateNewAddresses(spec: Spec, before: Spec | undefined, errors: Errors): void {
  const [current, stored] = [new Errors(errors.gates), new Errors(errors.gates)];
  validateServiceAddresses(spec, current);
  if (before) validateServiceAddresses(before, stored);
  errors.list.push(
    ...current.list.filter((error) => !stored.list.some((known) => deepEqual(known, error))),
  );
}

/**
 * Sets ipFamilyPolicy and ipFamilies. Not for ExternalName Services.
 * @param clusterFamilies the cluster's families, the primary first
 */
export function initIPFamilies(
  spec: Spec,
  before: Spec | undefined,
  clusterFamilies: readonly Family[],
  errors: Errors,
): void {
  if (before && keepsFamilies(spec, before)) return;
  // A headless Service without a selector may use any family.
  const allowsAnyFamily =
    spec.clusterIP === "None" && Object.keys(spec.selector ?? {}).length === 0;
  spec.ipFamilyPolicy ??=
    before?.ipFamilyPolicy ?? (allowsAnyFamily ? "RequireDualStack" : "SingleStack");
  validateNewAddresses(spec, before, errors);
  if (errors.list.length > 0) return;
  if (before) {
    spec.clusterIPs = release(
      spec.clusterIPs,
      before.clusterIPs,
      "cluster IP",
      spec.ipFamilyPolicy,
      errors,
    );
    spec.ipFamilies = release(
      spec.ipFamilies,
      before.ipFamilies,
      "IP family",
      spec.ipFamilyPolicy,
      errors,
    );
  }
  const isSingle = spec.ipFamilyPolicy === "SingleStack";
  const ips = clusterIPsOf(spec);
  const families = [...(spec.ipFamilies ?? [])];
  const messagePrefix = "must be 'RequireDualStack' or 'PreferDualStack' when multiple";
  if (isSingle && ips.length > 1)
    errors.invalid(POLICY, spec.ipFamilyPolicy, `${messagePrefix} cluster IPs are specified`);
  if (isSingle && families.length > 1)
    errors.invalid(POLICY, spec.ipFamilyPolicy, `${messagePrefix} IP families are specified`);
  for (const [i, ip] of ips.entries()) {
    if (i < families.length) continue;
    const family = familyOf(ip);
    if (clusterFamilies.includes(family)) families.push(family);
    else
      errors.invalid(`spec.clusterIPs[${i}]`, ips, `${family} is not configured on this cluster`);
  }
  if (errors.list.length > 0) return;
  if (!allowsAnyFamily) {
    if (spec.ipFamilyPolicy === "RequireDualStack" && clusterFamilies.length < 2)
      errors.invalid(
        POLICY,
        spec.ipFamilyPolicy,
        "this cluster is not configured for dual-stack services",
      );
    for (const [i, family] of families.entries())
      if (!clusterFamilies.includes(family as Family))
        errors.invalid(`spec.ipFamilies[${i}]`, family, "not configured on this cluster");
  }
  const first = families[0] ?? clusterFamilies[0]!;
  spec.ipFamilies =
    families.length < 2 && !isSingle && (allowsAnyFamily || clusterFamilies.length === 2)
      ? [first, otherFamily(first)]
      : [first, ...families.slice(1)];
}
