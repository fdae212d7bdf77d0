// What the status of a pod may say, and how it may change.
import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain, qualifiedName } from "../names.ts";
import { revived, statusLists } from "../rules/restarts.ts";
import { address } from "./addresses.ts";
import { type Errors, IMMUTABLE } from "./errors.ts";
import { unixId } from "./security-context.ts";

function generation(value: number | undefined, field: string, errors: Errors): void {
  if (value !== undefined && value < 0) errors.invalid(`${field}.observedGeneration`, value, "must be a non-negative integer");
}

function addresses(list: readonly { ip?: string }[] | undefined, field: string, errors: Errors): void {
  if (!list) return;
  list.forEach(({ ip = "" }, i) => address(ip, `${field}[${i}]`, errors));
  if (list.length < 2 || new Set(list.map(({ ip = "" }) => ip.includes(":"))).size === list.length) return;
  const shown = list.map(({ ip = "" }) => ({ IP: ip }));
  errors.invalid(field, shown, "may specify no more than one IP for each IP family");
}

function nomination({ status }: core.Pod, old: core.Pod, errors: Errors): void {
  const name = status?.nominatedNodeName;
  if (!name || name === old.status?.nominatedNodeName) return;
  errors.names("status.nominatedNodeName", name, dns1123Subdomain(name));
  if (old.spec.nodeName && errors.gates.enabled("ClearingNominatedNodeNameAfterBinding"))
    errors.forbidden("status.nominatedNodeName", "may not be set on pods that are already bound to a node");
}

function claims({ spec, status }: core.Pod, errors: Errors): void {
  status?.resourceClaimStatuses?.forEach(({ name, resourceClaimName: claim }, i, all) => {
    const at = `status.resourceClaimStatuses[${i}].name`;
    if (!spec.resourceClaims?.some((c) => c.name === name))
      errors.invalid(at, name, "must match the name of an entry in `spec.resourceClaims`");
    if (all.findIndex((other) => other.name === name) < i) errors.duplicate(at, name);
    if (claim !== undefined) errors.names(at, claim, dns1123Subdomain(claim));
  });
}

function users({ spec, status = {} }: core.Pod, errors: Errors): void {
  for (const list of statusLists)
    status[list]?.forEach(({ user }, i) => {
      const at = `status.${list}[${i}].user.linux`;
      if (!user?.linux) return;
      if (spec.os?.name === "windows") return errors.forbidden(at, "cannot be set for a windows pod");
      for (const key of ["uid", "gid"] as const) unixId(user.linux[key], `${at}.${key}`, errors);
      user.linux.supplementalGroups?.forEach((group, j) => unixId(group, `${at}.supplementalGroups[${j}]`, errors));
    });
}

export function podStatusUpdate(pod: core.Pod, old: core.Pod, errors: Errors): void {
  const [status, before] = [pod.status ?? {}, old.status ?? {}];
  status.conditions?.forEach(({ type, observedGeneration }, i) => {
    generation(observedGeneration, `status.conditions[${i}]`, errors);
    errors.names(`status.conditions[${i}].Type`, type, qualifiedName(type));
  });
  nomination(pod, old, errors);
  generation(status.observedGeneration, "status", errors);
  if (before.qosClass && status.qosClass !== before.qosClass) errors.invalid("status.qosClass", status.qosClass, IMMUTABLE);
  for (const list of statusLists)
    for (const ended of before[list] ? revived(old.spec, list, before, status) : [])
      errors.forbidden(`status.${list}[${before[list]!.indexOf(ended)}].state`, "may not be transitioned to non-terminated state");
  claims(pod, errors);
  users(pod, errors);
  addresses(status.podIPs ?? (status.podIP ? [{ ip: status.podIP }] : undefined), "status.podIPs", errors);
  const [first] = status.hostIPs ?? [];
  if (first && first.ip !== status.hostIP) errors.invalid("status.hostIPs[0].ip", first.ip, "must be equal to `hostIP`");
  addresses(status.hostIPs, "status.hostIPs", errors);
}
