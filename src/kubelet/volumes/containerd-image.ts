// Image volumes for containerd before 2.1, which ignores the image of a CRI mount. Debian 13, and
// so the node image, has 1.7. The kubelet mounts a snapshot of the image, and passes it to the
// runtime as a host path.

import { mkdir } from "node:fs/promises";
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import {
  bindMount,
  detachAllUnder,
  makeReadOnly,
  mountOverlay,
} from "../../platform/linux/mount.ts";
import { createClient } from "../../rpc/client.ts";
import { type Mount, Snapshots } from "../../rpc/gen/containerd/snapshots_pb.ts";
import type { Cri } from "../cri/client.ts";
import { containerdSnapshotter } from "../cri/runtime-settings.ts";
import { RUNTIME_REQUEST_TIMEOUT } from "../model/defaults.ts";

const CALL_OPTIONS = {
  headers: { "containerd-namespace": "k8s.io" },
  timeout: RUNTIME_REQUEST_TIMEOUT,
};

export interface ImageMount {
  /** The ID of an image that has been pulled. */
  image: string;
  sandboxId: string;
  /**
   * Names the mount within its sandbox. A later mount with the same name releases this one's
   * snapshot.
   */
  use: string;
  path: string;
}

const imageInfo = struct("images.verboseImageInfo", { chainID: "string" });

/** The name of the snapshot that has the image's files. */
async function chainIdOf(cri: Cri, image: string): Promise<string> {
  const { info } = await cri.image.imageStatus({ image: { image }, verbose: true });
  const { chainID } = decodeReply<{ chainID?: string }>(info.info ?? "{}", imageInfo);
  if (chainID === undefined)
    throw new Error(`failed to mount image volume: image ${JSON.stringify(image)} not found`);
  return chainID;
}

function mountSnapshot({ type, source, options }: Mount, path: string): void {
  const option = (name: string): string =>
    options.find((text) => text.startsWith(`${name}=`))!.slice(name.length + 1);
  if (type === "overlay")
    mountOverlay(path, option("lowerdir").split(":"), option("upperdir"), option("workdir"));
  else if (type === "bind") bindMount(source, path);
  else
    throw new Error(
      `failed to mount image volume: a snapshot of type ${type} needs containerd 2.1 or later`,
    );
}

/** Mounts an image read-only, in place of an earlier mount at that path. The caller unmounts it. */
export async function mountContainerdImage(
  cri: Required<Cri>,
  { image, sandboxId, use, path }: ImageMount,
): Promise<void> {
  const [snapshotter, parent] = await Promise.all([
    containerdSnapshotter(cri),
    chainIdOf(cri, image),
  ]);
  const snapshots = createClient(Snapshots, cri.channel);
  const key = `kubun-volume-${crypto.randomUUID()}`;
  detachAllUnder(path);
  // The sandbox's snapshot refers to ours, so containerd deletes both together, even if the kubelet
  // is gone by then.
  const label = `containerd.io/gc.ref.snapshot.${snapshotter}/${use}`;
  const info = { name: sandboxId, labels: { [label]: key } };
  await snapshots.update(
    { snapshotter, info, updateMask: { paths: [`labels.${label}`] } },
    CALL_OPTIONS,
  );
  const { mounts } = await snapshots.prepare({ snapshotter, key, parent }, CALL_OPTIONS);
  await mkdir(path, { recursive: true });
  mountSnapshot(mounts[0]!, path);
  makeReadOnly(path);
}
