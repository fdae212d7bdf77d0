// Names the control plane machines that a change on this one does not reach. Workers follow by
// themselves.
import { storedPeers } from "../control-plane/machines/admin.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { type ResolvedSpec, specSettings } from "../model/spec.ts";
import { changedKeys } from "../spec/changes.ts";
import { editedInputs } from "../spec/copies.ts";

/** Call it before the change, while the files still count as edited. */
export async function unreachedMachineNotes(
  dir: DataDir,
  stored: ClusterFile,
  spec: ResolvedSpec,
): Promise<string[]> {
  const peers = readMembership(dir) ? Object.keys(storedPeers(dir)) : [];
  const isShared =
    changedKeys(stored, spec).some((key) => specSettings[key].scope === "cluster") ||
    (await editedInputs(spec, dir)).length > 0;
  if (peers.length === 0 || !isShared) return [];
  return [
    `The change does not reach the other control plane machines (${peers.join(", ")}): give the same flags to 'kubun up' on each, one at a time.`,
  ];
}
