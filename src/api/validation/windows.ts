// Settings that only one operating system's containers have
// (pkg/apis/core/validation, validateLinux, validateWindows and validateWindowsHostProcessPod).
import type * as core from "../gen/core/v1.ts";
import type { Errors } from "./errors.ts";

const ofPods = [
  ...(["appArmorProfile", "seLinuxOptions", "seccompProfile", "fsGroup", "fsGroupChangePolicy", "sysctls"] as const),
  ...(["runAsUser", "runAsGroup", "supplementalGroups", "supplementalGroupsPolicy", "seLinuxChangePolicy"] as const),
];
const ofContainers = [
  ...(["appArmorProfile", "seLinuxOptions", "seccompProfile", "capabilities", "readOnlyRootFilesystem", "privileged"] as const),
  ...(["allowPrivilegeEscalation", "procMount", "runAsUser", "runAsGroup"] as const),
];
const ofNamespaces = ["hostPID", "hostIPC", "shareProcessNamespace"] as const;

type Containers = readonly (readonly [container: core.Container, field: string])[];

/** Containers that run on the Windows host itself: all of a pod's, or none. */
function hostProcesses(spec: core.PodSpec, containers: Containers, field: string, errors: Errors): void {
  const ofPod = spec.securityContext?.windowsOptions?.hostProcess;
  let count = 0;
  for (const [{ securityContext }, at] of containers) {
    const own = securityContext?.windowsOptions?.hostProcess;
    if (ofPod !== undefined && own !== undefined && own !== ofPod)
      errors.invalid(
        `${at}.securityContext.windowsOptions.hostProcess`,
        own,
        `pod hostProcess value must be identical if both are specified, was ${ofPod}`,
      );
    if (own ?? ofPod) count++;
  }
  if (count === 0) return;
  if (count !== containers.length)
    errors.invalid(field, "", "If pod contains any hostProcess containers then all containers must be HostProcess containers");
  if (!spec.hostNetwork)
    errors.invalid(`${field}.hostNetwork`, false, "hostNetwork must be true if pod contains any hostProcess containers");
}

export function windows(spec: core.PodSpec, field: string, errors: Errors): void {
  const containers: [core.Container, string][] = [];
  for (const key of ["containers", "initContainers"] as const) spec[key]?.forEach((c, i) => containers.push([c, `${field}.${key}[${i}]`]));
  hostProcesses(spec, containers, field, errors);
  const os = spec.os?.name;
  const at = `${field}.securityContext`;
  if (os === "linux") {
    const no = (where: string) => errors.forbidden(`${where}.windowsOptions`, "windows options cannot be set for a linux pod");
    if (spec.securityContext?.windowsOptions) no(at);
    for (const [c, where] of containers) if (c.securityContext?.windowsOptions) no(`${where}.securityContext`);
  }
  if (os !== "windows") return;
  const no = (where: string) => errors.forbidden(where, "cannot be set for a windows pod");
  if (spec.hostUsers !== undefined) no(`${field}.hostUsers`);
  for (const name of ofNamespaces) if (spec[name]) no(`${field}.${name}`);
  for (const name of ofPods) if (spec.securityContext?.[name] !== undefined) no(`${at}.${name}`);
  for (const [c, where] of containers)
    for (const name of ofContainers) if (c.securityContext?.[name] !== undefined) no(`${where}.securityContext.${name}`);
}
