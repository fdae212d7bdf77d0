// The legacy pod annotations that set AppArmor profiles before 1.30 added the appArmorProfile
// field.
import type * as core from "../gen/core/v1.ts";

/** The annotation key is this prefix followed by the container's name. */
export const APP_ARMOR_ANNOTATION = "container.apparmor.security.beta.kubernetes.io/";
export const APP_ARMOR_DEPRECATION =
  'deprecated since v1.30; use the "appArmorProfile" field instead';

/**
 * Converts a legacy annotation value, such as "runtime/default", to an AppArmorProfile. Returns
 * undefined for an unknown value.
 */
export function appArmorProfileFromAnnotation(
  annotation: string,
): core.AppArmorProfile | undefined {
  if (annotation === "unconfined") return { type: "Unconfined" };
  if (annotation === "runtime/default") return { type: "RuntimeDefault" };
  const local = /^localhost\/(.+)$/s.exec(annotation)?.[1];
  return local === undefined ? undefined : { type: "Localhost", localhostProfile: local };
}
