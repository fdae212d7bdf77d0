// Reads the volumes of the cluster's other machines, and the images that only they have. Each
// machine pauses its own containers. A machine that fails costs only its own volumes.
import type * as core from "../api/gen/core/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import { isNotFound } from "../api/status.ts";
import { persistentVolumes } from "../client/resources.ts";
import { refersTo } from "../cluster/images/needed.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { type DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { RESTORED_IMAGES_PREFIX, RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { nodeNames } from "../cluster/model/node-layout.ts";
import { isWithin } from "../platform/is-within.ts";
import { imagesOnlyOn } from "./far-images.ts";
import type { FarVolume } from "./inventory.ts";
import type { ReadRequest } from "./node-calls.ts";
import type { VolumePart } from "./read-volumes.ts";
import type { RunningCluster } from "./running-cluster.ts";
import { type BackupPart, latin1, type MissingImages, type SavedImages } from "./state.ts";

export interface Wanted {
  volumes: readonly FarVolume[];
  /** The names and IDs that workloads name, and this machine lacks. */
  images: readonly string[];
  /** The real nodes of all machines. */
  nodes?: readonly core.Node[];
}

type Part = VolumePart | SavedImages | MissingImages;

/** More than the files of one node. */
const PRECOPY_IDS = 2 ** 32;

/**
 * Confines a part of a node's answer to what was asked for, because a restore trusts the backup.
 * @param firstId keeps the precopies of the nodes apart
 */
export function confine(part: BackupPart, request: ReadRequest, firstId: number): Part {
  const volumes = "volumes" in request ? request.volumes : [];
  const tops =
    "volumes" in request
      ? volumes.map((name) => `${RESTORED_VOLUMES_DIR}/${name}`)
      : [request.imagesDir];
  const topOf = (path: string): string | undefined => tops.find((top) => isWithin(path, top));
  const idOf = (id: number): number => firstId + (id >>> 0);
  switch (part.type) {
    case "data":
    case "images":
      return part;
    case "precopy":
      return { ...part, id: idOf(part.id) };
    case "volume":
    case "missing":
      if (volumes.includes(part.name)) return part;
      break;
    case "discard":
      if (tops.includes(part.path)) return part;
      break;
    case "entry": {
      const top = topOf(latin1(part.path));
      if (part.kind === "directory" && latin1(part.path) === RESTORED_VOLUMES_DIR) return part;
      if (!top || (part.kind === "hardlink" && topOf(latin1(part.target)) !== top)) break;
      const hasPrecopy = part.kind === "file" && part.precopy !== undefined;
      return hasPrecopy ? { ...part, precopy: idOf(part.precopy!) } : part;
    }
  }
  throw new Error("its answer has a part that was not asked for");
}

/** A volume that has been deleted since the objects were read is not missing. */
const isStillBound = ({ api }: RunningCluster, name: string): Promise<boolean> =>
  api.get<core.PersistentVolume>({ ...persistentVolumes, name }).then(
    ({ status }) => status?.phase === "Bound",
    (error: unknown) => !isNotFound(error),
  );

class Fetch {
  /** The volumes that are neither saved nor known to be missing, with the reason so far. */
  readonly open: Map<string, string>;
  /** The nodes that have not sent their images, with the reason so far. */
  readonly unasked: Map<string, string>;
  readonly #wanted: Wanted;
  #images: readonly string[];
  #calls = 0;

  constructor(wanted: Wanted, ownNodes: readonly string[]) {
    this.#wanted = wanted;
    this.#images = wanted.images;
    const far = (wanted.nodes ?? [])
      .map(({ metadata }) => metadata.name!)
      .filter((name) => !ownNodes.includes(name));
    this.unasked = new Map(far.map((name) => [name, `node ${name} is not Ready`]));
    this.open = new Map(
      wanted.volumes.map(({ name, node }) => [
        name,
        node === undefined ? "its node no longer exists" : `node ${node} is not Ready`,
      ]),
    );
  }

