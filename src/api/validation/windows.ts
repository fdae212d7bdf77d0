// Validates Linux-only and Windows-only pod fields
// (pkg/apis/core/validation, validateLinux, validateWindows and validateWindowsHostProcessPod).

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain } from "../names.ts";
import type { Errors } from "./errors.ts";
import { containersWithPaths } from "./paths.ts";

const linuxOnlyPodFields = [
  ...([
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "fsGroup",
    "fsGroupChangePolicy",
    "sysctls",
  ] as const),
  ...([
    "runAsUser",
    "runAsGroup",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "seLinuxChangePolicy",
  ] as const),
];
const linuxOnlyContainerFields = [
  ...([
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
  ] as const),
  ...(["allowPrivilegeEscalation", "procMount", "runAsUser", "runAsGroup"] as const),
];

const MAX_CREDENTIAL_SPEC = 64 * 1024;
const MAX_DOMAIN = 255;
const MAX_USER = 104;
const NETBIOS_NAME = /^[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}$/;
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/i;

/** Validates "user" or "domain\\user". */
function userNameProblems(name: string): string[] {
  if (name === "") return ["runAsUserName cannot be an empty string"];
  if ([...name].some((c) => c < " " || c === "\x7f"))
    return ["runAsUserName cannot contain control characters"];
  const [user = "", domain, extra] = name.split("\\").reverse();
  if (extra !== undefined) return ["runAsUserName cannot contain more than one backslash"];
  const isDomain =
    domain === undefined ||
    NETBIOS_NAME.test(domain) ||
    domain.split(".").every((label) => DNS_LABEL.test(label));
  const problems: [isWrong: boolean, text: string][] = [
    [
      Buffer.byteLength(domain ?? "") > MAX_DOMAIN,
      `Domain length must be under ${MAX_DOMAIN + 1} characters`,
    ],
    [!isDomain, "Domain doesn't match the NetBios nor the DNS format"],
    [user === "", "User cannot be empty"],
    [
      Buffer.byteLength(user) > MAX_USER,
      `User length must not be longer than ${MAX_USER} characters`,
    ],
    [/^[. ]+$/.test(user), "User cannot contain only periods or spaces"],
    [
      /["/:;|=,+*?<>@[\]]/.test(user),
      'User cannot contain the following characters: "/\\:;|=,+*?<>@[]',
    ],
  ];
  return problems.flatMap(([isWrong, text]) => (isWrong ? [`runAsUserName's ${text}`] : []));
}

export function validateWindowsOptions(
  options: core.WindowsSecurityContextOptions,
  field: string,
  errors: Errors,
): void {
  const { gmsaCredentialSpecName: name, gmsaCredentialSpec: spec, runAsUserName: user } = options;
  if (name !== undefined)
    errors.invalidEach(`${field}.gmsaCredentialSpecName`, name, dns1123Subdomain(name));
  if (spec === "")
    errors.invalid(
      `${field}.gmsaCredentialSpec`,
      spec,
      "gmsaCredentialSpec cannot be an empty string",
    );
  else if (Buffer.byteLength(spec ?? "") > MAX_CREDENTIAL_SPEC)
    errors.invalid(
      `${field}.gmsaCredentialSpec`,
      spec,
      "gmsaCredentialSpec size must be under 64 KiB",
    );
  if (user !== undefined)
    errors.invalidEach(`${field}.runAsUserName`, user, userNameProblems(user));
}

type Containers = readonly (readonly [container: core.Container, field: string])[];

/** Validates that either all of a pod's containers are HostProcess containers, or none is. */
function validateHostProcesses(
  spec: core.PodSpec,
  containers: Containers,
  field: string,
  errors: Errors,
): void {
  const podValue = spec.securityContext?.windowsOptions?.hostProcess;
  let count = 0;
  for (const [{ securityContext }, at] of containers) {
    const containerValue = securityContext?.windowsOptions?.hostProcess;
    if (podValue !== undefined && containerValue !== undefined && containerValue !== podValue)
      errors.invalid(
        `${at}.securityContext.windowsOptions.hostProcess`,
        containerValue,
        `pod hostProcess value must be identical if both are specified, was ${podValue}`,
      );
    if (containerValue ?? podValue) count++;
  }
  if (count === 0) return;
  if (count !== containers.length)
    errors.invalid(
      field,
      "",
      "If pod contains any hostProcess containers then all containers must be HostProcess containers",
    );
  if (!spec.hostNetwork)
    errors.invalid(
      `${field}.hostNetwork`,
      false,
      "hostNetwork must be true if pod contains any hostProcess containers",
    );
}

export function validateWindows(spec: core.PodSpec, field: string, errors: Errors): void {
  const containers = containersWithPaths(spec, field);
  validateHostProcesses(spec, containers, field, errors);
  const os = spec.os?.name;
  const at = `${field}.securityContext`;
  if (os === "linux") {
    const forbid = (where: string) =>
      errors.forbidden(`${where}.windowsOptions`, "windows options cannot be set for a linux pod");
    if (spec.securityContext?.windowsOptions) forbid(at);
    for (const [c, where] of containers)
      if (c.securityContext?.windowsOptions) forbid(`${where}.securityContext`);
  }
  if (os !== "windows") return;
  const forbid = (where: string) => errors.forbidden(where, "cannot be set for a windows pod");
  for (const name of ["hostUsers", "shareProcessNamespace"] as const)
    if (spec[name] !== undefined) forbid(`${field}.${name}`);
  for (const name of ["hostPID", "hostIPC"] as const) if (spec[name]) forbid(`${field}.${name}`);
  for (const name of linuxOnlyPodFields)
    if (spec.securityContext?.[name] !== undefined) forbid(`${at}.${name}`);
  for (const [c, where] of containers)
    for (const name of linuxOnlyContainerFields)
      if (c.securityContext?.[name] !== undefined) forbid(`${where}.securityContext.${name}`);
}
