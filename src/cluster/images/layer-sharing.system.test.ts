// Several clusters pull, load, run and remove images at once, while nodes are killed, clusters are
// cloned, moved and deleted, and the cache is pruned, damaged and deleted. A model says what must
// stay true:
//
// - Images and containers have the files of their layers, with one link each.
// - A user's images lie in the data directory, and survive a power cut and the loss of the cache.
// - A layer is on disk only while an image, a container or the cache needs it.
// - Knowing a digest gives no access to a layer, and the cache has no private one.
//
// The seed fixes the operations, but not how they interleave.
import { expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  watch,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { copyImages } from "../../backup/clone/node-files.ts";
import { run } from "../../platform/process.ts";
import { LayerCache } from "../../runtime/images/cache.ts";
import { removeGarbage } from "../../runtime/images/layer-pool.ts";
import { MergedLayers } from "../../runtime/images/merged-layers.ts";
import { isExhaustive, lacks } from "../../testing/needs.ts";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import { DataDir } from "../model/data-dir.ts";
import { layerCacheDir } from "./layer-sharing.ts";
import type { StoreRequest, StoreResponse } from "./testing/host.ts";
import {
  expectedFiles,
  type LayerName,
  PASSWORD,
  type TestImage,
  TestImages,
} from "./testing/images.ts";

/** Room for three of the five layers that can be cached. */
const CACHE_LIMIT = 200_000;

const CLUSTER_POOL = "node/runtime/images/pool";

const random = seeded();
const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
const entriesIn = (dir: string): string[] =>
  existsSync(dir) ? readdirSync(dir).map((name) => join(dir, name)) : [];

class Node {
  /** The model: the node's images, and the layers that it may have got in its own right. */
  images = new Set<string>();
  entitled = new Set<LayerName>();
  /** The images that a user has added. */
  kept = new Set<string>();
  container: { image: TestImage; lowerDirs: string[] } | undefined;
  readonly dir: string;
  #process:
    | { child: Bun.Subprocess<"pipe", "pipe", "ignore">; lines: AsyncIterator<string> }
    | undefined;

  constructor(dir: string) {
    this.dir = dir;
  }

  get store(): string {
    return join(this.dir, "runtime/images");
  }

  /** Resolves with undefined if the node is killed before it answers. */
  async send(request: StoreRequest): Promise<StoreResponse | undefined> {
    if (this.#process === undefined) {
      const program = join(import.meta.dirname, "testing/host.ts");
      const child = Bun.spawn([process.execPath, program, this.dir, String(CACHE_LIMIT)], {
        env: process.env,
        stdio: ["pipe", "pipe", "ignore"],
      });
      this.#process = { child, lines: linesOf(child.stdout) };
    }
    const { child, lines } = this.#process;
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { value } = await lines.next();
    return value === undefined ? undefined : (JSON.parse(value) as StoreResponse);
  }

  async kill(): Promise<void> {
    const child = this.#process?.child;
    child?.kill("SIGKILL");
    await child?.exited;
    this.#process = undefined;
  }

  /** Sends a request, and kills the node after some changes in the directories for work in progress. */
  async sendAndKill(request: StoreRequest, changes: number): Promise<void> {
    let left = changes;
    const enough = Promise.withResolvers<void>();
    const pools = [join(dirname(this.dir), CLUSTER_POOL), layerCacheDir()];
    const watchers = [this.store, ...pools]
      .map((dir) => join(dir, "tmp"))
      .filter((dir) => existsSync(dir))
      .map((dir) => watch(dir, () => --left === 0 && enough.resolve()));
    const answered = this.send(request);
    await Promise.race([enough.promise, answered]);
    for (const watcher of watchers) watcher.close();
    await this.kill();
    await answered;
  }

  async list(): Promise<StoreResponse["images"]> {
    return (await this.send({ action: "list" }))!.images;
  }
}

async function* linesOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  let text = "";
  for await (const chunk of stream) {
    const lines = (text + Buffer.from(chunk).toString()).split("\n");
    text = lines.pop()!;
    yield* lines;
  }
}

interface Cluster {
  dir: string;
  nodes: Node[];
}

const filesOf = (layer: string): string[] =>
  entriesIn(join(layer, "diff")).flatMap((dir) =>
    statSync(dir).isDirectory() ? entriesIn(dir) : [],
  );

/**
 * Gives the layers that are not yet synced what a power cut leaves: a marker from another boot, and
 * empty files.
 */
function loseUnsyncedData(layersDir: string): void {
  for (const layer of entriesIn(layersDir).filter((dir) => existsSync(join(dir, "unsynced")))) {
    writeFileSync(join(layer, "unsynced"), "another boot");
    for (const file of filesOf(layer)) truncateSync(file);
  }
}

