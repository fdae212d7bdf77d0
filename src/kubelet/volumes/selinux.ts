// The SELinux label that a CSI volume is mounted with (KEP-1710; upstream's
// pkg/volume/util/selinux.go). Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import { initAndRegularContainers } from "../../api/rules/pods.ts";
import { VolumeError } from "./plugin.ts";

/**
 * Builds the file label, which has a fixed role and type. Undefined without a level, because the
 * runtime then picks a random level.
 */
const fileLabel = ({ user, level }: coreV1.SELinuxOptions = {}): string | undefined =>
  level ? `${user || "system_u"}:object_r:container_file_t:${level}` : undefined;

/**
 * The value of the mount option `context` for a persistent volume; undefined if it is mounted
 * without one.
 * @param name of the volume in the pod
 * @throws VolumeError if the containers that mount it have different labels
 */
export function mountLabel(
  { spec }: coreV1.Pod,
  name: string,
  driver: storageV1.CSIDriver | undefined,
): string | undefined {
  if (!driver?.spec.seLinuxMount || spec.securityContext?.seLinuxChangePolicy === "Recursive")
    return undefined;
  const users = initAndRegularContainers(spec).filter((c) =>
    c.volumeMounts?.some((mount) => mount.name === name),
  );
  const labels = new Set(
    users.flatMap(
      (c) =>
        fileLabel(c.securityContext?.seLinuxOptions ?? spec.securityContext?.seLinuxOptions) ?? [],
    ),
  );
  if (labels.size > 1)
    throw new VolumeError(
      `volume ${name} is used with multiple SELinux labels: ${[...labels].join(", ")}`,
    );
  return [...labels][0];
}

/**
 * Returns the `context=` mount option. The label is quoted, because a level such as s0:c1,c2
 * contains commas.
 */
export const contextOptions = (label: string | undefined): string[] =>
  label ? [`context=${JSON.stringify(label)}`] : [];
