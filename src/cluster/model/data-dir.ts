// Owns a cluster's record: creates, reads, changes and purges its data directory. It also chooses
// the run directory for the cluster's sockets.

import { randomBytes } from "node:crypto";
import {
  chmodSync,
  constants,
  existsSync,
  fchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import type { IgnoredEdits, SpecDir } from "../../components/model/paths.ts";
import { migrateRecord, type StoredRecord, toStoredRecord } from "../../migrations/cluster/mod.ts";
import { FORMAT, newerFormatMessage } from "../../migrations/format.ts";
import { lockExistingFile } from "../../platform/file-lock.ts";
import { readText, writeAtomic, writeDurable } from "../../platform/files.ts";
import { removeDefaultAcl } from "../../platform/linux/acl.ts";
import { openWithoutLinks } from "../../platform/linux/secure-join.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { identifyProcess, type ProcessId } from "../../platform/process.ts";
import { realPath } from "../../platform/real-path.ts";
import { removeDirIfEmpty, removeTree } from "../../platform/remove-tree.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { isLinux } from "../../platform/system.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import { type ClusterFile, type RunState, roleOf } from "./cluster-file.ts";
import type { HeldLock } from "./held-locks.ts";
import { isClusterFile, isNodeDir } from "./layout.ts";
import {
  Access,
  grantAccess,
  grantAccessToFd,
  isRealRoot,
  isRoot,
  makeDirectories,
} from "./owner.ts";
import { remedy, selectorFlagOf } from "./remedy.ts";
import { StateSubdir, SYSTEM_STATE_DIR, tryReadDir } from "./state-dir.ts";
import { addToIndex, removeEmptyStateDirs, removeFromIndex } from "./state-index.ts";
import { clusterTitle } from "./title.ts";
import { asAttempted, isStarting, recordDeletion } from "./transitions.ts";
import { checkSupported } from "./upgrade.ts";

/**
 * The maximum length of a data directory's path in bytes. The kernel's limit for a full path
 * is 4095.
 */
const MAX_PATH = 3072;

/**
 * The name prefix of the temporary directories in which `up` and `doctor` probe the file system.
 */
export const PROBE_PREFIX = ".kubun-probe-";

/** Keeps private keys out of a repository that the data directory is in. */
const GITIGNORE = "# Created by kubun: this directory holds private keys.\n*\n";

/**
 * A copy of cluster.json, by which a running cluster is stopped after its data directory was
 * deleted.
 */
export const runDirClusterFile = (runDir: string): string => join(runDir, "cluster.json");

const isUnfinishedRecord = (name: string): boolean => /^cluster\.json\..*tmp$/.test(name);

/** Rewrites the paths that point into the data directory's previous location. */
function rebasePaths(cluster: ClusterFile, newPath: string): ClusterFile {
  const { path: before, kubeconfig, kubeconfigs } = cluster;
  if (before === undefined || before === newPath) return cluster;
  const moved = (file: string) =>
    file.startsWith(`${before}/`) ? newPath + file.slice(before.length) : file;
  return {
    ...cluster,
    kubeconfig: kubeconfig && moved(kubeconfig),
    kubeconfigs: kubeconfigs?.map(moved),
  };
}

/**
 * A process's start time in clock ticks after boot. Undefined once the process has exited and
 * closed its files.
 */
export const processStartTime = (pid: number): string | undefined => identifyProcess(pid)?.start;

export const ownProcess = (): ProcessId => identifyProcess(process.pid)!;

export class DataDir implements SpecDir {
  /** Symlinks are resolved, because the cluster's mounts and processes are matched by this path. */
  readonly path: string;
  /** Set once the running command has asked for the lock of this directory. */
  lock: HeldLock | undefined;
  readonly #trial: Pick<SpecDir, "ignoredEdits"> | undefined;

  /** @param trial replaces the record's edits, for the checks of a start that would record others */
  constructor(path: string, trial?: Pick<SpecDir, "ignoredEdits">) {
    this.#trial = trial;
    try {
      this.path = realPath(path);
    } catch (e) {
      throw new UsageError(`--data-dir ${path || '""'} can't be used: ${(e as Error).message}`);
    }
  }

  /** The same directory and lock, with other edits in place of the record's, or with the record's. */
  withEdits(trial?: Pick<SpecDir, "ignoredEdits">): DataDir {
    return Object.assign(new DataDir(this.path, trial), { lock: this.lock });
  }

  get ignoredEdits(): IgnoredEdits | undefined {
    return (this.#trial ?? this.read())?.ignoredEdits;
  }

  file(...parts: string[]): string {
    return join(this.path, ...parts);
  }

  /**
   * Reads and migrates cluster.json, if it exists. Throws UsageError for a newer format or another program's
   * file.
   */
  read(): ClusterFile | undefined {
    const file = this.file("cluster.json");
    let parsed: StoredRecord;
    try {
      parsed = JSON.parse(readFileSync(file, "utf8")) as StoredRecord;
    } catch (e) {
      const { code } = e as NodeJS.ErrnoException;
      if (code === "ENOENT" || code === "ENOTDIR") return undefined;
      if (code === "EACCES")
        throw new UsageError(
          `${this.path} belongs to another user: use sudo, or choose another ${selectorFlagOf(this)}`,
        );
      throw new UsageError(
        `${file} is damaged (${(e as Error).message}): restore it, or create a cluster with another ${selectorFlagOf(this)}`,
      );
    }
    if (typeof parsed.format !== "number" || typeof parsed.id !== "string") {
      throw new UsageError(`${file} is not kubun's: choose another ${selectorFlagOf(this)}`);
    }
    if (parsed.format > FORMAT)
      throw new UsageError(
        `${newerFormatMessage(this.path, parsed.format)}, or another ${selectorFlagOf(this)}`,
      );
    checkSupported(parsed, this.path);
    this.#checkCopy(parsed);
    return rebasePaths(migrateRecord(parsed, this.path), this.path);
  }

  /**
   * Like `read`, but during startup returns the spec being started, which is saved to cluster.json
   * only once startup succeeds.
   */
  readActive(): ClusterFile | undefined {
    const saved = this.read();
    return saved && isStarting(saved) ? asAttempted(saved) : saved;
  }

  /**
   * Rejects a copied directory: it has the same cluster ID, and would take over the original's
   * containers.
   */
  #checkCopy({ path, id }: ClusterFile): void {
    if (path === undefined || path === this.path) return;
    const originalFile = join(path, "cluster.json");
    // The directory was moved, or is visible at two paths through a bind mount.
    if (
      !existsSync(originalFile) ||
      statSync(originalFile).ino === statSync(this.file("cluster.json")).ino
    )
      return;
    if ((JSON.parse(readFileSync(originalFile, "utf8")) as Partial<ClusterFile>).id !== id) return;
    throw new UsageError(
      `${this.path} is a copy of the cluster in ${path}: use that one, or delete it before you use the copy; for a second cluster, use 'kubun clone'`,
    );
  }

  /** Throws UsageError if this process cannot write in the directory, or cannot create it. */
  checkWritable(advice = "correct that"): void {
    const reason = whyUnwritable(this.path, "directory");
    if (reason)
      throw new UsageError(`--data-dir ${this.path} can't be used, because ${reason}: ${advice}`);
  }

  /** Throws UsageError unless the directory is missing or empty. A join allows leftover volumes. */
  checkCanCreate(role: ReturnType<typeof roleOf>): void {
    if (Buffer.byteLength(this.path) > MAX_PATH)
      throw new UsageError(
        `--data-dir ${this.path} is too long: it has ${Buffer.byteLength(this.path)} bytes, and more than ${MAX_PATH} leave no room for the paths of volumes and images`,
      );
    this.checkWritable("choose another directory");
    const others = this.contents()
      .filter((name) => !this.#onlyLinksKubeletDir(name))
      .filter((name) => role === "first" || !this.#hasOnlyVolumes(name));
    if (others.includes("cluster.json")) throw alreadyStartingError(this);
    if (others.length > 0)
      throw new UsageError(
        `--data-dir ${this.path} is not empty and holds no cluster (${others.slice(0, 3).join(", ")}): choose another directory`,
      );
  }

  /**
   * Creates the directory and its record. Throws as `checkCanCreate` does. The caller holds a lock
   * that keeps other creations out.
   */
  create(config: Omit<ClusterFile, keyof ReturnType<typeof newIdentity>>): ClusterFile {
    try {
      this.checkCanCreate(roleOf(config));
      makeDirectories(dirname(this.path));
      mkdirSync(this.path, { recursive: true, mode: 0o700 });
      if (isLinux) removeDefaultAcl(this.path);
    } catch (e) {
      if (e instanceof UsageError) throw e;
      throw new UsageError(`--data-dir ${this.path} can't be used: ${(e as Error).message}`);
    }
    const cluster = { ...newIdentity(), ...config };
    this.initialize(cluster);
    return cluster;
  }

  /** Writes the first record of a directory that the caller has prepared, and has to itself. */
  initialize(cluster: ClusterFile): void {
    this.#write(cluster);
  }

  /**
   * Changes the record under its lock, and returns the result. Writes nothing if it is the same.
   *
   * @param change must not call this method, which would wait for itself
   * @throws UsageError if the cluster is gone, or the record cannot be written
   */
  update(change: (record: ClusterFile) => ClusterFile): ClusterFile {
    using _ = this.#lock();
    const before = this.read();
    if (!before) throw new UsageError(`the cluster in ${this.path} was deleted meanwhile`);
    const after = change(before);
    this.#removeUnfinishedRecords();
    if (this.#textOf(after) !== readText(this.file("cluster.json"))) this.#write(after);
    return after;
  }

  /** Like `update`, for values that do not depend on the record. */
  set(fields: Partial<ClusterFile>): ClusterFile {
    return this.update((record) => ({ ...record, ...fields }));
  }

  /** The lock is on the record itself, so that taking it needs no free space. */
  #lock(): Disposable | undefined {
    return lockExistingFile(this.file("cluster.json"));
  }

  /** Call it under the lock, where such files are left from killed writers. */
  #removeUnfinishedRecords(): void {
    for (const name of this.#names().filter(isUnfinishedRecord).filter(isClusterFile))
      rmSync(this.file(name), { force: true });
  }

  #textOf(cluster: ClusterFile): string {
    return `${JSON.stringify(toStoredRecord({ ...cluster, path: this.path }), null, 2)}\n`;
  }

  #write(cluster: ClusterFile): void {
    const file = this.file("cluster.json");
    const text = this.#textOf(cluster);
    const prepare = (fd: number) => {
      // A user's own cluster stays the user's after `sudo kubun down`.
      const before = statSync(file, { throwIfNoEntry: false });
      if (before && before.uid !== 0 && isRoot()) fchownSync(fd, before.uid, before.gid);
      grantAccessToFd(fd, cluster.owner, Access.read);
    };
    try {
      // The owner of a local cluster changes its record, but cannot write to root's run directory.
      if (existsSync(cluster.runDir) && (isRoot() || !cluster.hasSeparateComponents))
        writeAtomic(runDirClusterFile(cluster.runDir), text, 0o600, prepare);
      // This comes after the copy, because the next writer can lock the new file at once.
      writeDurable(file, text, 0o600, prepare);
      if (!existsSync(this.file(".gitignore"))) writeAtomic(this.file(".gitignore"), GITIGNORE);
    } catch (e) {
      throw new UsageError(`--data-dir ${this.path} can't be written: ${(e as Error).message}`);
    }
    // An isolated node does not have the machine's index.
    if (!cluster.hasSeparateComponents && machineRoot() === "")
      addToIndex({ ...cluster, path: this.path });
  }

  /**
   * Opens a file in log/ for appending, which the cluster's owner can read. The caller closes it.
   */
  openLog(name: string): number {
    const owner = this.read()?.owner;
    mkdirSync(this.file("log"), { recursive: true, mode: 0o700 });
    grantAccess(this.file("log"), owner, Access.list);
    const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
    const fd = openSync(
      this.file("log", name),
      O_WRONLY | O_APPEND | O_CREAT | (owner ? O_NOFOLLOW : 0),
      0o600,
    );
    grantAccess(this.file("log", name), owner, Access.read);
    return fd;
  }

  /**
   * Grants the cluster's owner access to the data and run directories. The owner needs write access
   * to the data directory, because kubectl creates a lock file next to the kubeconfig. The sticky
   * bit prevents the owner from replacing root's files.
   */
  shareWith({ owner, runDir }: ClusterFile): void {
    if (owner === undefined || !isRoot()) return;
    using handle = openWithoutLinks(this.path);
    const { uid, mode } = statSync(handle.path);
    // An existing directory that all users can enter keeps its permissions.
    if (uid === 0 && (mode & 0o001) === 0) {
      chmodSync(handle.path, 0o1700);
      grantAccess(this.path, owner, Access.all);
    }
    if (existsSync(runDir)) grantAccess(realPath(runDir), owner, Access.search);
  }

  /** The directory's entries, except lost+found and the state subdirectories. */
  #names(): string[] {
    if (!existsSync(this.path)) return [];
    const ignored: string[] = [
      "lost+found",
      ...(this.path === SYSTEM_STATE_DIR ? Object.values(StateSubdir) : []),
    ];
    return readdirSync(this.path).filter((name) => !ignored.includes(name));
  }

  /**
   * The entries that prevent creating a cluster here. Leftovers of an interrupted attempt do not
   * count.
   */
  contents(): string[] {
    return this.#names().filter((name) => !isUnfinishedRecord(name) && !this.#isDisposable(name));
  }

  /** For a directory without a record, in which a first start was ended. */
  async removeLeftovers(): Promise<void> {
    for (const name of tryReadDir(this.path))
      if (isUnfinishedRecord(name) || name.startsWith(PROBE_PREFIX))
        await removeTree(this.file(name));
  }

  #isDisposable(name: string): boolean {
    return (
      name.startsWith(PROBE_PREFIX) ||
      (name === ".gitignore" && readText(this.file(name)) === GITIGNORE)
    );
  }

  /** The node image moves the kubelet's directory to /var/lib/kubelet by such a link. */
  #onlyLinksKubeletDir(name: string): boolean {
    return (
      isNodeDir(name) &&
      tryReadDir(this.file(name)).join() === "kubelet" &&
      lstatSync(this.file(name, "kubelet")).isSymbolicLink()
    );
  }

  #hasOnlyVolumes(name: string): boolean {
    return isNodeDir(name) && tryReadDir(this.file(name)).join() === "volumes";
  }

  /** Returns the paths to delete below an entry so that only volumes remain. */
  #withoutVolumes(name: string): string[] {
    if (!isNodeDir(name) || tryReadDir(this.file(name, "volumes")).length === 0) return [name];
    return readdirSync(this.file(name)).flatMap((child) =>
      child === "volumes" ? [] : join(name, child),
    );
  }

  /**
   * Records that the cluster is being deleted, after which it never starts. Returns the record, or
   * undefined if there is none.
   */
  async beginDeletion(keepsVolumes: boolean): Promise<ClusterFile | undefined> {
    const mark = (record: ClusterFile) => recordDeletion(record, ownProcess(), keepsVolumes);
    const tryToMark = (): ClusterFile | undefined => {
      try {
        return this.update(mark);
      } catch (error) {
        if (!(error instanceof UsageError)) throw error;
        return undefined;
      }
    };
    const marked = tryToMark();
    const record = marked ?? this.read();
    if (marked || !record) return marked;
    // Deleting a cluster is how a user frees a full disk. Its logs make room for the record.
    await removeTree(this.file("log"));
    return tryToMark() ?? mark(record);
  }

  /** Deletes a cluster that does not run. Keeps unrelated files and returns their names. */
  async purge({ keepsVolumes = false } = {}): Promise<string[]> {
    const before = this.read();
    if (isRunning(before) && before.pid !== process.pid) throw alreadyStartingError(this);
    const cluster = await this.beginDeletion(keepsVolumes);
    if (!cluster) return [];
    const keeps = cluster.operation?.kind === "delete" && cluster.operation.keepsVolumes;
    const names = this.#names();
    const clusterFiles = names.filter((name) => isClusterFile(name) || this.#isDisposable(name));
    for (const name of clusterFiles.filter((each) => each !== "cluster.json"))
      for (const path of keeps ? this.#withoutVolumes(name) : [name])
        await removeTree(this.file(path));
    this.#removeRecord();
    // The lock goes with the directory, and the next command must not find the cluster missing.
    removeFromIndex(cluster.id);
    removeDirIfEmpty(this.path);
    removeEmptyStateDirs();
    await this.lock?.renew();
    return names.filter((name) => !clusterFiles.includes(name)).sort();
  }

  /** The lock keeps a concurrent `update` from bringing it back. */
  #removeRecord(): void {
    using _ = this.#lock();
    rmSync(this.file("cluster.json"), { force: true });
  }
}

