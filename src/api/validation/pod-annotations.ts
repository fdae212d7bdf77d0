// Validates the well-known annotations of pods and pod templates (pkg/apis/core/validation,
// ValidatePodSpecificAnnotations).
import type * as core from "../gen/core/v1.ts";
import { APP_ARMOR_ANNOTATION } from "../rules/apparmor.ts";
import { MIRROR_ANNOTATION } from "../rules/well-known.ts";
import type { ErrorList, Errors } from "./errors.ts";
import { containersWithPaths, validateRelativePath } from "./paths.ts";

type Annotations = Readonly<Record<string, string>> | undefined;

export const DELETION_COST = "controller.kubernetes.io/pod-deletion-cost";
const POD_SECCOMP = "seccomp.security.alpha.kubernetes.io/pod";
const CONTAINER_SECCOMP = "container.seccomp.security.alpha.kubernetes.io/";
const LOCALHOST = "localhost/";

/**
 * Maps each profile type to its legacy annotation values. Localhost is omitted, because its value
 * is "localhost/<profile>".
 */
const profileValues = {
  seccomp: { Unconfined: ["unconfined"], RuntimeDefault: ["runtime/default", "docker/default"] },
  apparmor: { Unconfined: ["unconfined"], RuntimeDefault: ["runtime/default"] },
};
type SecurityModule = keyof typeof profileValues;

const isProfile = (module: SecurityModule, value: string): boolean =>
  value.startsWith(LOCALHOST) ||
  Object.values(profileValues[module]).some((values) => values.includes(value));

export function validatePodAnnotations(
  annotations: Annotations,
  spec: core.PodSpec,
  field: string,
  errors: ErrorList,
): void {
  for (const key in annotations) {
    const value = annotations[key]!;
    const at = `${field}[${key}]`;
    if (key === MIRROR_ANNOTATION && !spec.nodeName)
      errors.invalid(at, value, "must set spec.nodeName if mirror pod annotation is set");
    if (
      key === DELETION_COST &&
      !(/^(0|-\d+|[1-9]\d*)$/.test(value) && (Number(value) | 0) === Number(value))
    )
      errors.invalid(at, value, "must be a 32bit integer");
    if (key === POD_SECCOMP || key.startsWith(CONTAINER_SECCOMP)) {
      if (!isProfile("seccomp", value))
        errors.invalid(`${field}.${key}`, value, "must be a valid seccomp profile");
      else if (value.startsWith(LOCALHOST))
        validateRelativePath(value.slice(LOCALHOST.length), `${field}.${key}`, errors);
    }
    if (!key.startsWith(APP_ARMOR_ANNOTATION)) continue;
    const name = key.slice(APP_ARMOR_ANNOTATION.length);
    if (!containersWithPaths(spec, "").some(([container]) => container.name === name))
      errors.invalid(at, name, "container not found");
    if (value && !isProfile("apparmor", value))
      errors.invalid(at, value, `invalid AppArmor profile name: ${JSON.stringify(value)}`);
  }
}

function validateSameProfile(
  module: SecurityModule,
  annotation: string | undefined,
  profile: core.SeccompProfile | undefined,
  field: string,
  errors: Errors,
): void {
  if (annotation === undefined || !profile) return;
  const isLocal = profile.type === "Localhost";
  const values = (profileValues[module] as Record<string, string[] | undefined>)[profile.type];
  if (
    isLocal
      ? !annotation.startsWith(LOCALHOST)
      : Array.isArray(values) && !values.includes(annotation)
  )
    errors.forbidden(`${field}.type`, `${module} type in annotation and field must match`);
  else if (isLocal && annotation.slice(LOCALHOST.length) !== profile.localhostProfile)
    errors.forbidden(
      `${field}.localhostProfile`,
      `${module} profile in annotation and field must match`,
    );
}

/** In a new pod or a template, a profile's annotation and field must agree. */
export function validateAnnotationsMatchFields(
  annotations: Annotations,
  spec: core.PodSpec,
  field: string,
  errors: Errors,
): void {
  if (!annotations) return;
  const podContext = spec.securityContext;
  validateSameProfile(
    "seccomp",
    annotations[POD_SECCOMP],
    podContext?.seccompProfile,
    `${field}.securityContext.seccompProfile`,
    errors,
  );
  for (const [{ name, securityContext: containerContext }, at] of containersWithPaths(
    spec,
    field,
  )) {
    validateSameProfile(
      "seccomp",
      annotations[CONTAINER_SECCOMP + name],
      containerContext?.seccompProfile,
      `${at}.securityContext.seccompProfile`,
      errors,
    );
    const appArmor =
      spec.os?.name === "windows"
        ? undefined
        : (containerContext?.appArmorProfile ?? podContext?.appArmorProfile);
    validateSameProfile(
      "apparmor",
      annotations[APP_ARMOR_ANNOTATION + name],
      appArmor,
      `${at}.securityContext.appArmorProfile`,
      errors,
    );
  }
}

/** Forbids adding, changing or removing the mirror pod annotation and AppArmor annotations. */
export function validatePodAnnotationsUpdate(
  annotations: Annotations,
  old: Annotations,
  errors: ErrorList,
): void {
  if (annotations === old) return;
  for (const key in { ...old, ...annotations }) {
    const what =
      key === MIRROR_ANNOTATION
        ? "mirror pod annotation"
        : key.startsWith(APP_ARMOR_ANNOTATION)
          ? "AppArmor annotations"
          : undefined;
    if (what && annotations?.[key] !== old?.[key])
      errors.forbidden(
        `metadata.annotations[${key}]`,
        `may not ${old?.[key] === undefined ? "add" : "remove or update"} ${what}`,
      );
  }
}
