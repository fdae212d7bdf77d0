// Compares the volumes and images that a backup's objects name with those that it has.
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { podTemplateOf } from "../api/rules/references/objects.ts";
import { parseLabelSelector } from "../api/rules/selectors.ts";
import { volumeMatchesNode } from "../api/rules/volumes.ts";
import { isWorkloadKey, NamedImages, refersTo } from "../cluster/images/needed.ts";
import { REAL_NODES_SELECTOR } from "../cluster/images/real-nodes.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { nodeNames, volumeNameOf } from "../cluster/model/node-layout.ts";
import { writableVolumesOf } from "../cluster/model/source-use.ts";
import {
  isEncrypted,
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../cluster/model/stored-object.ts";
import { editEncrypted } from "./encryption.ts";
import type { HostPaths } from "./host-paths.ts";
import { volumeDirsOf } from "./missing.ts";
import { provisionedDirectoryOf } from "./provisioned.ts";
import type { MachineSources } from "./read-volumes.ts";
import { decodeStoredObject } from "./separate.ts";
import { hostPathName } from "./volume-sources.ts";

const VOLUME_KEY = "persistentvolumes/";
const NODE_KEY = "minions/";
const NAMESPACE_KEY = "namespaces/";

/** A provisioned volume that is not on this machine. */
export interface FarVolume {
  name: string;
  /** Undefined if its node no longer exists. */
  node: string | undefined;
  isBound: boolean;
}

/** What a cluster's objects name. */
export class Survey {
  /** Of those that are not being deleted. */
  readonly namespaceUids: [name: string, uid: string][] = [];
  readonly #dir: DataDir;
  readonly #cluster: ClusterFile;
  readonly #directoriesAtStart: readonly string[];
  /** Undefined for one that cannot be decrypted. */
  readonly #volumes = new Map<string, core.PersistentVolume | undefined>();
  readonly #nodes: core.Node[] = [];
  readonly #images = new Set<string>();
  readonly #hostPaths = new Map<string, boolean>();
  readonly #encrypted: StoredObject[] = [];
  #hasUnknownWorkloads = false;

  /** Create it before reading the objects, so that a volume deleted meanwhile is not taken for lost. */
  constructor(dir: DataDir, cluster: ClusterFile) {
    this.#dir = dir;
    this.#cluster = cluster;
    this.#directoriesAtStart = volumeDirsOf(dir, cluster);
  }

  add(objects: readonly StoredObject[]): void {
    for (const object of objects) {
      const key = relativeKeyOf(object, storePrefixOf(this.#cluster));
      const isRead = [VOLUME_KEY, NODE_KEY, NAMESPACE_KEY].some((each) => key.startsWith(each));
      if (!isRead && !isWorkloadKey(key)) continue;
      if (isEncrypted(object)) this.#encrypted.push(object);
      else this.#addOne(object);
    }
  }

  /** Call it after the last `add`. */
  async decrypt(): Promise<void> {
    const left = this.#encrypted.splice(0).reverse();
    const add = (plain: StoredObject): StoredObject => {
      left.pop();
      this.#addOne(plain);
      return plain;
    };
    // A KMS need not be reachable from here.
    await editEncrypted(left.toReversed(), this.#cluster, this.#dir.path, add).catch(() => {});
    for (const object of left) this.#addOne(object);
  }

  /** Whether a workload may name the image that has these IDs and names. */
  needsImage(references: readonly string[]): boolean {
    return (
      this.#hasUnknownWorkloads ||
      this.#images.values().some((name) => references.some((each) => refersTo(name, each)))
    );
  }

  /** With their lists of images. */
  get realNodes(): core.Node[] {
    const isReal = parseLabelSelector(REAL_NODES_SELECTOR);
    return this.#nodes.filter(({ metadata }) => isReal.matches(metadata.labels));
  }

  /** A directory whose name only resembles that of a volume's keeps its own. */
  readonly volumeNameOf = (directory: string): string => {
    const name = volumeNameOf(directory);
    const volume = this.#volumes.get(name);
    const own = volume && provisionedDirectoryOf(volume, this.#cluster);
    return own && own !== directory ? directory : name;
  };

  get hostPaths(): HostPaths {
    return this.#hasUnknownWorkloads ? new Map([["/", true]]) : this.#hostPaths;
  }

  /** @param sources what will be read on this machine */
  volumes(sources: MachineSources): { held: string[]; lost: string[] } {
    const held = new Set(sources.flatMap(([, each]) => each.flatMap(({ volumes }) => volumes)));
    const ownNodes = nodeNames(this.#cluster);
    const namesOf = (path: string): string[] =>
      this.#cluster.isolateNodes ? ownNodes.map((node) => hostPathName(node, path)) : [];
    for (const [name, volume] of this.#volumes) {
      const path = volume?.spec.hostPath?.path;
      if (path && namesOf(path).some((each) => held.has(each))) held.add(name);
    }
    const lost = this.#provisionedBesides(held)
      .filter(({ node, isBound }) => isBound && node !== undefined && ownNodes.includes(node))
      .map(({ name }) => name);
    return { held: [...held], lost };
  }

  /** @param held the names of the volumes on this machine */
  farVolumes(held: readonly string[]): FarVolume[] {
    const ownNodes = new Set<string | undefined>(nodeNames(this.#cluster));
    return this.#provisionedBesides(new Set(held)).filter(({ node }) => !ownNodes.has(node));
  }

  /** @param held the IDs and names of the images in the backup */
  images(held: string[]): { held: string[]; absent: string[] } {
    const absent = [...this.#images].filter((name) => !held.some((each) => refersTo(name, each)));
    return { held, absent };
  }

  #provisionedBesides(held: ReadonlySet<string>): FarVolume[] {
    const atStart = new Set(this.#directoriesAtStart.map(this.volumeNameOf));
    return [...this.#volumes].flatMap(([name, volume]) => {
      if (held.has(name) || atStart.has(name)) return [];
      if (!volume || !provisionedDirectoryOf(volume, this.#cluster)) return [];
      const node = this.#nodes.find((each) => volumeMatchesNode(volume, each))?.metadata.name;
      return { name, node, isBound: volume.status?.phase === "Bound" };
    });
  }

  #addOne(object: StoredObject): void {
    const key = relativeKeyOf(object, storePrefixOf(this.#cluster));
    const decoded = decodeStoredObject<KubeObject>(object);
    if (key.startsWith(VOLUME_KEY)) {
      const volume = decoded && "spec" in decoded ? (decoded as core.PersistentVolume) : undefined;
      this.#volumes.set(key.slice(VOLUME_KEY.length), volume);
      if (volume && !provisionedDirectoryOf(volume, this.#cluster))
        this.#addHostPath((volume.spec.hostPath ?? volume.spec.local)?.path, true);
    } else if (key.startsWith(NAMESPACE_KEY)) {
      const name = key.slice(NAMESPACE_KEY.length);
      const { uid = name, deletionTimestamp } = decoded?.metadata ?? {};
      if (!deletionTimestamp) this.namespaceUids.push([name, uid]);
    } else if (key.startsWith(NODE_KEY)) {
      const { metadata, status } = (decoded ?? {}) as Partial<core.Node>;
      if (metadata) this.#nodes.push({ metadata, status: { images: status?.images } } as core.Node);
    } else if (decoded?.metadata) this.#addWorkload(decoded);
    else this.#hasUnknownWorkloads = true;
  }

  #addWorkload(workload: KubeObject): void {
    for (const name of new NamedImages([workload]).names) this.#images.add(name);
    const pod = workload.kind === "Pod" ? (workload as core.Pod) : podTemplateOf(workload);
    if (!pod?.spec?.volumes?.some(({ hostPath }) => hostPath)) return;
    const writable = writableVolumesOf(pod);
    for (const volume of pod.spec.volumes)
      this.#addHostPath(volume.hostPath?.path, writable.includes(volume));
  }

  #addHostPath(text: string | undefined, isWritable: boolean): void {
    if (text === undefined) return;
    const path = join("/", text).replace(/(.)\/$/, "$1");
    this.#hostPaths.set(path, isWritable || this.#hostPaths.get(path) === true);
  }
}
