// Volumes that an image declares (image-spec config.md, "Volumes"). Each is writable even with a
// read-only root.
import { mkdirSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { type Mount, MountSchema } from "../../rpc/gen/cri/runtime_pb.ts";
import { create } from "../../rpc/model/protobuf.ts";
import { resolveInside } from "../images/layer.ts";

/**
 * Creates a directory in `dir` for each path without a mount, and copies the image's content into
 * it. Returns the mounts.
 */
export async function imageVolumes(
  declared: readonly string[],
  mounts: readonly Mount[],
  rootfs: string,
  dir: string,
): Promise<Mount[]> {
  const paths = new Set(declared.map((path) => posix.resolve("/", path)));
  for (const { containerPath } of mounts) paths.delete(posix.resolve("/", containerPath));
  const volumeMounts: Mount[] = [];
  for (const containerPath of paths) {
    const source = resolveInside(rootfs, containerPath);
    const stats = statSync(source, { throwIfNoEntry: false });
    // A directory cannot be mounted over a file or over the root.
    if (source === rootfs || (stats !== undefined && !stats.isDirectory())) continue;
    const hostPath = join(dir, String(volumeMounts.length));
    mkdirSync(hostPath, { recursive: true, mode: 0o755 });
    if (stats !== undefined)
      await mustRun([
        "cp",
        "--archive",
        "--reflink=auto",
        "--no-target-directory",
        source,
        hostPath,
      ]);
    volumeMounts.push(create(MountSchema, { containerPath, hostPath }));
  }
  return volumeMounts;
}
