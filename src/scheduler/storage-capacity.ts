// Uses CSIStorageCapacity objects to check whether a CSI driver can provision a volume for a node
// (KEP-1472).
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import { compareQuantity } from "../api/quantity.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import { storageClassOf } from "../api/rules/volumes.ts";
import type { Lister } from "../client/store.ts";

export interface CapacityListers {
  classes: Lister<storage.StorageClass>;
  drivers: Lister<storage.CSIDriver>;
  capacities: Lister<storage.CSIStorageCapacity>;
}

/**
 * Returns a large enough CSIStorageCapacity that the node can access, or `true` if the driver does
 * not use capacity tracking.
 */
export type CapacityCheck = (node: core.Node) => storage.CSIStorageCapacity | true | undefined;

export function capacityCheckFor(
  claim: core.PersistentVolumeClaim,
  listers: CapacityListers,
): CapacityCheck {
  const className = storageClassOf(claim);
  const size = claim.spec.resources?.requests?.storage;
  const driver = listers.drivers.get(listers.classes.get(className)?.provisioner ?? "");
  if (size === undefined || !driver?.spec.storageCapacity) return () => true;
  const sufficient = listers.capacities
    .list()
    .filter(
      (c) =>
        c.storageClassName === className &&
        compareQuantity(c.maximumVolumeSize ?? c.capacity ?? "0", size) >= 0,
    )
    .map((capacity) => ({ capacity, matchesNodeTopology: labelMatcher(capacity.nodeTopology) }));
  return (node) =>
    sufficient.find(({ matchesNodeTopology }) => matchesNodeTopology(node.metadata.labels))
      ?.capacity;
}
