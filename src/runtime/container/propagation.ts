// Validates mount propagation.
import { type MountInfo, mountOf, mountTable } from "../../platform/linux/mount-table.ts";
import { MountPropagation } from "../../rpc/gen/cri/runtime_pb.ts";

const requiredHostModes = new Map<
  MountPropagation,
  { modes: readonly MountInfo["propagation"][]; name: string }
>([
  [
    MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
    { modes: ["shared", "slave"], name: "shared or slave mount" },
  ],
  [MountPropagation.PROPAGATION_BIDIRECTIONAL, { modes: ["shared"], name: "shared mount" }],
]);

/**
 * Rejects a propagation mode that the host mount lacks, or a CSI driver's mounts would silently
 * stay in its container.
 * @param mounts with resolved host paths
 */
export function checkPropagation(
  mounts: readonly { hostPath: string; propagation: MountPropagation }[],
  table: () => readonly MountInfo[] = mountTable,
): void {
  const propagating = mounts.filter((m) => requiredHostModes.has(m.propagation));
  if (propagating.length === 0) return;
  const mounted = table();
  for (const { hostPath, propagation } of propagating) {
    const { modes, name } = requiredHostModes.get(propagation)!;
    const hostMount = mountOf(hostPath, mounted);
    if (hostMount === undefined || modes.includes(hostMount.propagation)) continue;
    throw new Error(
      `path "${hostPath}" is mounted on "${hostMount.mountPoint}" but it is not a ${name}: run 'mount --make-rshared /'`,
    );
  }
}
