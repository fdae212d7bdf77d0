// The device manager's checkpoint, which survives restarts and reboots. Without it, the resource of
// a plugin that has not registered yet would look like a plain extended resource, and containers
// would start without their devices.
import { join } from "node:path";
import { readJson, writeDurable } from "../../platform/files.ts";

export interface Allocation {
  /** The pod's UID. */
  readonly pod: string;
  readonly container: string;
  readonly resource: string;
  /** The device IDs. Empty while the container waits for the plugin. */
  ids: readonly string[];
  /** The plugin's ContainerAllocateResponse for these devices, as protobuf in base64. */
  response?: string;
}

export interface DeviceCheckpoint {
  /** The resources that plugins have registered. */
  resources: readonly string[];
  allocations: readonly Allocation[];
}

export const DEVICES_FILE = "device_manager_state";
const VERSION = 1;

/** Throws an Error that names the file if it cannot be read. */
export function readCheckpoint(rootDir: string): DeviceCheckpoint {
  const path = join(rootDir, DEVICES_FILE);
  const found = readJson<DeviceCheckpoint & { version: number }>(path);
  if (found && found.version !== VERSION)
    throw new Error(`${path} has version ${found.version}; this kubelet reads version ${VERSION}`);
  return found ?? { resources: [], allocations: [] };
}

export function writeCheckpoint(rootDir: string, checkpoint: DeviceCheckpoint): void {
  writeDurable(
    join(rootDir, DEVICES_FILE),
    JSON.stringify({ version: VERSION, ...checkpoint }),
    0o600,
  );
}
