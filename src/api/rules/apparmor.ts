// AppArmor profiles as annotations named them before 1.30.
import type * as core from "../gen/core/v1.ts";

/** The annotation's prefix, which a container's name follows. */
export const APP_ARMOR_ANNOTATION = "container.apparmor.security.beta.kubernetes.io/";
export const APP_ARMOR_DEPRECATION = 'deprecated since v1.30; use the "appArmorProfile" field instead';

/** The profile that such an annotation stands for. */
export function profileOf(annotation: string): core.AppArmorProfile | undefined {
  if (annotation === "unconfined") return { type: "Unconfined" };
  if (annotation === "runtime/default") return { type: "RuntimeDefault" };
  const local = /^localhost\/(.+)$/s.exec(annotation)?.[1];
  return local === undefined ? undefined : { type: "Localhost", localhostProfile: local };
}