function filesSeen(
  lowerDirs: readonly string[],
  paths: readonly string[],
): Record<string, string | number | undefined> {
  const merged = new MergedLayers(lowerDirs);
  const describe = (path: string) => {
    const found = merged.find(path);
    if (found?.stats.isFile() && (found.stats.nlink !== 1n || found.stats.uid !== 0n))
      return `${found.stats.nlink} links, owner ${found.stats.uid}`;
    return (
      found &&
      (found.stats.isDirectory()
        ? Number(found.stats.mode) & 0o7777
        : readFileSync(found.path, "utf8"))
    );
  };
  return Object.fromEntries(paths.map((path) => [path, describe(path)]));
}

function expectFiles(image: TestImage, lowerDirs: readonly string[]): void {
  const expected = expectedFiles(image);
  expect(filesSeen(lowerDirs, Object.keys(expected))).toEqual(expected);
}

interface Operation {
  text: string;
  pulls?: boolean;
  kills?: boolean;
  start(): Promise<unknown>;
}

class Machine implements AsyncDisposable {
  readonly history: string[] = [];
  readonly #dir: string;
  readonly #images: TestImages;
  readonly #cache = new LayerCache(layerCacheDir());
  readonly #clusters: Cluster[];
  #created = 0;
  /** A node that is killed after it has added a layer to the cache does not evict others. */
  #killsSoFar = 0;

  constructor(dir: string, images: TestImages) {
    this.#dir = dir;
    this.#images = images;
    mkdirSync(this.#cache.dir, { recursive: true, mode: 0o700 });
    this.#clusters = [3, 2, 1].map((nodes) => this.#newCluster(nodes));
  }

  #newCluster(count: number, dir = join(this.#dir, `cluster${this.#created++}`)): Cluster {
    mkdirSync(dir);
    const names = ["node", "node2", "node3"].slice(0, count);
    return { dir, nodes: names.map((name) => new Node(join(dir, name))) };
  }