  async *readVolumes(running: RunningCluster, node: string): AsyncGenerator<Part> {
    const volumes = this.#wanted.volumes.flatMap((each) => (each.node === node ? each.name : []));
    if (volumes.length === 0) return;
    let why = `its directory is missing on node ${node}`;
    try {
      for await (const part of this.#read(running, node, { volumes })) {
        if (part.type === "volume" || part.type === "missing") this.open.delete(part.name);
        yield part;
      }
    } catch (error) {
      why = `node ${node}: ${(error as Error).message}`;
    }
    for (const name of volumes.filter((each) => this.open.has(each))) {
      this.open.set(name, why);
      yield { type: "discard", path: `${RESTORED_VOLUMES_DIR}/${name}` };
    }
  }

  async *readImages(running: RunningCluster, node: string): AsyncGenerator<Part> {
    if (this.#images.length === 0) return;
    // With the zero, these images are imported last, and take no name from this machine's.
    const imagesDir = `${RESTORED_IMAGES_PREFIX}0${Date.now()}${this.#calls}`;
    let saved: SavedImages | undefined;
    try {
      for await (const part of this.#read(running, node, { images: this.#images, imagesDir }))
        if (part.type === "images") saved = part;
        else yield part;
    } catch (error) {
      this.unasked.set(node, `node ${node}: ${(error as Error).message}`);
      return yield { type: "discard", path: imagesDir };
    }
    this.unasked.delete(node);
    if (!saved) return;
    const { references } = saved;
    this.#images = this.#images.filter((name) => !references.some((each) => refersTo(name, each)));
    yield saved;
  }

  /** Call it last, because any node's copy of an image will do. */
  *missingImages(): Generator<MissingImages> {
    const { nodes = [] } = this.#wanted;
    const answered = nodes.filter(({ metadata }) => !this.unasked.has(metadata.name!));
    for (const node of nodes) {
      const why = this.unasked.get(node.metadata.name!);
      if (why === undefined) continue;
      const names = imagesOnlyOn(node, this.#images, answered);
      if (names.length > 0) yield { type: "missing images", names, why };
    }
  }

  async *#read(running: RunningCluster, node: string, request: ReadRequest): AsyncGenerator<Part> {
    const firstId = ++this.#calls * PRECOPY_IDS;
    for await (const part of running.read(node, request)) yield confine(part, request, firstId);
  }
}

/** The volumes' entries are below RESTORED_VOLUMES_DIR, where they wait for their nodes. */
export async function* readOtherMachines(
  dir: DataDir,
  cluster: ClusterFile,
  wanted: Wanted,
): AsyncGenerator<Part> {
  const fetch = new Fetch(wanted, nodeNames(cluster));
  if (fetch.open.size === 0 && (fetch.unasked.size === 0 || wanted.images.length === 0)) return;
  using held = new DisposableStack();
  let running: RunningCluster | undefined;
  let nodes: core.Node[] = [];
  try {
    if (!isRunning(cluster)) throw new Error("the cluster is not running");
    running = held.use(
      await (await import("./running-cluster.ts")).RunningCluster.connect(dir, cluster),
    );
    nodes = await running.realNodes();
  } catch (error) {
    const why = (node: string): string =>
      `node ${node} is on another machine, and ${(error as Error).message}`;
    for (const { name, node } of wanted.volumes)
      if (node !== undefined) fetch.open.set(name, why(node));
    for (const node of fetch.unasked.keys()) fetch.unasked.set(node, why(node));
  }
  const others = nodes
    .filter(isReady)
    .map(({ metadata }) => metadata.name!)
    .filter((name) => !running!.ownNodes.includes(name));
  for (const node of others) yield* fetch.readVolumes(running!, node);
  for (const node of others) yield* fetch.readImages(running!, node);
  yield* fetch.missingImages();
  for (const { name, isBound } of wanted.volumes) {
    const why = fetch.open.get(name);
    if (why !== undefined && isBound && (!running || (await isStillBound(running, name))))
      yield { type: "missing", name, why };
  }
}
