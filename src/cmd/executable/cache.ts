// Keeps dist/kubun in step with the sources beside it. dist/kubun.stamp holds the hash of what was
// compiled, and its mtime is when that hash was last confirmed, which bin/kubun checks without
// starting Bun. checksum.ts ties the stamp to the executable, which another release or a failed
// copy may have replaced.
import { createHash } from "node:crypto";
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fsyncSync,
  futimesSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  symlinkSync,
} from "node:fs";
import { join, relative } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { mustRun } from "../../platform/process.ts";
import { BUN_LINK } from "../../platform/program.ts";
import { sourcesIn } from "../../platform/program-files.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { ExecutableChecksum } from "./checksum.ts";
import { hasUncommittedChanges, sourceDirectories } from "./commit.ts";
import { compile } from "./compile.ts";

const manifests: readonly string[] = ["package.json", "package-lock.json"];

/**
 * How long to wait before recompiling sources that failed to compile, in milliseconds. Retrying
 * every time would delay every command.
 */
const RETRY_AFTER = 10 * 60_000;
/** Milliseconds by which a file's mtime can lag behind the system clock. */
const CLOCK_TICK = 10;
/**
 * In milliseconds: the lock's polling interval, the delay before a notice, and the timeout, in case
 * the holder is suspended (Ctrl-Z).
 */
const LOCK_POLL = 20;
const LOCK_NOTICE = 2000;
const LOCK_TIMEOUT = 180_000;

const statsOf = (path: string): Stats | undefined => lstatSync(path, { throwIfNoEntry: false });

export class ExecutableCache {
  /** The path of the executable. */
  readonly file: string;
  readonly #root: string;
  readonly #dist: string;
  readonly #stamp: string;
  readonly #checksum: ExecutableChecksum;
  /** Holds the hash of sources that failed to compile. */
  readonly #failure: string;
  readonly #owner: Pick<Stats, "uid" | "gid">;

