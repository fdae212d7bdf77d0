// Whether mounts can pass between a container and its host, as its configuration asks.
import { type Mounted, mountOf, mountTable } from "../../platform/linux/mount-table.ts";
import { MountPropagation } from "../../rpc/gen/cri/runtime_pb.ts";

const needed = new Map<MountPropagation, { any: readonly Mounted["propagation"][]; name: string }>([
  [MountPropagation.PROPAGATION_HOST_TO_CONTAINER, { any: ["shared", "slave"], name: "shared or slave mount" }],
  [MountPropagation.PROPAGATION_BIDIRECTIONAL, { any: ["shared"], name: "shared mount" }],
]);

/**
 * Refuses propagation that the host's mount doesn't have, for a driver's volumes would silently stay in its container.
 * @param mounts with a host path without links
 */
export function checkPropagation(
  mounts: readonly { hostPath: string; propagation: MountPropagation }[],
  table: () => readonly Mounted[] = mountTable,
): void {
  const asking = mounts.filter((m) => needed.has(m.propagation));
  if (asking.length === 0) return;
  const mounted = table();
  for (const { hostPath, propagation } of asking) {
    const { any, name } = needed.get(propagation)!;
    const on = mountOf(hostPath, mounted);
    if (on === undefined || any.includes(on.propagation)) continue;
    throw new Error(`path "${hostPath}" is mounted on "${on.mountPoint}" but it is not a ${name}: run 'mount --make-rshared /'`);
  }
}
