// Runs a generated sequence of writes, losses, backups, prunes and clones, and restores every
// backup. The model is the data of each cluster's newest complete backups.
import * as fs from "node:fs";
import { join } from "node:path";
import { removeTree } from "../../../../src/platform/remove-tree.ts";
import { kubun, type Result } from "../cluster.ts";
import { type GeneratedCluster, generateCluster, type Volume } from "./clusters.ts";
import { addFiles, describeTree, pick, type Random, randomOf, type Tree } from "./trees.ts";

const STEPS = 14;

/** What a restore or a clone has made. */
interface Copy {
  trees: Map<Volume, Tree | undefined>;
  /** What the command printed. */
  output: string;
}

/** An attribute may be lost only if the command has named it. Holes must stay holes. */
function has({ trees, output }: Copy, volume: Volume, expected: Tree): boolean {
  const found = trees.get(volume);
  if (found?.files !== expected.files || found.allocated > expected.allocated + 2 ** 20)
    return false;
  const isNamed = (name: string): boolean => output.includes(/\d+$/.exec(name)![0]);
  return (
    found.xattrs.keys().every((key) => expected.xattrs.has(key)) &&
    expected.xattrs.entries().every(([key, name]) => found.xattrs.has(key) || isNamed(name))
  );
}

export class Sequence {
  /** The steps, and among them the broken rules, which start with "!". */
  readonly log: string[] = [];
  readonly #random: Random;
  readonly #source: string;
  readonly #target: string;
  readonly #clusters: GeneratedCluster[] = [];
  /** By cluster, the data of each complete backup, newest first. */
  readonly #saved = new Map<GeneratedCluster, [Volume, Tree][][]>();
  /** By cluster, the kinds of backups that it has had, which are counted apart. */
  readonly #kinds = new Map<GeneratedCluster, Set<string>>();
  /** By inode and time of the backup's file, which stay when it is renamed. */
  readonly #restored = new Map<string, Copy | undefined>();
  /** Zero if all backups go to one named file. */
  readonly #keep: number;
  /** The cluster whose complete backup has that name. */
  #hasCompleteFile: GeneratedCluster | undefined;

  /** @param source and `target` are empty directories, which may be on different file systems */
  constructor(seed: number, source: string, target: string) {
    this.#random = randomOf(seed);
    this.#source = source;
    this.#target = target;
    this.#keep = pick(this.#random, [0, 0, 1, 2]);
  }

