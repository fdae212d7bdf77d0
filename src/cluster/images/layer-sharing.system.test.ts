// Several clusters pull, load and remove images at once, while nodes are killed, clusters are
// cloned and deleted, and the cache is pruned and damaged. A model says what must stay true. The
// seed fixes the operations, but not how they interleave.
import { expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { LayerCache, listCache, openCacheDir } from "../../runtime/images/cache.ts";
import { MergedLayers } from "../../runtime/images/merged-layers.ts";
import { isExhaustive, lacks } from "../../testing/needs.ts";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import { shareImages } from "../clone/node-files.ts";
import { DataDir } from "../model/data-dir.ts";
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

const random = seeded();
const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
const entriesIn = (dir: string): string[] =>
  existsSync(dir) ? readdirSync(dir).map((name) => join(dir, name)) : [];

class Node {
  /** The model: the node's images, and the layers that it may have got in its own right. */
  images = new Set<string>();
  entitled = new Set<LayerName>();
  readonly dir: string;
  readonly #home: string;
  #process:
    | { child: Bun.Subprocess<"pipe", "pipe", "ignore">; lines: AsyncIterator<string> }
    | undefined;

  constructor(dir: string, home: string) {
    this.dir = dir;
    this.#home = home;
  }

  get store(): string {
    return join(this.dir, "runtime/images");
  }

  /** Resolves with undefined if the node is killed before it answers. */
  async send(request: StoreRequest): Promise<StoreResponse | undefined> {
    if (this.#process === undefined) {
      const env = {
        ...process.env,
        KUBUN_HOME: this.#home,
        KUBUN_IMAGE_CACHE_SIZE: String(CACHE_LIMIT),
      };
      const child = Bun.spawn(
        [process.execPath, join(import.meta.dirname, "testing/host.ts"), this.dir],
        {
          env,
          stdio: ["pipe", "pipe", "ignore"],
        },
      );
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

  /**
   * Sends a request, and kills the node after it has made some changes in its directory for work in
   * progress.
   */
  async sendAndKill(request: StoreRequest, changes: number): Promise<void> {
    let left = changes;
    const enough = Promise.withResolvers<void>();
    const watcher = watch(join(this.store, "tmp"), () => --left === 0 && enough.resolve());
    const answered = this.send(request);
    await Promise.race([enough.promise, answered]);
    watcher.close();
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

/**
 * Gives the layers that are not yet synced what a power cut leaves: a marker from another boot, and
 * empty files.
 */
function loseUnsyncedData(layersDir: string): void {
  for (const layer of entriesIn(layersDir).filter((dir) => existsSync(join(dir, "unsynced")))) {
    writeFileSync(join(layer, "unsynced"), "another boot");
    for (const file of entriesIn(join(layer, "diff")).flatMap((dir) =>
      statSync(dir).isDirectory() ? entriesIn(dir) : [],
    )) {
      // Other links to the file may have been synced.
      rmSync(file);
      writeFileSync(file, "");
    }
  }
}

function filesSeen(
  lowerDirs: readonly string[],
  paths: readonly string[],
): Record<string, string | number | undefined> {
  const merged = new MergedLayers(lowerDirs);
  const describe = (path: string) => {
    const found = merged.find(path);
    return (
      found &&
      (found.stats.isDirectory()
        ? Number(found.stats.mode) & 0o7777
        : readFileSync(found.path, "utf8"))
    );
  };
  return Object.fromEntries(paths.map((path) => [path, describe(path)]));
}

class Machine implements AsyncDisposable {
  readonly history: string[] = [];
  readonly #dir: string;
  readonly #images: TestImages;
  readonly #cacheDir: string;
  readonly #clusters: Cluster[];
  #created = 0;
  /** A node that is killed after it has added a layer to the cache does not evict others. */
  #killsSoFar = 0;

  constructor(dir: string, images: TestImages) {
    this.#dir = dir;
    this.#images = images;
    this.#cacheDir = join(dir, "home/cache/images");
    this.#clusters = [3, 2, 1].map((nodes) => this.#newCluster(nodes));
  }

  #newCluster(count: number): Cluster {
    const dir = join(this.#dir, `cluster${this.#created++}`);
    mkdirSync(dir);
    const names = ["node", "node2", "node3"].slice(0, count);
    return { dir, nodes: names.map((name) => new Node(join(dir, name), join(this.#dir, "home"))) };
  }

  get #nodes(): Node[] {
    return this.#clusters.flatMap(({ nodes }) => nodes);
  }

  #imagesOfKind(...kinds: TestImage["kind"][]): TestImage[] {
    return this.#images.all.filter(({ kind }) => kinds.includes(kind));
  }

  async #add(
    node: Node,
    { name, kind, layers, archive }: TestImage,
    killAfter: number | undefined,
  ): Promise<void> {
    const password = kind === "private" ? PASSWORD : undefined;
    const request: StoreRequest =
      archive === undefined
        ? { action: "pull", name, password }
        : { action: "load", file: archive };
    for (const layer of layers) node.entitled.add(layer);
    if (killAfter === undefined) expect((await node.send(request))!.error).toBeUndefined();
    else await node.sendAndKill(request, killAfter);
    if (killAfter === undefined || name in (await node.list())) node.images.add(name);
  }

  async #remove(node: Node, name: string, killAfter: number | undefined): Promise<void> {
    if (killAfter === undefined)
      expect((await node.send({ action: "remove", name }))!.error).toBeUndefined();
    else await node.sendAndKill({ action: "remove", name }, killAfter);
    if (killAfter === undefined || !(name in (await node.list()))) node.images.delete(name);
    // A removal also collects the layers that killed pulls and power cuts have left.
    if (killAfter === undefined)
      node.entitled = new Set(
        this.#images.all.flatMap((image) => (node.images.has(image.name) ? image.layers : [])),
      );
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

  /** Deletes a cluster, and puts a new one or its clone in its place. */
  async #replace(index: number, isClone: boolean): Promise<void> {
    const old = this.#clusters[index]!;
    const next = this.#newCluster(old.nodes.length);
    if (isClone) await shareImages(new DataDir(old.dir), new DataDir(next.dir));
    for (const [i, node] of old.nodes.entries()) {
      if (isClone) Object.assign(next.nodes[i]!, { images: node.images, entitled: node.entitled });
      await node.kill();
    }
    this.#clusters[index] = next;
    await run(["rm", "-r", old.dir]);
  }

  /** Chooses a cluster's next operation, without starting it. */
  #choose(index: number): {
    text: string;
    pulls?: boolean;
    kills?: boolean;
    start(): Promise<unknown>;
  } {
    const all = this.#clusters[index]!.nodes;
    const nodes = random() < 0.5 ? all : [pick(all)];
    const kills = random() < 0.15;
    const killAfter = nodes.map((_, i) => (kills && i === 0 ? pick([1, 2, 3, 4]) : undefined));
    const where = `on ${nodes.map((node) => all.indexOf(node))}${kills ? " with a kill" : ""}`;
    const image = pick(this.#imagesOfKind("public", "private", "loaded"));
    const draw = random();
    if (draw < 0.55) {
      const start = () => Promise.all(nodes.map((node, i) => this.#add(node, image, killAfter[i])));
      return {
        text: `add ${image.layers} ${where}`,
        pulls: image.archive === undefined,
        kills,
        start,
      };
    }
    if (draw < 0.85) {
      const names = random() < 0.5 ? [image.name] : this.#images.all.map(({ name }) => name);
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
    const isClone = draw < 0.91;
    return {
      text: isClone ? "clone and delete" : "delete",
      start: () => this.#replace(index, isClone),
    };
  }

  /** Chooses what happens to the cache during a round. */
  #chooseForCache(): [text: string, start: () => unknown] {
    const files = () =>
      entriesIn(join(this.#cacheDir, "layers")).flatMap((layer) =>
        ["base", "app"].map((dir) => join(layer, "diff", dir, "7")),
      );
    const draw = random();
    if (draw < 0.06) return ["delete the cache", () => run(["rm", "-rf", this.#cacheDir])];
    if (draw < 0.12)
      return [
        "prune the cache",
        () => new LayerCache({ dir: openCacheDir(this.#cacheDir), maxSize: 0 }).shrink(0),
      ];
    if (draw < 0.3) return ["delete some files of the cache", () => run(["rm", "-f", ...files()])];
    return ["", () => {}];
  }

  async cutPower(): Promise<void> {
    this.history.push("power cut");
    for (const node of this.#nodes) await node.kill();
    for (const dir of [this.#cacheDir, ...this.#nodes.map(({ store }) => store)])
      loseUnsyncedData(join(dir, "layers"));
    for (const node of this.#nodes) {
      const left = Object.keys(await node.list());
      expect([...node.images]).toEqual(expect.arrayContaining(left));
      node.images = new Set(left);
    }
  }

  async round(): Promise<void> {
    if (random() < 0.04) await this.cutPower();
    const operations = this.#clusters.map((_, index) => this.#choose(index));
    const [cacheText, changeCache] = this.#chooseForCache();
    this.history.push([...operations.map(({ text }) => text), cacheText].join("; "));
    await Promise.all([...operations.map(({ start }) => start()), changeCache()]);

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

  async check(): Promise<void> {
    for (const node of this.#nodes) {
      const images = await node.list();
      expect(Object.keys(images).sort()).toEqual([...node.images].sort());
      for (const image of this.#images.all.filter(({ name }) => name in images)) {
        const expected = expectedFiles(image);
        expect(filesSeen(images[image.name]!, Object.keys(expected))).toEqual(expected);
        expect(images[image.name]!.filter((dir) => !dir.startsWith(`${node.dir}/`))).toEqual([]);
      }
    }
    const cached = listCache(this.#cacheDir);
    expect(
      cached
        .flatMap(({ dir }) => entriesIn(join(dir, "diff")))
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
    const machine = stack.use(new Machine(dir, stack.use(await TestImages.create(dir))));
    try {
      await machine.check();
      for (let i = 0; i < rounds(isExhaustive ? 150 : 8); i++) await machine.round();
      await machine.cutPower();
      for (let i = 0; i < 2; i++) await machine.round();
    } catch (error) {
      console.error(machine.history.join("\n"));
      throw error;
    }
  },
  900_000,
);
