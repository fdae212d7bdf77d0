// Holds back the pods of a clone that would write to its source's data, or take its source's ports.
import { dirname, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { localPathOf } from "../../api/rules/local-volumes.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { persistentVolumeClaims, persistentVolumes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { NodePaths } from "../../kubelet/model/node-paths.ts";
import { realPath } from "../../platform/real-path.ts";
import { SOURCE_USE_FILE } from "../model/layout.ts";
import { type NodeHome, volumesDirOf } from "../model/node-layout.ts";
import {
  hostNetworkImagesOf,
  hostPortsOf,
  overlap,
  placeOf,
  readSourceUse,
  writableVolumesOf,
} from "../model/source-use.ts";

export interface HoldBackContext {
  home: Pick<NodeHome, "dir">;
  paths: NodePaths;
  transport: Pick<ApiTransport, "get">;
  /** False if the node has its own root directory. */
  hasMachineFiles: boolean;
}

/** A claim that cannot be read fails the pod's sync, which is tried again. */
async function placeInPod(
  pod: core.Pod,
  volume: core.Volume,
  { home, transport, hasMachineFiles }: HoldBackContext,
): Promise<string | undefined> {
  const name = pvcNameOf(pod, volume);
  if (name === undefined) return placeOf(volume, hasMachineFiles);
  const { namespace } = pod.metadata;
  const claim = await transport.get<core.PersistentVolumeClaim>({
    ...persistentVolumeClaims,
    namespace,
    name,
  });
  if (!claim.spec.volumeName) throw new Error(`PVC ${namespace}/${name} is not bound`);
  const bound = await transport.get<core.PersistentVolume>({
    ...persistentVolumes,
    name: claim.spec.volumeName,
  });
  const path = localPathOf(bound, volumesDirOf(home));
  if (path?.startsWith(`${volumesDirOf(home)}/`)) return undefined;
  return placeOf(bound.spec, hasMachineFiles);
}

const resolved = (place: string): string => (place.startsWith("/") ? realPath(place) : place);

/** Returns why the pod must not start. The record is read each time, so that users can delete it. */
export async function whyHeldBack(
  pod: core.Pod,
  context: HoldBackContext,
): Promise<string | undefined> {
  const dataDir = dirname(context.home.dir);
  const use = readSourceUse(dataDir, pod.metadata.namespace);
  if (!use) return undefined;
  const because = (what: string, kind: string): string =>
    `The pod would ${what}, which the source of this copy uses. To allow that, clone or restore with --share=${kind}, or delete ${join(dataDir, SOURCE_USE_FILE)}`;
  const port = hostPortsOf(pod).find((each) => use.hostPorts.includes(each));
  if (port) return because(`take the host port ${port}`, "ports");
  if (hostNetworkImagesOf(pod).some((image) => use.hostNetworkImages.includes(image)))
    return because("listen in the host's network", "ports");
  for (const volume of use.places.length > 0 ? writableVolumesOf(pod) : []) {
    const place = await placeInPod(pod, volume, context);
    // Each node has its own /var/lib/kubelet and the like.
    if (place === undefined || (place.startsWith("/") && context.paths.mappingOf(place))) continue;
    const own = resolved(place);
    if (use.places.some((theirs) => overlap(own, resolved(theirs))))
      return because(`write to ${place}`, "volumes");
  }
  return undefined;
}