  get #nodes(): Node[] {
    return this.#clusters.flatMap(({ nodes }) => nodes);
  }

  get #pools(): string[] {
    return [this.#cache.dir, ...this.#clusters.map(({ dir }) => join(dir, CLUSTER_POOL))];
  }

  #imagesOfKind(...kinds: TestImage["kind"][]): TestImage[] {
    return this.#images.all.filter(({ kind }) => kinds.includes(kind));
  }

  async #add(
    node: Node,
    { name, kind, layers, archive }: TestImage,
    isByUser: boolean,
    killAfter: number | undefined,
  ): Promise<void> {
    const password = kind === "private" ? PASSWORD : undefined;
    const request: StoreRequest =
      archive === undefined
        ? { action: "pull", name, password, isByUser }
        : { action: "load", file: archive };
    for (const layer of layers) node.entitled.add(layer);
    if (killAfter === undefined) expect((await node.send(request))!.error).toBeUndefined();
    else await node.sendAndKill(request, killAfter);
    if (killAfter === undefined || name in (await node.list())) node.images.add(name);
    if (killAfter === undefined && (isByUser || archive !== undefined)) node.kept.add(name);
  }

  async #remove(node: Node, name: string, killAfter: number | undefined): Promise<void> {
    if (killAfter === undefined)
      expect((await node.send({ action: "remove", name }))!.error).toBeUndefined();
    else await node.sendAndKill({ action: "remove", name }, killAfter);
    if (killAfter === undefined || !(name in (await node.list()))) node.images.delete(name);
    node.kept = node.kept.intersection(node.images);
  }

  async #run(node: Node, image: TestImage | undefined): Promise<void> {
    const { images } = (await node.send({ action: "run", name: image?.name }))!;
    node.container = image && { image, lowerDirs: images[image.name]! };
  }

  /** Knowing a layer's digests must not be enough to get it from another node or from the cache. */
  async #pullForged(node: Node): Promise<void> {
    for (const { name, layers } of this.#imagesOfKind("forged").filter(
      ({ layers }) => !node.entitled.has(layers.at(-1)!),
    ))
      expect([name, layers, (await node.send({ action: "pull", name }))!.error]).toEqual([
        name,
        layers,
        expect.stringContaining("not found"),
      ]);
  }

  /** Takes the node's word for which images are left, as long as they include the user's. */
  async #acceptLosses(node: Node, survivors: ReadonlySet<string> = node.kept): Promise<void> {
    const left = new Set(Object.keys(await node.list()));
    expect([left.difference(node.images), survivors.difference(left)]).toEqual([
      new Set(),
      new Set(),
    ]);
    node.images = left;
  }

  /**
   * Kills a cluster and deletes its directory without notice, as a CI job that takes back its
   * workspace. A new cluster at the same path, a clone or the moved cluster takes its place.
   */
  async #replace(index: number, how: "new" | "clone" | "move"): Promise<void> {
    const old = this.#clusters[index]!;
    const copy = how === "new" ? undefined : this.#newCluster(old.nodes.length);
    if (how === "clone") await copyImages(new DataDir(old.dir), new DataDir(copy!.dir));
    for (const node of old.nodes) await this.#run(node, undefined);
    for (const node of old.nodes) await node.kill();
    if (how === "move") renameSync(old.dir, copy!.dir);
    else await run(["sh", "-c", 'chown -R 1000 "$0" && rm -r "$0"', old.dir]);
    this.#clusters[index] = copy ?? this.#newCluster(old.nodes.length, old.dir);
    for (const [i, node] of copy?.nodes.entries() ?? []) {
      const { images, entitled, kept } = old.nodes[i]!;
      Object.assign(node, { images, entitled, kept });
      // Until a moved cluster starts, nothing shows that it still needs its layers in the cache.
      await this.#acceptLosses(node, how === "move" ? kept : images);
    }
  }

  /** Chooses a cluster's next operation, without starting it. */
  #choose(index: number): Operation {
    const all = this.#clusters[index]!.nodes;
    const nodes = random() < 0.5 ? all : [pick(all)];
    const kills = random() < 0.15;
    const killAfter = nodes.map((_, i) => (kills && i === 0 ? pick([1, 2, 3, 4]) : undefined));
    const where = `on ${nodes.map((node) => all.indexOf(node))}${kills ? " with a kill" : ""}`;
    const image = pick(this.#imagesOfKind("public", "private", "loaded"));
    const isByUser = random() < 0.3;
    const runs = random() < 0.5;
    const draw = random();
    if (draw < 0.55) {
      const add = async (node: Node, i: number) => {
        await this.#add(node, image, isByUser, killAfter[i]);
        if (runs && node.images.has(image.name)) await this.#run(node, image);
      };
      return {
        text: `${isByUser ? "keep" : "add"}${runs ? " and run" : ""} ${image.layers} ${where}`,
        pulls: image.archive === undefined,
        kills,
        start: () => Promise.all(nodes.map(add)),
      };
    }
    if (draw < 0.82) {
      const names = random() < 0.3 ? [image.name] : this.#images.all.map(({ name }) => name);
      const removeAll = async (node: Node, i: number) => {
        for (const name of names.filter((name) => node.images.has(name)))
          await this.#remove(node, name, killAfter[i]);
      };
      return {
        text: `remove ${names.length} ${where}`,
        kills,
        start: () => Promise.all(nodes.map(removeAll)),
      };
    }
    const how = pick(["new", "clone", "move"] as const);
    return { text: how, start: () => this.#replace(index, how) };
  }

  /** Gives the layers that only the cache keeps what a failing disk or a stray command leaves. */
  #damageCache(): void {
    this.history.push("damage the cache");
    const damage = pick([rmSync, truncateSync]);
    for (const id of this.#cache.list().filter((id) => this.#cache.holdersOf(id).length === 1))
      if (this.#cache.holdersOf(id)[0] === "cache") damage(filesOf(this.#cache.dirOf(id))[7]!);
  }

  async deleteCache(): Promise<void> {
    this.history.push("delete the cache");
    rmSync(this.#cache.dir, { recursive: true, force: true });
    for (const node of this.#nodes) {
      await this.#run(node, undefined);
      await this.#acceptLosses(node, node.kept.union(this.#privateImagesOf(node)));
    }
  }

  #privateImagesOf(node: Node): Set<string> {
    return new Set(this.#imagesOfKind("private").map(({ name }) => name)).intersection(node.images);
  }

  async cutPower(): Promise<void> {
    this.history.push("power cut");
    for (const node of this.#nodes) await node.kill();
    for (const dir of this.#pools) loseUnsyncedData(join(dir, "layers"));
    for (const node of this.#nodes) {
      await this.#run(node, undefined);
      await this.#acceptLosses(node);
    }
  }

  /** The containers of a killed cluster keep their layers, whatever the others collect. */
  async killAndPrune(): Promise<void> {
    const { nodes } = pick(this.#clusters);
    this.history.push(`kill ${nodes.length} nodes, and prune the cache`);
    for (const node of nodes) await node.kill();
    await removeGarbage(this.#cache.clear());
  }

  /** The leases of a deleted data directory keep nothing. */
  async deleteAndPrune(): Promise<void> {
    this.history.push("pull, delete all clusters, and prune the cache");
    const { nodes } = this.#clusters.at(-1)!;
    for (const name of nodes[0]!.images) await this.#remove(nodes[0]!, name, undefined);
    await this.#add(nodes[0]!, pick(this.#imagesOfKind("public")), false, undefined);
    for (const index of this.#clusters.keys()) await this.#replace(index, "new");
    await removeGarbage(this.#cache.clear());
    expect(this.#cache.list()).toEqual([]);
  }

  async round(): Promise<void> {
    const draw = random();
    if (draw < 0.04) await this.cutPower();
    else if (draw < 0.08) await this.deleteCache();
    else if (draw < 0.16) await this.killAndPrune();
    else if (draw < 0.35) this.#damageCache();
    const operations = this.#clusters.map((_, index) => this.#choose(index));
    if (random() < 0.1)
      operations.push({ text: "prune", start: async () => removeGarbage(this.#cache.clear()) });
    this.history.push(operations.map(({ text }) => text).join("; "));
    await Promise.all(operations.map(({ start }) => start()));

    const kills = operations.filter(({ kills }) => kills).length;
    this.#killsSoFar += kills;
    const downloads = this.#images.takeDownloads();
    for (const layer of kills > 0 ? [] : ["base", "otherBase", "app"])
      expect(downloads.filter((name) => name === layer).length).toBeLessThanOrEqual(
        operations.filter(({ pulls }) => pulls).length,
      );
    await this.check();
    await Promise.all(this.#clusters.map(({ nodes }) => this.#pullForged(pick(nodes))));
    this.#images.takeDownloads();
  }

  /** Returns the directories of the layers that a node needs. */
  async #checkNode(node: Node): Promise<string[]> {
    const images = await node.list();
    expect(Object.keys(images).sort()).toEqual([...node.images].sort());
    const present = this.#images.all.filter(({ name }) => name in images);
    const isOwn = (dir: string): boolean => dir.startsWith(`${dirname(node.dir)}/`);
    for (const image of present) {
      const lowerDirs = images[image.name]!;
      expectFiles(image, lowerDirs);
      const mayBeCached = image.kind === "public" && !node.kept.has(image.name);
      const isCached = (dir: string): boolean => dir.startsWith(`${this.#cache.dir}/`);
      expect(lowerDirs.filter((dir) => !isOwn(dir) && !(mayBeCached && isCached(dir)))).toEqual([]);
    }
    if (node.container) expectFiles(node.container.image, node.container.lowerDirs);
    node.entitled = new Set(present.flatMap(({ layers }) => layers));
    return [...Object.values(images).flat(), ...(node.container?.lowerDirs ?? [])].map(dirname);
  }

  async check(): Promise<void> {
    for (const node of this.#nodes) await node.list();
    await Promise.all(this.#nodes.map((node) => node.send({ action: "collect" })));
    const cached = this.#cache.entries();
    const needed = new Set(cached.map(({ id }) => this.#cache.dirOf(id)));
    for (const node of this.#nodes) for (const dir of await this.#checkNode(node)) needed.add(dir);
    const onDisk = this.#pools.flatMap((pool) =>
      ["layers", "tmp"].flatMap((name) => entriesIn(join(pool, name))),
    );
    expect(onDisk.filter((dir) => !needed.has(dir))).toEqual([]);
    expect(
      this.#cache
        .list()
        .flatMap((id) => entriesIn(join(this.#cache.dirOf(id), "diff")))
        .filter((path) => /\/(secret|built)$/.test(path)),
    ).toEqual([]);
    if (this.#killsSoFar === 0)
      expect(cached.reduce((sum, { size = 0 }) => sum + size, 0)).toBeLessThanOrEqual(CACHE_LIMIT);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.#nodes) await node.kill();
  }
}

test.skipIf(lacks("root"))(
  `clusters that share layers stay complete, separate and private (seed ${seed})`,
  async () => {
    await using stack = new AsyncDisposableStack();
    const dir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-sharing-")), (made) =>
      rmSync(made, { recursive: true }),
    );
    stack.adopt(process.env.KUBUN_HOME ?? "", (home) => {
      process.env.KUBUN_HOME = home;
    });
    process.env.KUBUN_HOME = join(dir, "home");
    const machine = stack.use(new Machine(dir, stack.use(await TestImages.create(dir))));
    try {
      await machine.check();
      for (let i = 0; i < rounds(isExhaustive ? 150 : 8); i++) await machine.round();
      for (const disturb of ["killAndPrune", "cutPower", "deleteCache"] as const) {
        await machine[disturb]();
        for (let i = 0; i < 2; i++) await machine.round();
      }
      await machine.deleteAndPrune();
    } catch (error) {
      console.error(machine.history.join("\n"));
      throw error;
    }
  },
  900_000,
);
