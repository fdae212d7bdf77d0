// Validates a Service's cluster IPs, independently of the cluster's CIDRs
// (pkg/apis/core/validation, ValidateServiceClusterIPsRelatedFields).
import type * as core from "../../gen/core/v1.ts";
import { parseAddress, unmapIPv4 } from "../../rules/ip.ts";
import { clusterIPsOf } from "../../rules/services.ts";
import { validateIP } from "../../validation/addresses.ts";
import type { Errors } from "../../validation/errors.ts";

const knownFamilies = ["IPv4", "IPv6"];
const knownPolicies = ["SingleStack", "PreferDualStack", "RequireDualStack"];
const IMMUTABLE_ONCE_SET = "may not change once set";

export function validateServiceAddresses(spec: core.ServiceSpec, errors: Errors): void {
  const { clusterIP = "", ipFamilies = [], ipFamilyPolicy } = spec;
  const ips = spec.clusterIPs?.length ? spec.clusterIPs : clusterIP ? [clusterIP] : [];
  const field = "spec.clusterIPs";
  if (ips.length > 0 && clusterIP === "")
    errors.invalid(field, ips, "must be empty when `clusterIP` is not specified");
  else if (ips.length > 0 && ips[0] !== clusterIP)
    errors.invalid(field, ips, "first value must match `clusterIP`");
  ipFamilies.forEach((family, i) => {
    if (!knownFamilies.includes(family))
      errors.notSupported(`spec.ipFamilies[${i}]`, family, knownFamilies);
    if (ipFamilies.indexOf(family) < i) errors.duplicate(`spec.ipFamilies[${i}]`, family);
  });
  if (ipFamilyPolicy !== undefined && !knownPolicies.includes(ipFamilyPolicy))
    errors.notSupported("spec.ipFamilyPolicy", ipFamilyPolicy, knownPolicies);
  if (ips[0] === "None") {
    if (ips.length > 1) errors.invalid(field, ips, "'None' must be the first and only value");
    return;
  }
  const invalidIps = ips.filter((ip, i) => !validateIP(ip, `${field}[${i}]`, errors));
  if (ips.length > 2) errors.invalid(field, ips, "may only hold up to 2 values");
  if (invalidIps.length > 0) return;
  const families = ips.map((ip) => unmapIPv4(parseAddress(ip)!).family);
  if (new Set(families).size < families.length)
    errors.invalid(field, ips, "may specify no more than one IP for each IP family");
  ips.forEach((ip, i) => {
    const expectedFamily = ipFamilies[i];
    if (expectedFamily !== undefined && expectedFamily !== families[i])
      errors.invalid(
        `${field}[${i}]`,
        ip,
        `expected an ${expectedFamily} value as indicated by \`ipFamilies[${i}]\``,
      );
  });
}

/** Cluster IPs are immutable, except that a secondary one can be added or removed. */
export function validateServiceAddressesUpdate(
  spec: core.ServiceSpec,
  old: core.ServiceSpec,
  errors: Errors,
): void {
  if (old.type === "ExternalName" || spec.type === "ExternalName" || !old.clusterIP) return;
  if (old.clusterIP === "None" && spec.clusterIP === "None") return;
  const ips = spec.clusterIPs?.length ? spec.clusterIPs : [spec.clusterIP ?? ""];
  const changed = (before: readonly string[], after: readonly string[]) =>
    before.flatMap((value, i) => (after[i] !== undefined && after[i] !== value ? [i] : []));
  for (const i of changed(old.clusterIP === "None" ? ["None"] : clusterIPsOf(old), ips))
    errors.invalid(`spec.clusterIPs[${i}]`, ips, IMMUTABLE_ONCE_SET);
  if (
    (old.clusterIP === "None") === (spec.clusterIP === "None") &&
    changed(old.ipFamilies ?? [], spec.ipFamilies ?? []).length > 0
  )
    errors.invalid("spec.ipFamilies[0]", spec.ipFamilies, IMMUTABLE_ONCE_SET);
}
