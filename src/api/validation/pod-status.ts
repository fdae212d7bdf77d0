// Validates a pod's status and its transitions.

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../names.ts";
import { illegallyRestarted, statusLists } from "../rules/restarts.ts";
import { isDualStack, validateIP } from "./addresses.ts";
import { type Errors, IMMUTABLE } from "./errors.ts";
import { validateUnixId } from "./security-context.ts";

function validateGeneration(value: number | undefined, field: string, errors: Errors): void {
  if (value !== undefined && value < 0)
    errors.invalid(`${field}.observedGeneration`, value, "must be a non-negative integer");
}

function validateAddresses(
  list: readonly { ip?: string }[] | undefined,
  field: string,
  errors: Errors,
): void {
  if (!list) return;
  list.forEach(({ ip = "" }, i) => validateIP(ip, `${field}[${i}]`, errors));
  if (list.length < 2 || isDualStack(list.map(({ ip = "" }) => ip))) return;
  const badValue = list.map(({ ip = "" }) => ({ IP: ip }));
  errors.invalid(field, badValue, "may specify no more than one IP for each IP family");
}

function validateNominatedNodeName({ status }: core.Pod, old: core.Pod, errors: Errors): void {
  const name = status?.nominatedNodeName;
  if (!name || name === old.status?.nominatedNodeName) return;
  errors.invalidEach("status.nominatedNodeName", name, dns1123Subdomain(name));
  if (old.spec.nodeName && errors.gates.enabled("ClearingNominatedNodeNameAfterBinding"))
    errors.forbidden(
      "status.nominatedNodeName",
      "may not be set on pods that are already bound to a node",
    );
}

function validateClaims({ spec, status }: core.Pod, errors: Errors): void {
  status?.resourceClaimStatuses?.forEach(({ name, resourceClaimName: claim }, i, all) => {
    const at = `status.resourceClaimStatuses[${i}].name`;
    if (!spec.resourceClaims?.some((c) => c.name === name))
      errors.invalid(at, name, "must match the name of an entry in `spec.resourceClaims`");
    if (all.findIndex((other) => other.name === name) < i) errors.duplicate(at, name);
    const claimField = errors.gates.has("ClaimStatusErrorPath")
      ? `status.resourceClaimStatuses[${i}].resourceClaimName`
      : at;
    if (claim !== undefined) errors.invalidEach(claimField, claim, dns1123Subdomain(claim));
  });
}

function validateExtendedResourceClaim({ spec, status }: core.Pod, errors: Errors): void {
  if (!status?.extendedResourceClaimStatus) return;
  const field = "status.extendedResourceClaimStatus";
  const { requestMappings, resourceClaimName: claim } = status.extendedResourceClaimStatus;
  if (!requestMappings?.length)
    errors.required(`${field}.requestMappings`, "at least one request mapping is required");
  const containers = [...(spec.containers ?? []), ...(spec.initContainers ?? [])];
  const seen = new Set<string>();
  requestMappings?.forEach(({ containerName, resourceName, requestName }, i) => {
    const at = `${field}.requestMappings[${i}]`;
    const container = containers.find(({ name }) => name === containerName);
    if (!container)
      errors.invalid(
        `${at}.containerName`,
        containerName,
        "must match the name of an entry in spec.initContainers.name or spec.containers.name",
      );
    else if (!Object.hasOwn(container.resources?.requests ?? {}, resourceName))
      errors.invalid(
        `${at}.resourceName`,
        resourceName,
        "must match the extended resource name of an entry in spec.initContainers.resources.requests or spec.containers.resources.requests",
      );
    errors.invalidEach(`${field}.requestName`, requestName, dns1123Label(requestName));
    const key = JSON.stringify([containerName, resourceName, requestName]);
    if (seen.has(key))
      for (const [name, value] of Object.entries({ containerName, resourceName, requestName }))
        errors.duplicate(`${at}.${name}`, value);
    seen.add(key);
  });
  if (claim) errors.invalidEach(`${field}.resourceClaimName`, claim, dns1123Subdomain(claim));
  else errors.required(`${field}.resourceClaimName`);
}

const healths: readonly string[] = ["Healthy", "Unhealthy", "Unknown"];
const MAX_HEALTH_MESSAGE = 1024;

function validateDeviceHealth(
  devices: readonly core.ResourceHealth[] | undefined,
  field: string,
  errors: Errors,
): void {
  const seen = new Set<string>();
  devices?.forEach(({ resourceID, health = "", message }, i) => {
    if (!healths.includes(health)) errors.notSupported(`${field}[${i}].health`, health, healths);
    if (message === "") errors.required(`${field}[${i}].message`, "must be non-empty if specified");
    if (message && Buffer.byteLength(message) > MAX_HEALTH_MESSAGE)
      errors.tooLong(`${field}[${i}].message`, MAX_HEALTH_MESSAGE);
    if (seen.has(resourceID)) errors.duplicate(`${field}[${i}].resourceID`, resourceID);
    seen.add(resourceID);
  });
}