  async run(): Promise<void> {
    const random = this.#random;
    fs.mkdirSync(this.#backups);
    for (const name of ["a", "b"])
      this.#clusters.push(await generateCluster(random, this.#source, name));
    const [usual, other] = this.#clusters.toSorted((a, b) => b.volumes.length - a.volumes.length);
    for (let step = 0; step < STEPS; step++) {
      const cluster = random() < 0.85 ? usual! : other!;
      const volume = pick(random, cluster.volumes) as Volume | undefined;
      const roll = random();
      if (volume && step > 0 && roll < 0.2) this.#write(cluster, volume);
      else if (volume && step > 0 && roll < 0.4) await this.#loseOrRecover(cluster, volume);
      else if (roll > 0.94) await this.#clone(cluster);
      else await this.#backUp(cluster, random() < 0.9);
    }
  }

  get #backups(): string {
    return join(this.#target, "backups");
  }

  /** @param machine each has its own list of clusters */
  #kubun(machine: string, ...args: string[]): Promise<Result> {
    return kubun(args, { env: { KUBUN_HOME: join(this.#target, machine) } });
  }

  #broken(rule: string, detail = ""): void {
    this.log.push(`! ${rule}${detail && `: ${detail.trim().replaceAll("\n", " ").slice(0, 200)}`}`);
  }

  #write({ dir }: GeneratedCluster, volume: Volume): void {
    if (volume.loss) return;
    this.log.push(`write to ${volume.path}`);
    addFiles(this.#random, join(dir, volume.path));
  }

  async #loseOrRecover({ dir }: GeneratedCluster, volume: Volume): Promise<void> {
    const path = join(dir, volume.path);
    const moveFiles = (from: string, to: string): void => {
      const inside = (parent: string, name: Buffer) =>
        Buffer.concat([Buffer.from(`${parent}/`), name]);
      for (const name of fs.readdirSync(from, "buffer"))
        fs.renameSync(inside(from, name), inside(to, name));
    };
    if (volume.loss === "emptied" || volume.loss === "refilled") {
      const refill = `${volume.spare}.refill`;
      fs.mkdirSync(refill);
      moveFiles(path, refill);
      await removeTree(refill);
      moveFiles(volume.spare, path);
      fs.rmdirSync(volume.spare);
    } else if (volume.loss) {
      await removeTree(path);
      fs.renameSync(volume.spare, path);
    }
    const losses = ["missing", "dangling", "emptied", "refilled", "replaced"] as const;
    volume.loss = volume.loss ? undefined : pick(this.#random, losses);
    this.log.push(`${volume.path} is ${volume.loss ?? "back"}`);
    if (volume.loss === "emptied" || volume.loss === "refilled") {
      fs.mkdirSync(volume.spare);
      moveFiles(path, volume.spare);
      if (volume.loss === "refilled") addFiles(this.#random, path);
    } else if (volume.loss) fs.renameSync(path, volume.spare);
    if (volume.loss === "dangling") fs.symlinkSync(`${volume.spare}.unmounted`, path);
    if (volume.loss === "replaced") {
      // As when a disk is not mounted, and the application starts afresh on the mount point.
      fs.mkdirSync(path);
      addFiles(this.#random, path);
    }
  }

  /** The data of the cluster's volumes that have not been lost. */
  #goodData({ dir, volumes }: GeneratedCluster): [Volume, Tree][] {
    return volumes
      .filter(({ loss }) => !loss)
      .map((volume) => [volume, describeTree(join(dir, volume.path))!]);
  }

  /** Runs a command that creates a cluster. Undefined if it fails. */
  async #copy(machine: string, ...args: string[]): Promise<Copy | undefined> {
    const dir = join(this.#target, "copy");
    const last = args[0] === "clone" ? dir : `--data-dir=${dir}`;
    const { code, stdout, stderr } = await this.#kubun(machine, ...args, last);
    if (code !== 0) return void this.#broken(`${args[0]} fails`, stderr);
    const volumes = this.#clusters.flatMap((cluster) => cluster.volumes);
    const trees = new Map(volumes.map((each) => [each, describeTree(join(dir, each.path))]));
    await removeTree(dir);
    return { trees, output: stdout + stderr };
  }

  async #clone(cluster: GeneratedCluster): Promise<void> {
    if (cluster.volumes.some(({ loss }) => loss)) return;
    this.log.push(`clone ${cluster.name}`);
    const copy = await this.#copy("first", "clone", cluster.dir, "--start=false");
    for (const [volume, tree] of copy ? this.#goodData(cluster) : [])
      if (!has(copy!, volume, tree)) this.#broken("a clone lacks data", volume.path);
  }

  async #restore(name: string): Promise<Copy | undefined> {
    const file = join(this.#backups, name);
    const { ino, mtimeNs } = fs.statSync(file, { bigint: true });
    const key = `${ino} ${mtimeNs}`;
    if (!this.#restored.has(key))
      this.#restored.set(key, await this.#copy("other", "restore", file));
    return this.#restored.get(key);
  }

  async #backUp(cluster: GeneratedCluster, hasVolumes: boolean): Promise<void> {
    const named = join(this.#backups, "dev.backup");
    const flags = [`--volumes=${hasVolumes}`, `--keep=${this.#keep}`];
    const bytesOfNamed = () => (fs.existsSync(named) ? fs.readFileSync(named) : undefined);
    const before = this.#hasCompleteFile === cluster ? bytesOfNamed() : undefined;
    const to = this.#keep > 0 ? this.#backups : named;
    const result = await this.#kubun("first", "backup", to, `--data-dir=${cluster.dir}`, ...flags);
    this.log.push(`backup of ${cluster.name} ${flags.join(" ")}: exit code ${result.code}`);
    const gone = cluster.volumes.filter(
      ({ loss, isClaimed }) => isClaimed && (loss === "missing" || loss === "dangling"),
    );
    const isIncomplete = hasVolumes && (cluster.hasWorkerVolume || gone.length > 0);
    if (isIncomplete && result.code === 0) this.#broken("an incomplete backup succeeds");
    if (!isIncomplete && result.code !== 0) this.#broken("a backup fails", result.stderr);
    const isComplete = hasVolumes && !isIncomplete;
    if (!isComplete && before?.equals(bytesOfNamed()!) === false)
      this.#broken("a backup that lacks a part takes the name of a complete one");
    if (isComplete || !before) this.#hasCompleteFile = isComplete ? cluster : undefined;
    this.#kinds.getOrInsert(cluster, new Set()).add(`${hasVolumes} ${isIncomplete}`);
    const saved = this.#saved.getOrInsert(cluster, []);
    if (isComplete) saved.unshift(this.#goodData(cluster));
    await this.#checkBackups(hasVolumes ? this.#goodData(cluster) : []);
  }

  /** @param fresh what the last backup has, even if it is incomplete */
  async #checkBackups(fresh: readonly [Volume, Tree][]): Promise<void> {
    const names = fs.readdirSync(this.#backups);
    const copies: (Copy | undefined)[] = [];
    for (const name of names) copies.push(await this.#restore(name));
    // That has been reported.
    if (copies.includes(undefined)) return;
    const isKept = (data: readonly [Volume, Tree][]): boolean =>
      copies.some((copy) => data.every(([volume, tree]) => has(copy!, volume, tree)));
    if (!isKept(fresh)) this.#broken("a new backup lacks data");
    // A named file has one predecessor.
    const count = this.#keep || 2;
    for (const [{ name }, saved] of this.#saved)
      if (!saved.slice(0, count).every(isKept))
        this.#broken("one of the newest complete backups is gone", name);
    for (const cluster of this.#clusters) {
      const own = names.filter((name) => name.startsWith(`${cluster.name}-`));
      if (own.length > this.#keep * this.#kinds.getOrInsert(cluster, new Set()).size)
        this.#broken("too many backups are kept", own.join(" "));
    }
    // Only another cluster's backup is set aside.
    if (this.#keep === 0 && this.#kinds.values().some(({ size }) => size === 0))
      if (names.some((name) => !/^dev\.backup(\.previous|\.incomplete)?$/.test(name)))
        this.#broken("too many backups are kept", names.join(" "));
  }
}
