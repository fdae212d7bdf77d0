// What the source of a clone uses outside its data directory, and which of the clone's pods would
// use it too. A restored cluster has the same record if its original is on the machine.
import { join, resolve } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../api/rules/pods.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { SOURCE_USE_FILE } from "./layout.ts";

export interface SourceUse {
  /** Where it has data: paths of the machine, and URLs such as nfs://SERVER/PATH. */
  places: string[];
  /** The host ports of its pods, such as "80/TCP". */
  hostPorts: string[];
  /** The images of its pods in the host's network, whose ports need not be declared. */
  hostNetworkImages: string[];
  /** The ports of its Ingress controller and its registry. */
  ownPorts: number[];
}

interface SourceUseFile extends SourceUse {
  /** What else holds for the namespaces that were restored from another cluster. */
  namespaces?: Record<string, SourceUse | undefined>;
}

const readFile = (dataDir: string): SourceUseFile | undefined =>
  readJson(join(dataDir, SOURCE_USE_FILE));

/** @param namespace adds its own record */
export function readSourceUse(dataDir: string, namespace = ""): SourceUse | undefined {
  const file = readFile(dataDir);
  const own = new Map(Object.entries(file?.namespaces ?? {})).get(namespace);
  if (!file || !own) return file;
  return {
    places: [...file.places, ...own.places],
    hostPorts: [...file.hostPorts, ...own.hostPorts],
    hostNetworkImages: [...file.hostNetworkImages, ...own.hostNetworkImages],
    ownPorts: file.ownPorts,
  };
}

/** @param use undefined removes the record of a namespace */
export function writeSourceUse(
  dataDir: string,
  use: SourceUse | undefined,
  namespace?: string,
): void {
  const file = readFile(dataDir);
  if (!file && !use) return;
  const nothing = { places: [], hostPorts: [], hostNetworkImages: [], ownPorts: [] };
  const change = namespace ? { namespaces: { ...file?.namespaces, [namespace]: use } } : use;
  writeDurable(join(dataDir, SOURCE_USE_FILE), JSON.stringify({ ...nothing, ...file, ...change }));
}

/** Pods commonly mount these without `readOnly`, and keep no data in them. */
const NO_DATA = /^\/(proc|sys|lib\/modules|etc\/(localtime|timezone))(\/|$)/;

type VolumeSource = Pick<core.PersistentVolumeSpec, "hostPath" | "local" | "nfs"> & {
  csi?: { driver: string; volumeHandle?: string } | undefined;
};

/**
 * Where a volume has its data, if another cluster can reach that.
 * @param hasMachineFiles false if the nodes have their own root directories
 */
export function placeOf(
  { hostPath, local, nfs, csi }: VolumeSource,
  hasMachineFiles: boolean,
): string | undefined {
  if (nfs) return `nfs://${nfs.server}${resolve("/", nfs.path)}`;
  if (csi?.volumeHandle) return `csi://${csi.driver}/${encodeURIComponent(csi.volumeHandle)}`;
  const given = (hostPath ?? local)?.path;
  if (!given || !hasMachineFiles || /^(Socket|CharDevice)$/.test(hostPath?.type ?? ""))
    return undefined;
  const path = resolve("/", given);
  return NO_DATA.test(path) ? undefined : path;
}

/** Whether one of the places is the other, or is inside it. */
export function overlap(a: string, b: string): boolean {
  const [first, second] = [a, b].map((place) => place.replace(/\/?$/, "/")) as [string, string];
  return first.startsWith(second) || second.startsWith(first);
}

export function writableVolumesOf({ spec }: core.Pod): core.Volume[] {
  const writable = new Set(
    initAndRegularContainers(spec).flatMap(({ volumeMounts = [], volumeDevices = [] }) =>
      [...volumeMounts.filter(({ readOnly }) => !readOnly), ...volumeDevices].map((m) => m.name),
    ),
  );
  return (spec.volumes ?? []).filter(
    ({ name, nfs, persistentVolumeClaim }) =>
      writable.has(name) && !(nfs ?? persistentVolumeClaim)?.readOnly,
  );
}

export const hostPortsOf = ({ spec }: core.Pod): string[] =>
  initAndRegularContainers(spec).flatMap(({ ports = [] }) =>
    ports.flatMap(({ hostPort, containerPort, protocol = "TCP" }) => {
      const port = spec.hostNetwork ? containerPort : hostPort;
      return port ? `${port}/${protocol}` : [];
    }),
  );

export const hostNetworkImagesOf = ({ spec }: core.Pod): string[] =>
  spec.hostNetwork ? spec.containers.flatMap(({ image }) => image ?? []) : [];
