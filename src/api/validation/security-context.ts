// Validates the security contexts of a pod and of its containers (pkg/apis/core/validation,
// validatePodSpecSecurityContext and ValidateSecurityContext).

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";
import { sysctlNamespace } from "../rules/sysctls.ts";
import type { Errors } from "./errors.ts";
import { validateRelativePath } from "./paths.ts";
import { validateWindowsOptions } from "./windows.ts";

const MAX_ID = 2 ** 31 - 1;
/** PATH_MAX without the terminating zero. */
const MAX_APP_ARMOR_PROFILE = 4095;
const SYSCTL = /^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$/;

/** A UID or a GID. */
export function validateUnixId(
  value: number | undefined,
  field: string,
  errors: Errors,
  max = MAX_ID,
): void {
  if (value !== undefined && !(Number(value) >= 0 && Number(value) <= max))
    errors.invalid(field, value, `must be between 0 and ${max}, inclusive`);
}

/**
 * Validates a seccomp or AppArmor profile. localhostProfile must be set if and only if the type is
 * Localhost.
 */
function validateProfile(
  key: "seccompProfile" | "appArmorProfile",
  given: core.SeccompProfile | core.AppArmorProfile,
  field: string,
  errors: Errors,
): void {
  const { type, localhostProfile: name } = given;
  const at = `${field}.${key}.localhostProfile`;
  const isSeccomp = key === "seccompProfile";
  const when = `when ${isSeccomp ? "seccomp" : "AppArmor"} type is Localhost`;
  if (!type) errors.required(`${field}.${key}.type`, `type is required when ${key} is set`);
  if (type !== "Localhost") {
    if (name !== undefined && (isSeccomp || type === "RuntimeDefault" || type === "Unconfined"))
      errors.invalid(at, name, `can only be set ${when}`);
  } else if (name === undefined || (name === "" && !isSeccomp))
    errors.required(at, `must be set ${when}`);
  else if (isSeccomp) validateRelativePath(name, at, errors);
  else if (name !== name.trim()) errors.invalid(at, name, "must not be padded with whitespace");
  else if (Buffer.byteLength(name) > MAX_APP_ARMOR_PROFILE)
    errors.tooLong(at, MAX_APP_ARMOR_PROFILE);
}

function validateOciProfile(
  { type, oci }: core.SeccompProfile,
  field: string,
  errors: Errors,
): void {
  if (type === "OCI" && !errors.gates.allEnabled("SecurityProfileOCI"))
    errors.notSupported(`${field}.type`, type, ["Localhost", "RuntimeDefault", "Unconfined"]);
  if (type === "OCI" && !oci)
    errors.invalid(`${field}.oci`, "", 'must be specified when `type` is "OCI"');
  if (type !== "OCI" && oci)
    errors.invalid(`${field}.oci`, "", 'may only be specified when `type` is "OCI"');
}

/** Validates the fields that pod and container security contexts share. */
function validateCommonFields(
  context: core.SecurityContext | core.PodSecurityContext,
  field: string,
  errors: Errors,
): void {
  for (const key of ["runAsUser", "runAsGroup"] as const)
    validateUnixId(context[key], `${field}.${key}`, errors);
  for (const key of ["seccompProfile", "appArmorProfile"] as const)
    if (context[key]) validateProfile(key, context[key], field, errors);
  if (context.seccompProfile && errors.gates.has("SeccompOCIProfile"))
    validateOciProfile(context.seccompProfile, `${field}.seccompProfile`, errors);
  if (context.windowsOptions)
    validateWindowsOptions(context.windowsOptions, `${field}.windowsOptions`, errors);
}

function validateSysctls(spec: core.PodSpec, field: string, errors: Errors): void {
  const names = new Set<string>();
  spec.securityContext?.sysctls?.forEach(({ name = "" }, i) => {
    const at = `${field}[${i}].name`;
    if (!name) errors.required(at);
    else if (name.length > 253 || !SYSCTL.test(name))
      errors.invalid(
        at,
        name,
        `must have at most 253 characters and match regex ${SYSCTL.source.replace("[./]", "[\\./]")}`,
      );
    else if (names.has(name)) errors.duplicate(at, name);
    names.add(name);
    const namespace = sysctlNamespace(name);
    const shared = namespace === "net" ? "hostNetwork" : "hostIPC";
    if (namespace && spec[shared])
      errors.invalid(at, name, `may not be specified when '${shared}' is true`);
  });
}

export function validatePodSecurityContext(
  spec: core.PodSpec,
  field: string,
  errors: Errors,
): void {
  const context = spec.securityContext;
  if (!context) return;
  validateCommonFields(context, field, errors);
  validateUnixId(context.fsGroup, `${field}.fsGroup`, errors);
  context.supplementalGroups?.forEach((group, i) =>
    validateUnixId(group, `${field}.supplementalGroups[${i}]`, errors),
  );
  validateSysctls(spec, `${field}.sysctls`, errors);
  const policy = context.seLinuxChangePolicy;
  const policies = errors.gates.enabled("SELinuxMount")
    ? ["MountOption", "Recursive"]
    : ["Recursive"];
  if (policy !== undefined && !policies.includes(policy))
    errors.notSupported(`${field}.seLinuxChangePolicy`, policy, policies);
}

export function validateContainerSecurityContext(
  context: core.SecurityContext,
  hasUserNamespace: boolean,
  field: string,
  errors: Errors,
): void {
  if (context.privileged && !errors.gates.allowPrivileged)
    errors.forbidden(`${field}.privileged`, "disallowed by cluster policy");
  validateCommonFields(context, field, errors);
  if (context.procMount === "Unmasked" && !hasUserNamespace)
    errors.invalid(`${field}.procMount`, "Unmasked", "`hostUsers` must be false to use `Unmasked`");
  if (context.allowPrivilegeEscalation !== false) return;
  if (context.privileged)
    errors.invalid(
      field,
      context,
      "cannot set `allowPrivilegeEscalation` to false and `privileged` to true",
    );
  if (context.capabilities?.add?.includes("CAP_SYS_ADMIN"))
    errors.invalid(
      field,
      context,
      "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN",
    );
}
