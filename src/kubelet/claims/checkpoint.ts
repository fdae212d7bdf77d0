// The checkpoint of prepared ResourceClaims. It has upstream's format, so either kubelet can
// replace the other.
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { readJson, writeDurable } from "../../platform/files.ts";

/** A device that a driver has prepared. */
export interface PreparedDevice {
  PoolName: string;
  DeviceName: string;
  ShareID: string | null;
  /** The claim's requests that the device satisfies. Empty means all. */
  RequestNames: readonly string[] | null;
  CDIDeviceIDs: readonly string[] | null;
}

export interface DriverState {
  Devices: readonly PreparedDevice[] | null;
  /** The gRPC calls to skip, because none of the driver's devices in the claim needs them. */
  skipNodeOperations?: readonly string[];
}

/** A claim that pods of this node use. */
export interface PreparedClaim {
  ClaimUID: string;
  ClaimName: string;
  Namespace: string;
  /** A set, as Go encodes it in JSON. */
  PodUIDs: Record<string, object>;
  DriverState: Record<string, DriverState>;
}

export const CLAIMS_FILE = "dra_manager_state";
const type = { kind: "DRACheckpoint", apiVersion: "checkpoint.dra.kubelet.k8s.io/v1" };

/** Throws an Error that names the file if it is damaged. */
export function readCheckpoint(rootDir: string): PreparedClaim[] {
  const path = join(rootDir, CLAIMS_FILE);
  const found = readJson<{ Data: string; Checksum: number }>(path);
  if (!found) return [];
  if (crc32(found.Data) !== found.Checksum)
    throw new Error(
      `${path} is corrupt: checksum mismatch. Drain the node, delete the file and restart the kubelet`,
    );
  return (
    (JSON.parse(found.Data) as { ClaimInfoStateList: PreparedClaim[] | null }).ClaimInfoStateList ??
    []
  );
}

export function writeCheckpoint(rootDir: string, claims: readonly PreparedClaim[]): void {
  const Data = stringifyJson({ ...type, ClaimInfoStateList: claims });
  writeDurable(join(rootDir, CLAIMS_FILE), JSON.stringify({ Data, Checksum: crc32(Data) }), 0o600);
}