/** Returns the resource names that are valid in a container's allocatedResourcesStatus. */
function deviceResources(
  { name, resources }: core.Container,
  { extendedResourceClaimStatus: extended }: core.PodStatus,
): string[] {
  const mappings =
    extended?.requestMappings?.filter(({ containerName }) => containerName === name) ?? [];
  return [
    ...Object.keys(resources?.requests ?? {}),
    ...(resources?.claims ?? []).map(({ name, request }) =>
      request ? `claim:${name}/${request}` : `claim:${name}`,
    ),
    ...mappings.map(({ requestName }) => `claim:${extended!.resourceClaimName}/${requestName}`),
  ];
}

function validateAllocatedResources({ spec, status = {} }: core.Pod, errors: Errors): void {
  for (const [list, containers] of [
    ["containerStatuses", spec.containers],
    ["initContainerStatuses", spec.initContainers],
  ] as const)
    status[list]?.forEach(({ name, allocatedResourcesStatus }, i) => {
      allocatedResourcesStatus?.forEach(({ name: resource, resources }, j) => {
        const at = `status.${list}[${i}].allocatedResourcesStatus[${j}]`;
        const container = containers?.find((one) => one.name === name);
        const kinds = resource.startsWith("claim:") ? "claims" : "requests";
        if (container && !deviceResources(container, status).includes(resource))
          errors.invalid(
            `${at}.name`,
            resource,
            `must match one of the container's resource ${kinds}`,
          );
        validateDeviceHealth(resources, `${at}.resources`, errors);
      });
    });
  status.ephemeralContainerStatuses?.forEach(({ allocatedResourcesStatus }, i) => {
    if (allocatedResourcesStatus?.length)
      errors.forbidden(
        `status.ephemeralContainerStatuses[${i}].allocatedResourcesStatus`,
        "must not be specified in container status",
      );
  });
}

/** The user of an image can have a higher ID than `runAsUser` allows. */
const MAX_REPORTED_UID = 2 ** 32 - 1;

function validateUsers({ spec, status = {} }: core.Pod, errors: Errors): void {
  for (const list of statusLists)
    status[list]?.forEach(({ user }, i) => {
      const at = `status.${list}[${i}].user.linux`;
      if (!user?.linux) return;
      if (spec.os?.name === "windows")
        return errors.forbidden(at, "cannot be set for a windows pod");
      validateUnixId(
        user.linux.uid,
        `${at}.uid`,
        errors,
        errors.gates.has("LargeReportedUID") ? MAX_REPORTED_UID : undefined,
      );
      validateUnixId(user.linux.gid, `${at}.gid`, errors);
      user.linux.supplementalGroups?.forEach((group, j) =>
        validateUnixId(group, `${at}.supplementalGroups[${j}]`, errors),
      );
    });
}

export function validatePodStatusUpdate(pod: core.Pod, old: core.Pod, errors: Errors): void {
  const [status, before] = [pod.status ?? {}, old.status ?? {}];
  status.conditions?.forEach(({ type, observedGeneration }, i) => {
    validateGeneration(observedGeneration, `status.conditions[${i}]`, errors);
    errors.invalidEach(`status.conditions[${i}].Type`, type, qualifiedName(type));
  });
  validateNominatedNodeName(pod, old, errors);
  validateGeneration(status.observedGeneration, "status", errors);
  if (before.qosClass && status.qosClass !== before.qosClass)
    errors.invalid("status.qosClass", status.qosClass, IMMUTABLE);
  for (const list of statusLists)
    for (const restarted of before[list] ? illegallyRestarted(old.spec, list, before, status) : [])
      errors.forbidden(
        `status.${list}[${before[list]!.indexOf(restarted)}].state`,
        "may not be transitioned to non-terminated state",
      );
  validateClaims(pod, errors);
  validateExtendedResourceClaim(pod, errors);
  validateUsers(pod, errors);
  validateAllocatedResources(pod, errors);
  validateAddresses(
    status.podIPs ?? (status.podIP ? [{ ip: status.podIP }] : undefined),
    "status.podIPs",
    errors,
  );
  const [first] = status.hostIPs ?? [];
  if (first && (first.ip ?? "") !== (status.hostIP ?? ""))
    errors.invalid("status.hostIPs[0].ip", first.ip, "must be equal to `hostIP`");
  validateAddresses(status.hostIPs, "status.hostIPs", errors);
}
