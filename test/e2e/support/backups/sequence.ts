// Runs a generated sequence of writes, losses, backups, prunes and clones, and restores every
// backup. The model is the data that each volume had at its last good backup.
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
  readonly #saved = new Map<Volume, Tree>();
  /** By inode and time of the backup's file, which stay when it is renamed. */
  readonly #restored = new Map<string, Copy | undefined>();
  /** Zero if all backups go to one named file. */
  readonly #keep: number;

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
    const before = fs.existsSync(named) ? await this.#restore("dev.backup") : undefined;
    const to = this.#keep > 0 ? this.#backups : named;
    const result = await this.#kubun("first", "backup", to, `--data-dir=${cluster.dir}`, ...flags);
    this.log.push(`backup of ${cluster.name} ${flags.join(" ")}: exit code ${result.code}`);
    const gone = cluster.volumes.filter(
      ({ loss, isClaimed }) => isClaimed && (loss === "missing" || loss === "dangling"),
    );
    const isIncomplete = hasVolumes && (cluster.hasWorkerVolume || gone.length > 0);
    if (isIncomplete && result.code === 0) this.#broken("an incomplete backup succeeds");
    if (!isIncomplete && result.code !== 0) this.#broken("a backup fails", result.stderr);
    for (const volume of before && isIncomplete ? gone : []) {
      const saved = this.#saved.get(volume);
      const after = await this.#restore("dev.backup");
      if (saved && has(before!, volume, saved) && !(after && has(after, volume, saved)))
        this.#broken("a failed backup takes the name of a good one");
    }
    const fresh = new Map(hasVolumes ? this.#goodData(cluster) : []);
    for (const [volume, tree] of fresh) this.#saved.set(volume, tree);
    await this.#checkBackups(fresh);
  }

  async #checkBackups(fresh: ReadonlyMap<Volume, Tree>): Promise<void> {
    const names = fs.readdirSync(this.#backups);
    const copies: (Copy | undefined)[] = [];
    for (const name of names) copies.push(await this.#restore(name));
    for (const [volume, tree] of this.#saved) {
      if (copies.some((copy) => copy && has(copy, volume, tree))) continue;
      this.#saved.delete(volume);
      // That has been reported.
      if (copies.includes(undefined)) continue;
      const rule = fresh.has(volume) ? "a new backup lacks data" : "the last good copy is gone";
      this.#broken(rule, `${volume.path}, which is ${volume.loss ?? "intact"}`);
    }
    // Each cluster has backups with and without volumes, and more for each volume that it has lost.
    const series = this.#clusters.map(({ volumes }) => 2 + volumes.filter((v) => v.loss).length);
    const replacements = this.log.filter((line) =>
      /is (replaced|emptied|refilled)$/.test(line),
    ).length;
    if (names.length > Math.max(1, this.#keep) * (series[0]! + series[1]!) + replacements)
      this.#broken("too many backups are kept", names.join(" "));
  }
}
