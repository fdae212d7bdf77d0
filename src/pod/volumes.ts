import type * as coreV1 from "../api/gen/core/v1.ts";
import { allContainers } from "../api/rules/pods.ts";

/** Returns the volumes that containers refer to. An ephemeral container can add more. */
export function usedVolumes({ spec }: coreV1.Pod): coreV1.Volume[] {
  const names = new Set(
    allContainers(spec).flatMap(({ volumeMounts = [], volumeDevices = [], env = [] }) => [
      ...[...volumeMounts, ...volumeDevices].map(({ name }) => name),
      ...env.map(({ valueFrom }) => valueFrom?.fileKeyRef?.volumeName),
    ]),
  );
  return (spec.volumes ?? []).filter(({ name }) => names.has(name));
}
