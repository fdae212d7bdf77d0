import type * as coreV1 from "../api/gen/core/v1.ts";
import { ConfigError } from "./config-error.ts";

/**
 * Throws ConfigError for an unmasked /proc without a user namespace, through which root could
 * reconfigure the host.
 */
export function verifyProcMount(pod: coreV1.Pod, { securityContext }: coreV1.Container): void {
  if (
    securityContext?.procMount === "Unmasked" &&
    !securityContext.privileged &&
    pod.spec.hostUsers !== false
  )
    throw new ConfigError("`hostUsers` must be false to use `Unmasked`");
}
