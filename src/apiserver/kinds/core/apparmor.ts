// Copies a pod's AppArmor annotations to the securityContext fields, which are what the kubelet reads.
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { APP_ARMOR_ANNOTATION, APP_ARMOR_DEPRECATION, appArmorProfileFromAnnotation } from "../../../api/rules/apparmor.ts";
import type { RequestContext } from "../../model/request.ts";

export function copyAppArmorAnnotations({ metadata: { annotations }, spec }: core.Pod, { warn }: RequestContext): void {
  if (!annotations || spec.os?.name === "windows") return;
  for (const list of ["initContainers", "containers"] as const)
    spec[list]?.forEach((container, i) => {
      const key = APP_ARMOR_ANNOTATION + container.name;
      const appArmorProfile = appArmorProfileFromAnnotation(annotations[key] ?? "");
      if (annotations[key] === undefined || container.securityContext?.appArmorProfile) return;
      if (appArmorProfile && deepEqual(appArmorProfile, spec.securityContext?.appArmorProfile)) return;
      warn?.(`metadata.annotations[${key}]: ${APP_ARMOR_DEPRECATION}`);
      if (!appArmorProfile) return;
      // Copy the container, because it may be shared between pods.
      spec[list] = spec[list]!.with(i, { ...container, securityContext: { ...container.securityContext, appArmorProfile } });
    });
}
