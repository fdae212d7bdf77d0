// Node-side volume expansion and the PVC's resize status (KEP-1790).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { timestamp } from "../../api/rules/time.ts";
import { Code, type RpcError } from "../../rpc/model/types.ts";
import { isFinalError, isInfeasible } from "./csi-errors.ts";
import type { VolumeHost } from "./plugin.ts";

type Status = coreV1.PersistentVolumeClaimStatus;

const ERROR = "NodeResizeError";
const resizeConditions = ["FileSystemResizePending", "Resizing", "ControllerResizeError", ERROR];
/**
 * The PVC resize statuses in which the node may expand the volume. Older external-resizers leave
 * the status undefined.
 */
const nodeResizeStatuses = [undefined, "NodeResizePending", "NodeResizeInProgress"];

const needsExpansion = (status: Status, size: string) =>
  compareQuantity(size, status.capacity?.storage ?? size) > 0 &&
  nodeResizeStatuses.includes(status.allocatedResourceStatuses?.storage);

const resizedStatus = ({ conditions = [] }: Status, storage: string) => ({
  capacity: { storage },
  conditions: conditions.filter((c) => !resizeConditions.includes(c.type)),
  allocatedResourceStatuses: null,
});

function failedStatus(
  { spec, status: { conditions = [] } = {} }: coreV1.PersistentVolumeClaim,
  size: string,
  error: RpcError,
) {
  const before = conditions.find((c) => c.type === ERROR);
  // The user requested another size after the failure. The resizer acts on it only once this size
  // is marked infeasible.
  const isSuperseded =
    before !== undefined && compareQuantity(spec.resources?.requests?.storage ?? size, size) !== 0;
  const lastTransitionTime = before?.lastTransitionTime ?? timestamp(Date.now());
  const condition = {
    type: ERROR,
    status: "True",
    lastTransitionTime,
    message: `failed to expand pvc with ${error.message}`,
  };
  return {
    conditions: [...conditions.filter((c) => c.type !== ERROR), condition],
    ...((isInfeasible(error) || isSuperseded) && {
      allocatedResourceStatuses: { storage: "NodeResizeInfeasible" },
    }),
  };
}

/**
 * Calls `grow` if the PersistentVolume is larger than the PVC's status shows. Rethrows its errors.
 */
export async function expandIfNeeded(
  { metadata, spec }: coreV1.PersistentVolume,
  host: VolumeHost,
  grow: (volume: coreV1.PersistentVolume, size: string) => Promise<unknown>,
): Promise<void> {
  const ref = spec.claimRef;
  if (!ref?.name) return;
  const [volume, claim] = await Promise.all([
    host.persistentVolume(metadata.name!),
    host.claim(ref.namespace!, ref.name),
  ]);
  const size = volume.spec.capacity?.storage ?? "0";
  const { status = {} } = claim;
  if (!needsExpansion(status, size)) return;
  if (status.allocatedResourceStatuses?.storage === "NodeResizePending")
    await host.csi.patchClaimStatus(claim, {
      allocatedResourceStatuses: { storage: "NodeResizeInProgress" },
    });
  try {
    await grow(volume, size);
  } catch (error) {
    if (!isFinalError(error)) throw error;
    await host.csi.patchClaimStatus(claim, failedStatus(claim, size, error));
    // The driver cannot expand the volume online, so pods keep the current size.
    if (error.code === Code.FailedPrecondition) return;
    throw error;
  }
  await host.csi.patchClaimStatus(claim, resizedStatus(status, size));
}