export function newIdentity(): Pick<ClusterFile, "format" | "id" | "runDir" | "createdAt"> {
  const id = randomBytes(4).toString("hex");
  return { format: FORMAT, id, runDir: runDirOf(id), createdAt: new Date().toISOString() };
}

export const rootRunDirOf = (id: string): string => `/run/kubun/${id}`;

/** A short directory for sockets, whose paths the kernel limits to 107 bytes. */
export function runDirOf(id: string): string {
  if (isRealRoot()) return rootRunDirOf(id);
  return join(
    chooseSocketDir([process.env.XDG_RUNTIME_DIR ?? "", tmpdir(), "/tmp"]),
    `kubun-${id}`,
  );
}

/** The limit on a Unix socket's path, minus the length of "/kubun-ID/kubun.sock". */
const maxSocketDirBytes = (isLinux ? 107 : 103) - 27;

/** The first directory that is writable and short enough for sockets. */
export function chooseSocketDir(choices: readonly string[]): string {
  const found = choices.find((dir) => {
    if (dir === "" || Buffer.byteLength(resolve(dir)) > maxSocketDirBytes) return false;
    try {
      checkAccess(dir, constants.W_OK | constants.X_OK);
      return true;
    } catch {
      // For example, `su` keeps the previous user's XDG_RUNTIME_DIR.
      return false;
    }
  });
  if (found === undefined)
    throw new UsageError(
      `no directory for sockets: set XDG_RUNTIME_DIR to one that you can write to, with a path of at most ${maxSocketDirBytes} bytes`,
    );
  return resolve(found);
}

/** Whether the process that wrote this state is still there. */
export function isRunning(cluster: ClusterFile | undefined): cluster is ClusterFile & RunState {
  return (
    cluster?.pid !== undefined &&
    cluster.startTime !== undefined &&
    processStartTime(cluster.pid) === cluster.startTime
  );
}

/** Containers outlast the main process, until a stop or a reboot. */
export const mayRunPods = (cluster: ClusterFile): boolean =>
  cluster.pid !== undefined && (existsSync(cluster.runDir) || isRunning(cluster));

/** Another process won the race to start the cluster. */
export class ConcurrentStartError extends UsageError {}

export const alreadyStartingError = (dir: DataDir): ConcurrentStartError =>
  new ConcurrentStartError(
    `another 'kubun up' is starting ${clusterTitle(dir)}; ${remedy("status")} shows when it is ready`,
  );
