// Reads the images that a user has added to a cluster's nodes, which no registry may have. Each
// becomes a directory in the layout of `docker save`, which its node imports at its next start.
import { createHash } from "node:crypto";
import { closeSync, createReadStream, existsSync, openSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { UsageError } from "../api/options/usage-error.ts";
import { importedImages, untaggedImports } from "../cluster/images/imported.ts";
import { imageStoreOf } from "../cluster/images/layer-sharing.ts";
import { refersTo } from "../cluster/images/needed.ts";
import { mountRuntimeFs, unmountRuntimeFs } from "../cluster/machine/runtime-fs.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { RESTORED_IMAGES_PREFIX } from "../cluster/model/layout.ts";
import { type NodeHome, nodeHomes, RUNTIME_FS } from "../cluster/model/node-layout.ts";
import { runtimeSocket } from "../cluster/node/runtime.ts";
import { pathOfFd, readJson } from "../platform/files.ts";
import { mountTable } from "../platform/linux/mount-table.ts";
import { temporaryDirectory } from "../platform/temporary-directory.ts";
import { repackLayer } from "../runtime/build/repack.ts";
import { isComplete } from "../runtime/images/layer-dir.ts";
import { digestHex, originOf, parseStoredConfig } from "../runtime/images/oci.ts";
import { layerPathIn } from "../runtime/images/sharing.ts";
import type { ImageRecord } from "../runtime/images/store.ts";
import { repackedConfig } from "../runtime/targets/export.ts";
import { isBuiltIn, remoteTarget } from "../runtime/targets/runtime.ts";
import type { ImageTarget } from "../runtime/targets/target.ts";
import { entryOf, type FilePart } from "./state.ts";

interface Layer {
  /** Layers with the same key have the same tar. */
  key: string;
  tar(): AsyncIterable<Uint8Array>;
}

interface OpenImage extends Disposable {
  layers: Layer[];
  /** @param digests those of the layers' tars */
  configFor(digests: readonly string[]): Uint8Array;
}

interface LocalImage {
  /** The name of its node's directory. */
  node: string;
  /** Normalized, each with a tag or a digest. */
  names: string[];
  /** Its ID, and that of its original if it is a copy. */
  ids: string[];
  open(): Promise<OpenImage>;
}

/** Whether a workload may name the image that has these IDs and names. */
type IsNeeded = (references: readonly string[]) => boolean;

/** An import needs a name. One with a digest takes no tag from another image. */
export const nameOfUntagged = (id: string): string => `localhost/untagged@${id}`;

async function* repackedWhole(dir: string, image: string): AsyncGenerator<Uint8Array> {
  yield* repackLayer(join(dir, "diff"));
  if (!isComplete(dir)) throw new Error(`the image ${image} was removed during the backup`);
}

/** Reads the store's files, because only the node's runtime may open the store. */
function embeddedImages(store: string, node: string, isNeeded: IsNeeded): LocalImage[] {
  const records = readJson<{ images: ImageRecord[] }>(join(store, "images.json"))?.images ?? [];
  return records.flatMap(({ id, tags, digests, layers, pinned, pulledByKubelet, replaced }) => {
    const names = [...tags, ...digests];
    const dirs = layers.map((layer) => layerPathIn(store, layer));
    if (pinned || pulledByKubelet) return [];
    // The runtime ignores such an image too.
    if (!dirs.every(isComplete)) return [];
    const config = parseStoredConfig(readFileSync(join(store, "blobs/sha256", digestHex(id))));
    const ids = [id, originOf(id, config)];
    const isLeftOver = tags.length === 0 && (replaced !== undefined || digests.length === 0);
    if (isLeftOver && !isNeeded([...ids, ...names])) return [];
    if (names.length === 0) names.push(nameOfUntagged(id));
    const open = async (): Promise<OpenImage> => ({
      layers: dirs.map((dir, i) => ({
        key: layers.slice(0, i + 1).join(),
        tar: () => repackedWhole(dir, names[0]!),
      })),
      configFor: (tars) => repackedConfig(id, config, tars),
      [Symbol.dispose]() {},
    });
    return { node, names, ids, open };
  });
}

async function containerdImages(
  target: ImageTarget,
  home: NodeHome,
  isNeeded: IsNeeded,
): Promise<LocalImage[]> {
  const imported = (await importedImages(target, home.dir)).filter(({ name }) => !isBuiltIn(name));
  for (const id of await untaggedImports(target, home.dir))
    if (isNeeded([id])) imported.push({ id, name: id });
  return Array.from(Map.groupBy(imported, ({ id }) => id).values(), (tagged) => ({
    node: basename(home.dir),
    names: tagged.map(({ id, name }) => (name === id ? nameOfUntagged(id) : name)),
    ids: [tagged[0]!.id],
    async open() {
      using held = new DisposableStack();
      const { path: dir } = held.use(await temporaryDirectory("backup"));
      const { configBytes, layers } = await target.export(tagged[0]!.name, { dir });
      const kept = held.move();
      return {
        layers: layers.map(({ digest, file }) => ({
          key: digest,
          tar: () => createReadStream(file),
        })),
        configFor: () => configBytes,
        [Symbol.dispose]: () => kept.dispose(),
      };
    },
  }));
}

/** Returns the directory that has the nodes' image stores, which stays readable for `held`. */
export async function openStores(dir: DataDir, held: AsyncDisposableStack): Promise<string> {
  const mountPoint = dir.file(RUNTIME_FS);
  if (!existsSync(mountPoint)) return dir.path;
  const needsMount =
    existsSync(`${mountPoint}.img`) && !mountTable().some((m) => m.mountPoint === mountPoint);
  if (needsMount) await mountRuntimeFs(dir);
  const fd = held.adopt(openSync(mountPoint, "r"), closeSync);
  // The descriptor keeps the file system, so a killed backup leaves no mount.
  if (needsMount) unmountRuntimeFs(dir);
  return pathOfFd(fd, mountPoint);
}

const smallFile = (path: string, bytes: Uint8Array): FilePart[] => [
  entryOf(path, { kind: "file", size: bytes.length }),
  { type: "data", offset: 0, bytes },
];

export class LocalImages implements AsyncDisposable {
  #images: readonly LocalImage[];
  readonly #held: AsyncDisposableStack;
  /** The layers that were read, by key. */
  readonly #layers = new Map<string, { path: string; digest: string }>();

  private constructor(images: readonly LocalImage[], held: AsyncDisposableStack) {
    this.#images = images;
    this.#held = held;
  }

  /**
   * Returns undefined for an external runtime, whose images are not the cluster's.
   * @throws UsageError if the cluster's containerd is not running
   */
  static async open(
    dir: DataDir,
    cluster: ClusterFile,
    isNeeded: IsNeeded,
  ): Promise<LocalImages | undefined> {
    if (cluster.runtime === "external") return undefined;
    await using held = new AsyncDisposableStack();
    const images: LocalImage[] = [];
    const stores = cluster.runtime === "containerd" ? undefined : await openStores(dir, held);
    for (const home of nodeHomes(dir, cluster)) {
      const node = basename(home.dir);
      if (stores !== undefined)
        images.push(...embeddedImages(imageStoreOf(stores, node), node, isNeeded));
      else {
        const target = await remoteTarget(runtimeSocket(cluster, home)).catch(() => {
          throw new UsageError(
            "containerd's images can be read only while the cluster runs: start it, or pass --images=false",
          );
        });
        images.push(...(await containerdImages(held.use(target), home, isNeeded)));
      }
    }
    return new LocalImages(images, held.move());
  }

  /** One name of each image. */
  get names(): string[] {
    return [...new Set(this.#images.map(({ names }) => names[0]!))];
  }

  /** All IDs and names of the images. */
  get references(): string[] {
    return [...new Set(this.#images.flatMap(({ ids, names }) => [...ids, ...names]))];
  }

  /** Keeps only the images that have one of these names, and gives them to the first node. */
  narrow(wanted: readonly string[]): void {
    const isWanted = ({ ids, names }: LocalImage): boolean =>
      [...ids, ...names].some((each) => wanted.some((name) => refersTo(name, each)));
    this.#images = this.#images.filter(isWanted).map((image) => ({ ...image, node: "node" }));
  }

  /**
   * @param top their directory. It has the time in its name, because a cluster that has not started
   *   since its restore still has the images of an earlier backup
   */
  async *read(top = `${RESTORED_IMAGES_PREFIX}${Date.now()}`): AsyncGenerator<FilePart> {
    if (this.#images.length === 0) return;
    yield entryOf(top, { kind: "directory" });
    for (const [node, images] of Map.groupBy(this.#images, (image) => image.node)) {
      yield entryOf(`${top}/${node}`, { kind: "directory" });
      for (const [i, image] of images.entries())
        yield* this.#readImage(image, `${top}/${node}/${i}`);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#held.disposeAsync();
  }

  async *#readImage({ names, open }: LocalImage, dir: string): AsyncGenerator<FilePart> {
    using image = await open();
    yield entryOf(dir, { kind: "directory" });
    const files = image.layers.map((_, i) => `${i}.tar`);
    for (const [i, layer] of image.layers.entries())
      yield* this.#readLayer(layer, `${dir}/${files[i]}`);
    const digests = image.layers.map(({ key }) => this.#layers.get(key)!.digest);
    yield* smallFile(`${dir}/config.json`, image.configFor(digests));
    const manifest = [{ Config: "config.json", RepoTags: names, Layers: files }];
    yield* smallFile(`${dir}/manifest.json`, Buffer.from(JSON.stringify(manifest)));
  }

  async *#readLayer({ key, tar }: Layer, path: string): AsyncGenerator<FilePart> {
    const earlier = this.#layers.get(key);
    if (earlier)
      return yield entryOf(path, { kind: "hardlink", target: Buffer.from(earlier.path) });
    // Its size is not known yet. The chunks extend the file.
    yield entryOf(path, { kind: "file", size: 0 });
    const hash = createHash("sha256");
    let offset = 0;
    for await (const bytes of tar()) {
      hash.update(bytes);
      yield { type: "data", offset, bytes };
      offset += bytes.length;
    }
    this.#layers.set(key, { path, digest: `sha256:${hash.digest("hex")}` });
  }
}
