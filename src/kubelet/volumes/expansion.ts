// Node-side volume expansion and the PVC's resize status (KEP-1790).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { timestamp } from "../../api/rules/time.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { isFinalError, isInfeasible } from "./csi-errors.ts";
import type { StagedVolume } from "./csi-staging.ts";
import type { VolumeTarget } from "./plugin.ts";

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

/** Whether another node has finished an expansion that this node's mount still needs. */
const isExpandedElsewhere = (
  { spec, status = {} }: coreV1.PersistentVolumeClaim,
  size: string,
  ownSize: string,
): boolean =>
  Boolean(spec.accessModes?.includes("ReadWriteMany")) &&
  status.allocatedResourceStatuses?.storage === undefined &&
  compareQuantity(size, ownSize) > 0;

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
    ...((isInfeasible(error) || (isSuperseded && isFinalError(error))) && {
      allocatedResourceStatuses: { storage: "NodeResizeInfeasible" },
    }),
  };
}

export interface Expansion {
  /** Shared by the volume's pods on this node. */
  state: Pick<StagedVolume, "size">;
  readOnly: boolean;
  grow(volume: coreV1.PersistentVolume, size: string): Promise<unknown>;
}

/**
 * Calls `grow` if the PersistentVolume is larger than the PVC's status shows, or than it is on this
 * node. Rethrows its errors.
 */
export async function expandIfNeeded(
  { pod, host, volume: mounted }: VolumeTarget,
  { state, readOnly, grow }: Expansion,
): Promise<void> {
  const name = mounted!.metadata.name!;
  const ref = mounted!.spec.claimRef;
  if (!ref?.name) return;
  const [volume, claim] = await Promise.all([
    host.persistentVolume(name),
    host.claim(ref.namespace!, ref.name),
  ]);
  const size = volume.spec.capacity?.storage ?? "0";
  const { status = {} } = claim;
  state.size ??= status.capacity?.storage ?? size;
  const updatesClaim = needsExpansion(status, size);
  if (!updatesClaim && !isExpandedElsewhere(claim, size, state.size)) return;
  const describe = (outcome: string): string =>
    `MountVolume.NodeExpandVolume ${outcome} for volume ${JSON.stringify(name)}`;
  if (readOnly) {
    const message = `${describe("failed")} requested read-only file system`;
    return host.csi.event({ pod, claim }, "Warning", "FileSystemResizeFailed", message);
  }
  if (status.allocatedResourceStatuses?.storage === "NodeResizePending")
    await host.csi.patchClaimStatus(claim, {
      allocatedResourceStatuses: { storage: "NodeResizeInProgress" },
    });
  try {
    await grow(volume, size);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (updatesClaim) await host.csi.patchClaimStatus(claim, failedStatus(claim, size, error));
    // The driver cannot expand the volume online, so pods keep the current size.
    if (error.code === Code.FailedPrecondition) return;
    throw error;
  }
  state.size = size;
  const message = `${describe("succeeded")} ${host.csi.nodeName}`;
  host.csi.event({ pod, claim }, "Normal", "FileSystemResizeSuccessful", message);
  if (updatesClaim) await host.csi.patchClaimStatus(claim, resizedStatus(status, size));
}
