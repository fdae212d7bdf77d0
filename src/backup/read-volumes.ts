// Reads the volumes of a machine's nodes as a power cut would leave them. All volumes of a pod are
// of one instant. One that cannot be read is reported as missing, and costs no other.
import { basename, join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { type DataDir, mayRunPods } from "../cluster/model/data-dir.ts";
import { type NodeHome, nodeHomes } from "../cluster/model/node-layout.ts";
import type { HostPaths } from "./host-paths.ts";
import { openStores } from "./images.ts";
import { Pauser } from "./pause.ts";
import { copyContent, TreeReader } from "./read-tree.ts";
import type { FilePart, MissingVolume, SavedVolume } from "./state.ts";
import { type CopyContext, VolumeChanged, VolumeCopy } from "./volume-copy.ts";
import {
  framed,
  hostPathSources,
  parentsOf,
  provisionedSources,
  type VolumeNamer,
  type VolumeSource,
  waitingSources,
} from "./volume-sources.ts";
import { WriterSearch, withRelated } from "./volume-writers.ts";

/** A container that starts during a pause is paused with the others at the next attempt. */
const ATTEMPTS = 4;

export type VolumePart = FilePart | SavedVolume | MissingVolume;

export type VolumeOptions = Partial<Pick<CopyContext, "scratchDir" | "reflink">>;

/** A machine's trees of data, by node. Those without a node wait for one. */
export type MachineSources = [home: NodeHome | undefined, sources: VolumeSource[]][];

/** @param held keeps the sources readable */
export async function findSources(
  dir: DataDir,
  cluster: ClusterFile,
  { hostPaths, volumeNameOf }: { hostPaths: HostPaths; volumeNameOf: VolumeNamer },
  held: AsyncDisposableStack,
): Promise<MachineSources> {
  const stores = cluster.isolateNodes && hostPaths.size > 0 && (await openStores(dir, held));
  const ofNode = (home: NodeHome): VolumeSource[] => [
    ...provisionedSources(home, volumeNameOf),
    ...(stores
      ? hostPathSources(join(stores, basename(home.dir)), cluster, home.index, hostPaths)
      : []),
  ];
  return [
    ...nodeHomes(dir, cluster).map((home): MachineSources[0] => [home, ofNode(home)]),
    [undefined, waitingSources(dir.path, volumeNameOf)],
  ];
}

/** Reads each volume's top-level directory, without its contents. */
export function* readVolumeNames(dir: DataDir, cluster: ClusterFile): Generator<FilePart> {
  const sources = nodeHomes(dir, cluster).flatMap((home) => provisionedSources(home));
  for (const { hostPath, path } of sources) {
    yield* parentsOf({ hostPath, path });
    yield* new TreeReader().read(Buffer.from(hostPath), Buffer.from(path)).take(1);
  }
}

function* giveUp({ tops, volumes }: VolumeSource, error: unknown): Generator<VolumePart> {
  const why =
    error instanceof VolumeChanged
      ? `no consistent copy is possible, because a process outside its pods keeps writing to ${error.message}`
      : (error as Error).message;
  for (const path of tops) yield { type: "discard", path };
  for (const name of volumes) yield { type: "missing", name, why };
}

/** Reads a source that nothing writes to. */
export function* readAtRest(
  source: VolumeSource,
  reflink?: CopyContext["reflink"],
): Generator<VolumePart> {
  const { hostPath, path, selection } = source;
  const reader = new TreeReader({ includes: selection?.includes, readFile: copyContent(reflink) });
  try {
    yield* framed(source, reader.read(Buffer.from(hostPath), Buffer.from(path)));
  } catch (error) {
    yield* giveUp(source, error);
  }
}

/** The volumes of one node whose pods may run. */
class LiveVolumes {
  readonly #home: NodeHome;
  readonly #context: CopyContext;
  readonly #pauser: Pauser;
  /** By the paths of their entries. */
  readonly #sources: ReadonlyMap<string, VolumeSource>;
  readonly #search: WriterSearch;
  readonly #done = new Set<string>();

  constructor(home: NodeHome, sources: VolumeSource[], context: CopyContext, pauser: Pauser) {
    this.#home = home;
    this.#context = context;
    this.#pauser = pauser;
    this.#sources = new Map(sources.map((source) => [source.path, source]));
    this.#search = new WriterSearch(home, sources);
  }

  async *read(): AsyncGenerator<VolumePart> {
    for (const first of this.#sources.keys()) {
      if (this.#done.has(first)) continue;
      using held = new DisposableStack();
      const copies = new Map<string, VolumeCopy>();
      try {
        yield* this.#captureWithRelated(first, copies, held);
        for (const [path, copy] of copies) {
          yield* framed(this.#sources.get(path)!, copy.changes());
          this.#done.add(path);
        }
      } catch (error) {
        for (const path of new Set([first, ...copies.keys()]).difference(this.#done)) {
          yield* giveUp(this.#sources.get(path)!, error);
          this.#done.add(path);
        }
      }
    }
  }

  /** Yields the first passes. */
  async *#captureWithRelated(
    first: string,
    copies: Map<string, VolumeCopy>,
    held: DisposableStack,
  ): AsyncGenerator<FilePart> {
    for (let attempt = 1; ;) {
      const { volumes, writers } = withRelated([first, ...copies.keys()], this.#search.writers());
      const earlier = [...volumes].find((path) => this.#done.has(path));
      if (earlier) throw new Error(`its pod has started since ${basename(earlier)} was copied`);
      const added = [...volumes].filter((path) => !copies.has(path));
      for (const path of added)
        copies.set(path, held.use(new VolumeCopy(this.#sources.get(path)!, this.#context)));
      for (const path of added) yield* copies.get(path)!.precopy();
      // Other containers may run by now.
      if (added.length > 0) continue;
      try {
        const findAll = () => this.#search.containers();
        return await this.#pauser.whilePaused(this.#home, writers, findAll, (instant) => {
          for (const copy of copies.values()) copy.capture(instant);
        });
      } catch (error) {
        if (!(error instanceof VolumeChanged) || attempt++ === ATTEMPTS) throw error;
      }
    }
  }
}

/** The consumer must be done with each part before it asks for the next. */
export async function* readVolumes(
  dir: DataDir,
  cluster: ClusterFile,
  all: MachineSources,
  { scratchDir, reflink }: VolumeOptions = {},
): AsyncGenerator<VolumePart> {
  await using pauser = new Pauser(nodeHomes(dir, cluster));
  let lastId = 0;
  for (const [home, sources] of all) {
    if (!home || !mayRunPods(cluster)) {
      for (const source of sources) yield* readAtRest(source, reflink);
      continue;
    }
    const context = { scratchDir: scratchDir ?? home.dir, reflink, nextId: () => ++lastId };
    yield* new LiveVolumes(home, sources, context, pauser).read();
  }
}
