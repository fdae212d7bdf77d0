// The health of a container's devices, for allocatedResourcesStatus in its status (KEP-4680).
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isNativeResource } from "../api/rules/resources.ts";
import type { DeviceDrivers } from "./claims/drivers.ts";
import type { ClaimManager } from "./claims/manager.ts";
import type { DeviceManager } from "./plugins/devices.ts";

export interface HealthSources {
  gates: FeatureGates;
  devices: Pick<DeviceManager, "allocatedTo" | "isHealthy">;
  claims: Pick<ClaimManager, "preparedFor">;
  drivers: Pick<DeviceDrivers, "healthOf">;
}

const usesPlugins = ({ resources }: coreV1.Container) =>
  Object.keys(resources?.limits ?? {}).some((name) => !isNativeResource(name));

export const usesDevices = ({ spec }: coreV1.Pod): boolean =>
  Boolean(spec.resourceClaims?.length) || spec.containers.some(usesPlugins);

function pluginDeviceHealth(
  pod: coreV1.Pod,
  container: coreV1.Container,
  { devices }: HealthSources,
): coreV1.ResourceStatus[] {
  if (!usesPlugins(container)) return [];
  const byResource = Map.groupBy(
    devices.allocatedTo(pod.metadata.uid!, container.name),
    ({ resource }) => resource,
  );
  return Array.from(byResource, ([name, allocated]) => ({
    name,
    resources: allocated.map(({ id }) => ({
      resourceID: id,
      health: devices.isHealthy(name, id) ? "Healthy" : "Unhealthy",
    })),
  }));
}

function claimDeviceHealth(
  pod: coreV1.Pod,
  claim: coreV1.ResourceClaim,
  { claims, drivers, gates }: HealthSources,
): coreV1.ResourceStatus[] {
  const { name, request } = claim;
  const resources = new Map<string, coreV1.ResourceHealth>();
  for (const { DriverState } of claims.preparedFor(pod, {
    name: "",
    resources: { claims: [claim] },
  }))
    for (const [driver, { Devices: devices }] of Object.entries(DriverState))
      for (const {
        PoolName: pool,
        DeviceName: device,
        RequestNames: requests,
        CDIDeviceIDs: ids,
      } of devices ?? []) {
        if (request && requests?.length && !requests.some((r) => r.split("/")[0] === request))
          continue;
        const resourceID = ids?.[0] ?? `${driver}/${pool}/${device}`;
        const { health, message } = drivers.healthOf(driver, pool, device);
        resources.set(resourceID, {
          resourceID,
          health,
          ...(message && gates.enabled("ResourceHealthStatusMessage") ? { message } : {}),
        });
      }
  return resources.size === 0
    ? []
    : [
        {
          name: request ? `claim:${name}/${request}` : `claim:${name}`,
          resources: [...resources.values()],
        },
      ];
}

export function deviceHealth(
  pod: coreV1.Pod,
  container: coreV1.Container,
  sources: HealthSources,
): coreV1.ResourceStatus[] {
  if (!sources.gates.enabled("ResourceHealthStatus")) return [];
  return [
    ...pluginDeviceHealth(pod, container, sources),
    ...(container.resources?.claims ?? []).flatMap((claim) =>
      claimDeviceHealth(pod, claim, sources),
    ),
  ];
}
