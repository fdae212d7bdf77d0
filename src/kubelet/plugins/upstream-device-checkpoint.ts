// The device checkpoint in upstream's format, so that either kubelet can replace the other without
// giving a device that is in use to a second pod.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fnv32a } from "../../api/rules/hash.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import type { Logger } from "../../platform/log.ts";
import type { DeviceCheckpoint } from "./device-checkpoint.ts";

export const UPSTREAM_DEVICES_FILE = "kubelet_internal_checkpoint";
const NO_NUMA_NODE = -1;

interface Entry {
  PodUID: string;
  ContainerName: string;
  ResourceName: string;
  /** By NUMA node. */
  DeviceIDs: Record<string, string[]>;
  /** A ContainerAllocateResponse, as protobuf in base64. */
  AllocResp: string;
}

interface Data {
  PodDeviceEntries: Entry[];
  /** The healthy devices of each resource. */
  RegisteredDevices: Record<string, string[]>;
}

export interface DeviceFacts {
  healthyIds(resource: string): string[];
  nodesOf(resource: string, id: string): readonly number[];
}

/** As upstream, a file that cannot be read counts as empty. */
export function readUpstreamCheckpoint(dir: string, log: Logger): DeviceCheckpoint {
  try {
    const data = readJson<{ Data: Partial<Data> }>(join(dir, UPSTREAM_DEVICES_FILE))?.Data;
    return {
      resources: Object.keys(data?.RegisteredDevices ?? {}),
      allocations: (data?.PodDeviceEntries ?? []).map((entry) => ({
        pod: entry.PodUID,
        container: entry.ContainerName,
        resource: entry.ResourceName,
        ids: [...new Set(Object.values(entry.DeviceIDs).flat())],
        response: entry.AllocResp ?? "",
      })),
    };
  } catch (err) {
    log.warn("Failed to read the device checkpoint of upstream's kubelet", { err });
    return { resources: [], allocations: [] };
  }
}

/** Upstream hashes the Go value as its debug printer shows it, with sorted keys. */
function checksumOf({ PodDeviceEntries, RegisteredDevices }: Data): number {
  const list = (items: Iterable<unknown>): string => `[${[...items].join(" ")}]`;
  const map = (lists: Record<string, string[]>, keys: string[]): string =>
    `map${list(keys.map((key) => `${key}:${list(lists[key]!)}`))}`;
  const entries = PodDeviceEntries.map((entry) => {
    const nodes = Object.keys(entry.DeviceIDs).sort((a, b) => Number(a) - Number(b));
    const fields = [
      `PodUID:(string)${entry.PodUID}`,
      `ContainerName:(string)${entry.ContainerName}`,
      `ResourceName:(string)${entry.ResourceName}`,
      `DeviceIDs:(checkpoint.DevicesPerNUMA)${map(entry.DeviceIDs, nodes)}`,
      `AllocResp:([]uint8)${list(Buffer.from(entry.AllocResp, "base64"))}`,
    ];
    return `{${fields.join(" ")}}`;
  });
  const fields = [
    `PodDeviceEntries:([]checkpoint.PodDevicesEntry)${list(entries)}`,
    `RegisteredDevices:(map[string][]string)${map(RegisteredDevices, Object.keys(RegisteredDevices).sort())}`,
  ];
  return fnv32a(`(checkpoint.checkpointData){${fields.join(" ")}}`);
}

export function writeUpstreamCheckpoint(
  dir: string,
  { resources, allocations }: DeviceCheckpoint,
  { healthyIds, nodesOf }: DeviceFacts,
): void {
  const entries = allocations.flatMap(({ pod, container, resource, ids, response }): Entry[] => {
    if (response === undefined) return [];
    const DeviceIDs: Entry["DeviceIDs"] = {};
    for (const id of ids) {
      const nodes = nodesOf(resource, id);
      for (const node of nodes.length > 0 ? nodes : [NO_NUMA_NODE])
        DeviceIDs[node] = [...(DeviceIDs[node] ?? []), id];
    }
    return [
      {
        PodUID: pod,
        ContainerName: container,
        ResourceName: resource,
        DeviceIDs,
        AllocResp: response,
      },
    ];
  });
  const data: Data = {
    PodDeviceEntries: entries,
    RegisteredDevices: Object.fromEntries(resources.map((name) => [name, healthyIds(name)])),
  };
  mkdirSync(dir, { recursive: true, mode: 0o750 });
  const text = JSON.stringify({ Data: data, Checksum: checksumOf(data) });
  writeDurable(join(dir, UPSTREAM_DEVICES_FILE), text, 0o600);
}
