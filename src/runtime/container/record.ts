// The on-disk record of a container.
import type { ProcessId } from "../../platform/process.ts";
import {
  type ContainerConfig,
  ContainerConfigSchema,
  ContainerState,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { decodeConfig, encodeConfig, type StoredConfig } from "../model/stored-config.ts";
import type { GroupKind } from "../oci/process-groups.ts";
import type { ResolvedUser } from "../oci/user.ts";

export interface Exit {
  code: number;
  /** Nanoseconds since 1970. */
  at: bigint;
  /** Completed, Error, OOMKilled, StartError, Unknown. */
  reason: string;
  message: string;
}

export interface ContainerRecord {
  id: string;
  sandboxId: string;
  bootId: string;
  /** Nanoseconds since 1970, as are all times here. */
  createdAt: bigint;
  startedAt?: bigint;
  config: ContainerConfig;
  /** The digest of the image's config, and the reference that CRI responses report. */
  imageId: string;
  imageRef: string;
  /** The IDs of the layers that it has mounted: see `ImageStore.holdLayers`. */
  imageLayers: string[];
  user: ResolvedUser;
  cgroupPath: string;
  /** What holds its processes together. Absent in records of releases that knew only cgroups. */
  groupKind?: GroupKind;
  logPath?: string;
  /** The image's stop signal, or SIGTERM. */
  stopSignal: string;
  /**
   * Whether the stop signal was sent. Many programs exit immediately on a second one. The name is a
   * key of state.json.
   */
  asked?: boolean;
  /** The container's init process, once the OCI runtime has created it. */
  init?: ProcessId;
  exit?: Exit;
}

interface Stored extends Omit<ContainerRecord, "createdAt" | "startedAt" | "config" | "exit"> {
  version: 1 | 2;
  createdAt: string;
  startedAt?: string;
  config: StoredConfig;
  exit?: Omit<Exit, "at"> & { at: string };
}

export function encodeContainer(record: ContainerRecord): string {
  const stored: Stored = {
    ...record,
    version: 2,
    createdAt: String(record.createdAt),
    startedAt: record.startedAt === undefined ? undefined : String(record.startedAt),
    config: encodeConfig(ContainerConfigSchema, record.config),
    exit: record.exit === undefined ? undefined : { ...record.exit, at: String(record.exit.at) },
  };
  return JSON.stringify(stored);
}

/** @throws Error for a record of a newer version. */
export function decodeContainer(stored: unknown): ContainerRecord {
  const { version, ...s } = stored as Stored;
  if (version !== 1 && version !== 2)
    throw new Error(
      `container record has version ${String(version)}; supported versions are 1 and 2`,
    );
  return {
    ...s,
    createdAt: BigInt(s.createdAt),
    startedAt: s.startedAt === undefined ? undefined : BigInt(s.startedAt),
    config: decodeConfig(ContainerConfigSchema, s.config),
    exit: s.exit === undefined ? undefined : { ...s.exit, at: BigInt(s.exit.at) },
  };
}

export function stateOf(record: ContainerRecord): ContainerState {
  if (record.exit !== undefined) return ContainerState.CONTAINER_EXITED;
  return record.startedAt === undefined
    ? ContainerState.CONTAINER_CREATED
    : ContainerState.CONTAINER_RUNNING;
}
