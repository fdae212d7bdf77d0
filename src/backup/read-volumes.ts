// Reads the volumes of a cluster's nodes as a power cut would leave them. All volumes of a pod are
// of one instant.
import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { type DataDir, mayRunPods } from "../cluster/model/data-dir.ts";
import { type NodeHome, nodeHomes, volumesDirOf } from "../cluster/model/node-layout.ts";
import { Pauser } from "./pause.ts";
import { copyContent, TreeReader } from "./read-tree.ts";
import { type FilePart, isInVolume } from "./state.ts";
import { type CopyContext, VolumeChanged, VolumeCopy } from "./volume-copy.ts";
import { WriterSearch, withRelated } from "./volume-writers.ts";

/** A container that starts during a pause is paused with the others at the next attempt. */
const ATTEMPTS = 4;

export interface VolumeOptions extends Partial<Pick<CopyContext, "scratchDir" | "reflink">> {
  /** What the user can do instead, as the end of a sentence. */
  alternative?: string;
}

/** Reads a node's directory and its volumes directory, and what `includes` accepts below that. */
function readNode(
  home: NodeHome,
  includes: (path: string) => boolean,
  reflink?: CopyContext["reflink"],
): Iterable<FilePart> {
  const node = basename(home.dir);
  const volumes = `${node}/volumes`;
  const reader = new TreeReader({
    includes: (path) =>
      path === node || path === volumes || (path.startsWith(`${volumes}/`) && includes(path)),
    readFile: copyContent(reflink),
  });
  return reader.read(Buffer.from(home.dir), Buffer.from(node));
}

const homesWithVolumes = (dir: DataDir, cluster: ClusterFile): NodeHome[] =>
  nodeHomes(dir, cluster).filter((home) => existsSync(volumesDirOf(home)));

/** Reads each volume's top-level directory, without its contents. */
export function* readVolumeNames(dir: DataDir, cluster: ClusterFile): Generator<FilePart> {
  for (const home of homesWithVolumes(dir, cluster))
    yield* readNode(home, (path) => !isInVolume(path));
}

/** The volumes of one node whose pods may run. */
class LiveVolumes {
  readonly #home: NodeHome;
  readonly #context: CopyContext;
  readonly #pauser: Pauser;
  readonly #names: string[];
  readonly #search: WriterSearch;
  readonly #done = new Set<string>();

  constructor(home: NodeHome, context: CopyContext, pauser: Pauser) {
    this.#home = home;
    this.#context = context;
    this.#pauser = pauser;
    this.#names = readdirSync(volumesDirOf(home)).sort();
    this.#search = new WriterSearch(home, volumesDirOf(home), this.#names);
  }

  async *read(alternative: string): AsyncGenerator<FilePart> {
    yield* readNode(this.#home, () => false);
    for (const name of this.#names) {
      try {
        if (!this.#done.has(name)) yield* this.#readWithRelated(name);
      } catch (error) {
        const why =
          error instanceof VolumeChanged
            ? `a process outside its pods keeps writing to ${error.message}`
            : (error as Error).message;
        throw new Error(
          `no consistent copy of the volume ${name} is possible: ${why}. Stop what writes to it${alternative}`,
          { cause: error },
        );
      }
    }
  }

  async *#readWithRelated(first: string): AsyncGenerator<FilePart> {
    using held = new DisposableStack();
    const copies = new Map<string, VolumeCopy>();
    for (let attempt = 1; ;) {
      const { volumes, writers } = withRelated([first, ...copies.keys()], this.#search.writers());
      const earlier = [...volumes].find((name) => this.#done.has(name));
      if (earlier) throw new Error(`its pod has started since ${earlier} was copied`);
      const added = [...volumes].filter((name) => !copies.has(name));
      for (const name of added) {
        const hostPath = join(volumesDirOf(this.#home), name);
        const path = `${basename(this.#home.dir)}/volumes/${name}`;
        copies.set(name, held.use(new VolumeCopy(hostPath, path, this.#context)));
        yield* copies.get(name)!.precopy();
      }
      // Other containers may run by now.
      if (added.length > 0) continue;
      try {
        const findAll = () => this.#search.containers();
        await this.#pauser.whilePaused(this.#home, writers, findAll, (instant) => {
          for (const copy of copies.values()) copy.capture(instant);
        });
        break;
      } catch (error) {
        if (!(error instanceof VolumeChanged) || attempt++ === ATTEMPTS) throw error;
      }
    }
    for (const [name, copy] of copies) {
      yield* copy.changes();
      this.#done.add(name);
    }
  }
}

/** The consumer must be done with each part before it asks for the next. */
export async function* readVolumes(
  dir: DataDir,
  cluster: ClusterFile,
  { scratchDir, reflink, alternative = "" }: VolumeOptions = {},
): AsyncGenerator<FilePart> {
  await using pauser = new Pauser(nodeHomes(dir, cluster));
  let lastId = 0;
  for (const home of homesWithVolumes(dir, cluster)) {
    const context = { scratchDir: scratchDir ?? home.dir, reflink, nextId: () => ++lastId };
    if (mayRunPods(cluster)) yield* new LiveVolumes(home, context, pauser).read(alternative);
    else yield* readNode(home, () => true, reflink);
  }
}
