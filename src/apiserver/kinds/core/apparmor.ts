// Copies a pod's AppArmor annotations to the securityContext fields, which are what the kubelet
// reads, and in 1.33 also back.

import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import {
  APP_ARMOR_ANNOTATION,
  APP_ARMOR_DEPRECATION,
  appArmorProfileFromAnnotation,
} from "../../../api/rules/apparmor.ts";
import { allContainers } from "../../../api/rules/pods.ts";
import type { RequestContext } from "../../model/request.ts";

export function copyAppArmorAnnotations(
  { metadata: { annotations }, spec }: core.Pod,
  { warn }: RequestContext,
): void {
  if (!annotations || spec.os?.name === "windows") return;
  for (const list of ["initContainers", "containers"] as const)
    spec[list]?.forEach((container, i) => {
      const key = APP_ARMOR_ANNOTATION + container.name;
      const appArmorProfile = appArmorProfileFromAnnotation(annotations[key] ?? "");
      if (annotations[key] === undefined || container.securityContext?.appArmorProfile) return;
      if (appArmorProfile && deepEqual(appArmorProfile, spec.securityContext?.appArmorProfile))
        return;
      warn?.(`metadata.annotations[${key}]: ${APP_ARMOR_DEPRECATION}`);
      if (!appArmorProfile) return;
      // Copy the container, because it may be shared between pods.
      spec[list] = spec[list]!.with(i, {
        ...container,
        securityContext: { ...container.securityContext, appArmorProfile },
      });
    });
}

const annotationOf = ({ type, localhostProfile }: core.AppArmorProfile): string | undefined =>
  ({
    Unconfined: "unconfined",
    RuntimeDefault: "runtime/default",
    Localhost: localhostProfile && `localhost/${localhostProfile}`,
  })[type];

/** Gives each container with a profile its annotation, for kubelets from before the fields. */
export function addAppArmorAnnotations({ metadata, spec }: core.Pod): void {
  if (spec.os?.name === "windows") return;
  for (const { name, securityContext } of allContainers(spec)) {
    const profile = securityContext?.appArmorProfile ?? spec.securityContext?.appArmorProfile;
    const annotation = profile && annotationOf(profile);
    if (annotation)
      metadata.annotations = { [APP_ARMOR_ANNOTATION + name]: annotation, ...metadata.annotations };
  }
}