  /** @param root the package's directory */
  constructor(root: string) {
    this.#root = root;
    this.#dist = join(root, "dist");
    this.file = join(this.#dist, "kubun");
    this.#stamp = `${this.file}.stamp`;
    this.#checksum = new ExecutableChecksum(this.file, root);
    this.#failure = `${this.file}.failed`;
    this.#owner = statSync(root);
  }

  /**
   * Compiles the executable if it is out of date, unless a developer is editing the sources or this
   * user cannot write it. Returns whether it is current. Throws if the compiler fails.
   */
  async refresh(): Promise<boolean> {
    if (this.#canWrite())
      return this.#update(
        (hash) => !this.#hasJustFailed(hash) && !hasUncommittedChanges(this.#root),
      );
    if (!this.#isTrusted() || readText(this.#stamp) !== this.#hashInputs()) return false;
    // This user cannot record the result, and would read the executable at every command.
    return this.#checksum.matchesMetadata() || this.#checksum.matchesContent();
  }

  /** Compiles the executable if it is out of date, with any uncommitted changes. */
  async build(): Promise<void> {
    if (!(await this.#update(() => true)))
      throw new Error("the sources changed while they were compiled: try again");
  }

  async #update(shouldCompile: (hash: string) => boolean): Promise<boolean> {
    using _ = await this.#lock();
    const checkedAt = new Date(Date.now() - CLOCK_TICK);
    const hash = this.#hashInputs();
    if (
      !this.#isTrusted() ||
      readText(this.#stamp) !== hash ||
      !(await this.#checksum.matchesContent())
    ) {
      if (!shouldCompile(hash)) return false;
      await this.#compile(hash);
      if (this.#hashInputs() !== hash) return false;
    }
    if (!this.#checksum.matchesMetadata()) await this.#checksum.record();
    this.#linkBun();
    writeAtomic(this.#stamp, hash, 0o644, (fd) => futimesSync(fd, checkedAt, checkedAt));
    return true;
  }

  /** Replaces the executable by a rename, so that running processes keep the old one. */
  async #compile(hash: string): Promise<void> {
    process.stderr.write("kubun: compiling the executable, once for this version ...\n");
    const next = `${this.file}.next`;
    // If root has just created dist/, give it to the package's owner.
    if (mkdirSync(this.#dist, { recursive: true }) && process.getuid!() === 0)
      chownSync(this.#dist, this.#owner.uid, this.#owner.gid);
    for (const file of [this.#stamp, this.#checksum.file, this.#failure])
      rmSync(file, { force: true });
    chmodSync(this.#dist, 0o755);
    this.#removeLeftovers();
    try {
      await compile(next, { root: this.#root });
      chmodSync(next, 0o755);
      await mustRun([next, "version"], { env: { ...process.env, KUBUN_CALLED: undefined } });
      const fd = openSync(next, "r");
      using _ = { [Symbol.dispose]: () => closeSync(fd) };
      // After a power cut, the stamp must not mark an empty file as current.
      fsyncSync(fd);
      renameSync(next, this.file);
    } catch (error) {
      this.#removeLeftovers();
      writeAtomic(this.#failure, hash);
      throw error;
    }
  }

  /**
   * Deletes the compiler's temporary files. A compilation that fails or is killed leaves over 100
   * MB in its working directory.
   */
  #removeLeftovers(): void {
    const temporary = readdirSync(this.#root).filter((name) =>
      /^\.[0-9a-f-]+\.bun-build$/.test(name),
    );
    for (const file of [`${this.file}.next`, ...temporary.map((name) => join(this.#root, name))])
      rmSync(file, { force: true });
  }

  #linkBun(): void {
    const link = join(this.#dist, BUN_LINK);
    rmSync(`${link}.next`, { force: true });
    symlinkSync(relative(this.#dist, process.execPath), `${link}.next`);
    renameSync(`${link}.next`, link);
  }

  /** If two first runs start at once, the second waits and then finds the executable current. */
  async #lock(): Promise<Disposable> {
    for (let waited = 0; ; waited += LOCK_POLL) {
      const lock = tryLockDirectory(join(this.#root, "src"));
      if (lock) return lock;
      if (waited === LOCK_NOTICE)
        process.stderr.write("kubun: waiting for another process to compile the executable ...\n");
      if (waited >= LOCK_TIMEOUT)
        throw new Error("another process is still compiling the executable");
      await delay(LOCK_POLL);
    }
  }

  /**
   * Hashes the content, because a copy, a restored CI cache and a branch switch change only the
   * timestamps.
   */
  #hashInputs(): string {
    const sources = sourceDirectories.flatMap((dir) =>
      sourcesIn(join(this.#root, dir)).map((name) => join(dir, name)),
    );
    // The size distinguishes Bun's builds for glibc and musl.
    const hash = createHash("sha256").update(
      [runtime.revision, process.platform, process.arch, statSync(process.execPath).size].join(),
    );
    for (const name of [...manifests, ...sources.sort()]) {
      const path = join(this.#root, name);
      if (statSync(path, { throwIfNoEntry: false })?.isFile())
        hash.update(`\0${name}\0`).update(readFileSync(path));
    }
    return hash.digest("hex");
  }

  /** Mirrors `is_trusted` in bin/kubun, which makes the final decision. */
  #isTrusted(): boolean {
    const isProtected = (stats?: Stats): boolean =>
      stats !== undefined &&
      !stats.isSymbolicLink() &&
      (stats.mode & 0o022) === 0 &&
      [0, this.#owner.uid].includes(stats.uid);
    return (
      [this.#dist, this.file, this.#stamp, this.#checksum.file].map(statsOf).every(isProtected) &&
      (statSync(this.file).mode & 0o100) !== 0
    );
  }

  /**
   * Only the package's owner compiles, because bin/kubun does not trust an executable that another
   * user wrote.
   */
  #canWrite(): boolean {
    const dist = statsOf(this.#dist);
    if (
      process.getuid!() !== this.#owner.uid ||
      (dist && !(dist.isDirectory() && dist.uid === this.#owner.uid))
    )
      return false;
    try {
      for (const dir of dist ? [this.#root, this.#dist] : [this.#root])
        checkAccess(dir, constants.W_OK);
      return true;
    } catch {
      return false;
    }
  }

  #hasJustFailed(hash: string): boolean {
    return (
      readText(this.#failure) === hash && Date.now() - statSync(this.#failure).mtimeMs < RETRY_AFTER
    );
  }
}
