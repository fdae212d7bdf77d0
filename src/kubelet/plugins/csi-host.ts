// The API server and node services that CSI volumes need.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import { isForbidden, isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import {
  csiDrivers,
  persistentVolumeClaims,
  pods,
  secrets,
  volumeAttachments,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { TokenManager } from "../config/tokens.ts";
import type { CsiHost } from "../volumes/plugin.ts";
import type { CsiDrivers } from "./csi-drivers.ts";

export interface CsiHostOptions {
  transport: ApiTransport;
  drivers: CsiDrivers;
  tokens: TokenManager;
  rootDir: string;
  nodeName: string;
  onVolumesInUseChanged: CsiHost["onVolumesInUseChanged"];
  events?: EventSink;
  clock?: Clock;
}

export function csiHost({
  transport,
  drivers,
  tokens,
  rootDir,
  nodeName,
  onVolumesInUseChanged,
  events,
  clock,
}: CsiHostOptions): CsiHost {
  const orUndefined = <T>(get: Promise<T>, isAbsent = isNotFound): Promise<T | undefined> =>
    get.catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  return {
    rootDir,
    clock,
    nodeName,
    onVolumesInUseChanged,
    event({ pod, claim }, ...event) {
      events?.event(referenceTo(pod, { ...pods, kind: "Pod" }), ...event);
      const kind = { ...persistentVolumeClaims, kind: "PersistentVolumeClaim" };
      if (claim) events?.event(referenceTo(claim, kind), ...event);
    },
    driver: (name) => drivers.get(name),
    driverObject: (name) =>
      orUndefined(transport.get<storageV1.CSIDriver>({ ...csiDrivers, name })),
    // A node may read only its own VolumeAttachments, so a missing one is also Forbidden.
    attachment: (name) =>
      orUndefined(
        transport.get<storageV1.VolumeAttachment>({ ...volumeAttachments, name }),
        (e) => isNotFound(e) || isForbidden(e),
      ),
    secret: (namespace, name) => transport.get<coreV1.Secret>({ ...secrets, namespace, name }),
    token: (pod, { audience, expirationSeconds }) =>
      tokens.getWithExpiration(pod, { audience, expirationSeconds, path: "" }),
    refreshVolumeLimit: (name) => drivers.refreshVolumeLimit(name),
    patchClaimStatus: ({ metadata: { namespace, name } }, status) =>
      transport.patch(
        { ...persistentVolumeClaims, namespace, name: name!, subresource: "status" },
        "merge",
        { status },
      ),
  };
}
