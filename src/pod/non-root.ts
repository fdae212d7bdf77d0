import type * as coreV1 from "../api/gen/core/v1.ts";
import { ConfigError } from "./config-error.ts";

/** The user that an image runs as. */
export interface ImageUser {
  uid?: number;
  username?: string;
}

/** Throws ConfigError if a container has runAsNonRoot, but its user is root or is not numeric. */
export function verifyNonRoot(
  pod: coreV1.Pod,
  container: coreV1.Container,
  runAsUser: number | undefined,
  image: ImageUser,
): void {
  const nonRoot = container.securityContext?.runAsNonRoot ?? pod.spec.securityContext?.runAsNonRoot;
  if (!nonRoot) return;
  const where = `pod: ${JSON.stringify(`${pod.metadata.name}_${pod.metadata.namespace}(${pod.metadata.uid})`)}, container: ${container.name}`;
  if (runAsUser !== undefined) {
    if (runAsUser === 0)
      throw new ConfigError(`container's runAsUser breaks non-root policy (${where})`);
  } else if (image.uid === 0)
    throw new ConfigError(`container has runAsNonRoot and image will run as root (${where})`);
  else if (image.uid === undefined && image.username)
    throw new ConfigError(
      `container has runAsNonRoot and image has non-numeric user (${image.username}), cannot verify user is non-root (${where})`,
    );
}
