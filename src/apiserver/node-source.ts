// Adapts the watch cache for the Node authorizer.
import type * as certificatesV1 from "../api/gen/certificates/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import type * as resourceV1 from "../api/gen/resource/v1.ts";
import type * as storageV1 from "../api/gen/storage/v1.ts";
import type { NodeSource } from "./auth/node.ts";
import type { Resources } from "./registry/registry.ts";
import { objectKey } from "./storage/keys.ts";

export function nodeSource(resources: Resources): NodeSource {
  const watchCache = (group: string, plural: string) =>
    resources.mustFind(group, "v1", plural).watchCache;
  const [pods, volumes] = [watchCache("", "pods"), watchCache("", "persistentvolumes")];
  const attachments = watchCache("storage.k8s.io", "volumeattachments");
  const slices = resources.find("resource.k8s.io", "v1", "resourceslices")?.watchCache;
  return {
    podsOn: (node) => pods.byIndex("spec.nodeName", node).map((e) => e.object as core.Pod),
    pod: (namespace, name) => pods.get(objectKey(namespace, name))?.object as core.Pod | undefined,
    volume: (name) => volumes.get(name)?.object as core.PersistentVolume | undefined,
    volumes: () => volumes.all().map((e) => e.object as core.PersistentVolume),
    attachment: (name) => attachments.get(name)?.object as storageV1.VolumeAttachment | undefined,
    slice: (name) => slices?.get(name)?.object as resourceV1.ResourceSlice | undefined,
    certificateRequest: (namespace, name) =>
      resources
        .find("certificates.k8s.io", "v1", "podcertificaterequests")
        ?.watchCache.get(objectKey(namespace, name))?.object as
        | certificatesV1.PodCertificateRequest
        | undefined,
  };
}
