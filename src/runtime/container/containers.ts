// The container lifecycle. Durable state is in conmon and on disk, so the in-memory state can be
// rebuilt.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { errorMessage } from "../../platform/errors.ts";
import { readJson, writeAtomic } from "../../platform/files.ts";
import type { CgroupUsage } from "../../platform/linux/cgroup.ts";
import type { Logger } from "../../platform/log.ts";
import { bootId, identifyProcess, isProcessAlive, signalProcess } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { scanDirectory } from "../../platform/scan.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import {
  type ContainerConfig,
  ContainerEventType,
  type LinuxContainerResources,
  Signal,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { ImageStore } from "../images/store.ts";
import { notFound } from "../model/errors.ts";
import type { EventStream } from "../model/events.ts";
import { newId } from "../model/ids.ts";
import * as layout from "../model/layout.ts";
import { signalName, signalNumber } from "../model/signals.ts";
import { AppArmor, profileName } from "../oci/apparmor.ts";
import type { HostPathOf } from "../oci/cdi.ts";
import { exposeRoot, removeExposedRoot } from "../oci/expose-root.ts";
import { withNodev } from "../oci/nodev.ts";
import { type ProcessGroups, processGroups, removeNamespaceGroup } from "../oci/process-groups.ts";
import { toOciResources } from "../oci/resources.ts";
import type { OciRuntime } from "../oci/runtime.ts";
import type { OciSpec } from "../oci/types.ts";
import type { SandboxRecord } from "../sandbox/record.ts";
import type { Sandboxes } from "../sandbox/sandboxes.ts";
import { hostIdRangeOf } from "../sandbox/users.ts";
import { createUnderConmon, identifyConmon, pidFile, reopenLog } from "./conmon.ts";
import { ExitWatcher, UNKNOWN_EXIT } from "./exits.ts";
import { unmapMounts } from "./mapped-mounts.ts";
import { imagesOf, mountImages, unmountImages } from "./mounted-images.ts";
import { containerUser, mergeResources, prepareSpec } from "./prepare.ts";
import {
  type ContainerRecord,
  decodeContainer,
  type Exit,
  encodeContainer,
  stateOf,
} from "./record.ts";
import { mountRootfs, unmountRootfs } from "./rootfs.ts";
import { waitForHandler } from "./stop-signal.ts";

export interface ContainersOptions extends layout.RuntimePaths {
  clusterId: string;
  hostPathOf?: HostPathOf;
  oci: OciRuntime;
  groups: ProcessGroups;
  images: ImageStore;
  sandboxes: Sandboxes;
  events: EventStream;
  log: Logger;
}

/** containerd's code for a container that could not be started. */
const START_ERROR = 128;
/** Milliseconds to wait for a killed process to exit. */
const KILL_TIMEOUT = 30_000;
/** Milliseconds before retrying an unreadable exit file. */
const EXIT_RETRY = 1000;

const CONMON_EXITED = "conmon, which records the container's output and exit code, has exited";

const now = () => BigInt(Date.now()) * 1_000_000n;

const isRunning = ({ bootId: boot, init }: ContainerRecord): boolean =>
  boot === bootId() && init !== undefined && isProcessAlive(init);

interface Entry {
  record: ContainerRecord;
  /** The OCI create call, which CreateContainer starts in the background. */
  creating?: Promise<void>;
  /** Whether StartContainer is in progress. It checks for an exit itself. */
  starting?: boolean;
  conmon?: ReturnType<typeof identifyConmon>;
  /** Whether the runtime is finding out how the container has ended. */
  isEnding?: boolean;
  /** Resolves when the container exits. */
  exited: PromiseWithResolvers<void>;
  /** The cleanup after exit: OCI state, cgroup and root mount. */
  reaping?: Promise<void>;
  removing?: Promise<void>;
}

export class Containers {
  readonly #options: ContainersOptions;
  readonly #all = new Map<string, Entry>();
  readonly #exits: ExitWatcher;
  readonly #apparmor: AppArmor;

  constructor(options: ContainersOptions) {
    this.#options = options;
    this.#apparmor = new AppArmor(profileName(options.clusterId), options.log);
    this.#exits = new ExitWatcher(options, (id) => this.#onExit(id));
  }

  /** Adopts running containers and records missed exits. Sandboxes must be adopted first. */
  async adopt(): Promise<void> {
    mkdirSync(layout.containers(this.#options), { recursive: true, mode: 0o700 });
    this.#exits.start();
    await scanDirectory(layout.containers(this.#options), async (id) => {
      try {
        const stored = readJson<unknown>(join(this.#dir(id), "state.json"));
        if (stored === undefined) throw new Error("no state.json");
        const entry: Entry = { record: decodeContainer(stored), exited: Promise.withResolvers() };
        if (this.#options.sandboxes.find(entry.record.sandboxId) === undefined)
          throw new Error("its sandbox is gone");
        this.#all.set(id, entry);
        this.#recover(entry.record);
        this.#reconcile(entry);
        this.#replaceIfRegrouped(entry.record);
      } catch (error) {
        this.#options.log.warn("Removing a partially created container", {
          containerID: id,
          err: errorMessage(error),
        });
        await this.#removeState(id);
      }
    });
  }

  close(): void {
    this.#exits.stop();
  }

  /** Ends the containers whose conmon has exited. Nothing else would report them. */
  checkMonitors(): void {
    for (const entry of this.#all.values())
      if (entry.record.exit === undefined && this.#hasLostConmon(entry))
        this.#onExit(entry.record.id);
  }

  get(id: string): ContainerRecord {
    return this.#entry(id).record;
  }

  /** Finds a container by ID or unique ID prefix. */
  find(id: string): ContainerRecord | undefined {
    return this.#find(id)?.record;
  }

  /** Lists matching containers after checking them for exits. */
  list(predicate: (record: ContainerRecord) => boolean = () => true): ContainerRecord[] {
    const matching = [...this.#all.values()].filter((e) => predicate(e.record));
    for (const entry of matching) this.#reconcile(entry);
    return matching.map((e) => e.record);
  }

  listBySandbox(sandboxId: string): ContainerRecord[] {
    return [...this.#all.values()]
      .filter((e) => e.record.sandboxId === sandboxId)
      .map((e) => e.record);
  }

  dir(record: ContainerRecord): string {
    return this.#dir(record.id);
  }

  usage(record: ContainerRecord): CgroupUsage | undefined {
    return record.exit === undefined ? this.#groupsOf(record).usage(record) : undefined;
  }

  layersInUse(): Set<string> {
    return new Set([...this.#all.values()].flatMap((e) => e.record.imageLayers));
  }

  async create(sandbox: SandboxRecord, config: ContainerConfig): Promise<ContainerRecord> {
    const checkSandbox = () => {
      this.#options.sandboxes.checkPauseProcess(sandbox);
      if (!sandbox.ready)
        throw new RpcError(
          Code.Unknown,
          `sandbox container ${JSON.stringify(sandbox.id)} is not running`,
        );
    };
    checkSandbox();
    const name = config.image?.image ?? "";
    const image = this.#options.images.find(name);
    if (image === undefined)
      throw new RpcError(
        Code.NotFound,
        `failed to resolve image ${JSON.stringify(name)}: not found`,
      );
    // Protect the layers from deletion until the container is registered. Copying image volumes can
    // make that take a while.
    const mounted = imagesOf(config, this.#options.images);
    const names = [...new Set([image, ...mounted.values()].flatMap((i) => i.layers))];
    using lease = this.#options.images.lease(names);
    const imageConfig = this.#options.images.config(image);
    await this.#options.images.unpack(names);
    await this.#options.images.unshareLayers(names, lease);
    const layers = this.#options.images.holdLayers(names, lease);
    const id = newId();
    const dir = this.#dir(id);
    mkdirSync(dir, { recursive: true, mode: 0o711 });
    try {
      const range = hostIdRangeOf(sandbox.config.linux?.securityContext?.namespaceOptions);
      const users = range && { namespace: sandbox.namespaces.user!, hostId: range.hostId };
      const nodev =
        this.#options.groups.kind === "namespace" && !config.linux?.securityContext?.privileged;
      const rootfs = mountRootfs(dir, this.#options.images.lowerDirs(image), users, { nodev });
      mountImages(dir, mounted, this.#options.images, users);
      const user = containerUser(config, imageConfig.config?.User, rootfs);
      const cgroupPath = `${this.#options.sandboxes.cgroupParent(sandbox)}/${id}`;
      const spec = await prepareSpec(
        {
          id,
          config,
          image: imageConfig,
          user,
          rootfs,
          cgroupPath,
          sandbox,
          sandboxDir: this.#options.sandboxes.dir(sandbox),
          hostPathOf: this.#options.hostPathOf,
          apparmor: this.#apparmor,
        },
        (target) => this.#targetIn(sandbox, target).init?.pid,
        this.#options.log,
      );
      checkSandbox();
      if (users) exposeRoot(spec, id, users.hostId);
      const criStop =
        config.stopSignal === Signal.RUNTIME_DEFAULT ? "" : signalName(config.stopSignal);
      const logPath =
        config.logPath === "" ? undefined : join(sandbox.config.logDirectory, config.logPath);
      const record: ContainerRecord = {
        id,
        sandboxId: sandbox.id,
        bootId: bootId(),
        createdAt: now(),
        config,
        imageId: image.id,
        imageRef: image.digests[0] ?? image.id,
        imageLayers: layers,
        user,
        cgroupPath,
        groupKind: this.#options.groups.kind,
        ...(logPath === undefined ? {} : { logPath }),
        stopSignal: criStop || imageConfig.config?.StopSignal || "SIGTERM",
      };
      if (logPath !== undefined) mkdirSync(dirname(logPath), { recursive: true, mode: 0o755 });
      const adapted = this.#options.groups.adaptSpec(nodev ? withNodev(spec) : spec);
      writeFileSync(join(dir, "config.json"), JSON.stringify(adapted), { mode: 0o600 });
      this.#save(record);
      const entry: Entry = { record, exited: Promise.withResolvers() };
      entry.creating = this.#createProcess(entry, spec.process.terminal ?? false);
      // Avoid an unhandled rejection. StartContainer reports the error.
      entry.creating.catch(() => {});
      this.#all.set(id, entry);
      this.#emit(record, ContainerEventType.CONTAINER_CREATED_EVENT);
      return record;
    } catch (error) {
      await this.#removeState(id);
      throw error;
    }
  }

  async start(id: string): Promise<void> {
    const entry = this.#entry(id);
    const { record } = entry;
    if (stateOf(record) !== 0 || entry.removing) {
      throw new RpcError(
        Code.Unknown,
        `container ${JSON.stringify(record.id)} is not in created state`,
      );
    }
    entry.starting = true;
    let startedAt = now();
    try {
      await entry.creating;
      if (record.init === undefined) throw new Error("the container was never created");
      // Take the time first, because the container may exit before the call returns.
      startedAt = now();
      await this.#options.oci.start(record.id, record.init, this.spec(record));
    } catch (error) {
      const text = `failed to create containerd task: failed to create shim task: OCI runtime create failed: ${errorMessage(error)}: unknown`;
      this.#finish(entry, { code: START_ERROR, at: now(), reason: "StartError", message: text });
      throw new RpcError(Code.Unknown, text, { cause: error });
    } finally {
      entry.starting = false;
    }
    record.startedAt = startedAt;
    this.#save(record);
    this.#emit(record, ContainerEventType.CONTAINER_STARTED_EVENT);
    // The container may have exited while it was still marked as starting.
    this.#reconcile(entry);
  }

  /** Sends the stop signal, and kills the container after `timeout` milliseconds. */
  async stop(id: string, timeout: number): Promise<void> {
    const entry = this.#find(id);
    if (entry === undefined) return;
    const { record } = entry;
    await entry.creating?.catch(() => {});
    this.#reconcile(entry);
    if (record.exit !== undefined) return;
    if (record.init === undefined) {
      this.#finish(entry, { code: UNKNOWN_EXIT, at: now(), reason: "Unknown", message: "" });
      return;
    }
    if (timeout > 0 && record.startedAt !== undefined) {
      const deadline = performance.now() + timeout;
      const signal = signalNumber(record.stopSignal) ?? constants.signals.SIGTERM;
      const age = Number(now() - record.startedAt) / 1e6;
      await waitForHandler(record.init, signal, { age, timeout: timeout / 2 });
      if (record.exit !== undefined) return;
      // `asked` persists that the stop signal was sent. Many programs exit immediately on a second
      // one.
      if (!record.asked) {
        signalProcess(record.init, signal);
        record.asked = true;
        this.#save(record);
      }
      if (await this.#exitsWithin(entry, Math.max(0, deadline - performance.now()))) return;
    }
    await this.#kill(record);
    if (!(await this.#exitsWithin(entry, KILL_TIMEOUT))) {
      throw new RpcError(
        Code.DeadlineExceeded,
        `container ${JSON.stringify(record.id)} did not exit after SIGKILL`,
      );
    }
  }

  async remove(id: string): Promise<void> {
    const entry = this.#find(id);
    if (entry === undefined) return;
    entry.removing ??= this.#remove(entry);
    try {
      await entry.removing;
    } finally {
      entry.removing = undefined;
    }
  }

  async #remove(entry: Entry): Promise<void> {
    const { record } = entry;
    await this.stop(record.id, 0);
    await entry.reaping;
    await this.#removeState(record.id);
    this.#all.delete(record.id);
    this.#emit(record, ContainerEventType.CONTAINER_DELETED_EVENT);
  }

  async update(id: string, linux: LinuxContainerResources): Promise<void> {
    const { record } = this.#entry(id);
    await this.#entry(id).creating;
    if (record.exit !== undefined)
      throw new RpcError(Code.Unknown, `container ${JSON.stringify(record.id)} is not running`);
    await this.#groupsOf(record).setLimits(this.#options.oci, record, toOciResources(linux));
    if (record.config.linux !== undefined)
      record.config.linux.resources = mergeResources(record.config.linux.resources, linux);
    this.#save(record);
  }

  async reopenLog(id: string): Promise<void> {
    const { record } = this.#entry(id);
    if (stateOf(record) !== 1) throw new RpcError(Code.Unknown, "container is not running");
    if (record.logPath !== undefined) await reopenLog(this.dir(record), record.logPath);
  }

  /**
   * Returns a running container, for exec and attach.
   * @throws RpcError with containerd's message
   */
  getRunning(id: string): ContainerRecord {
    const entry = this.#entry(id);
    this.#reconcile(entry);
    if (stateOf(entry.record) !== 1) {
      const state = ["CONTAINER_CREATED", "CONTAINER_RUNNING", "CONTAINER_EXITED"][
        stateOf(entry.record)
      ];
      throw new RpcError(Code.Unknown, `container is in ${state} state`);
    }
    return entry.record;
  }

  /** Returns the container whose PID namespace is to be joined. */
  #targetIn(sandbox: SandboxRecord, id: string): ContainerRecord {
    const target = this.getRunning(id);
    if (target.sandboxId === sandbox.id) return target;
    const text = `container ${JSON.stringify(id)} does not belong to sandbox ${JSON.stringify(sandbox.id)}`;
    throw new RpcError(Code.InvalidArgument, `invalid target container: ${text}`);
  }

  /** Returns the OCI configuration that a container was created with. */
  spec(record: ContainerRecord): OciSpec {
    return JSON.parse(readFileSync(join(this.dir(record), "config.json"), "utf8")) as OciSpec;
  }

  #groupsOf({ groupKind = "cgroup" }: ContainerRecord): ProcessGroups {
    const { groups } = this.#options;
    return groupKind === groups.kind ? groups : processGroups(this.#options, groupKind);
  }

  /**
   * Makes the kubelet replace the pod of a container that was started before the machine gained or
   * lost its cgroups. The container would lack its limits, or accept no exec session.
   */
  #replaceIfRegrouped(record: ContainerRecord): void {
    const { groups, sandboxes } = this.#options;
    if (record.exit === undefined && this.#groupsOf(record) !== groups)
      sandboxes.markNotReady(sandboxes.get(record.sandboxId));
  }

  async #kill(record: ContainerRecord): Promise<void> {
    if (record.init !== undefined) signalProcess(record.init, "SIGKILL");
    // In a shared or host PID namespace, other processes survive the init process.
    await this.#groupsOf(record).kill(record, KILL_TIMEOUT);
  }

  #dir(id: string): string {
    return layout.containerDir(this.#options, id);
  }

  #find(id: string): Entry | undefined {
    const exact = this.#all.get(id);
    if (exact !== undefined || id === "") return exact;
    const matches = [...this.#all.keys()].filter((k) => k.startsWith(id));
    return matches.length === 1 ? this.#all.get(matches[0]!) : undefined;
  }

  #entry(id: string): Entry {
    const entry = this.#find(id);
    if (entry === undefined) throw notFound("container", id);
    return entry;
  }

  #save(record: ContainerRecord): void {
    writeAtomic(join(this.dir(record), "state.json"), encodeContainer(record), 0o600);
  }

  #emit(record: ContainerRecord, type: ContainerEventType): void {
    this.#options.events.emit({
      containerId: record.id,
      sandboxId: record.sandboxId,
      type,
      at: now(),
    });
  }

  async #createProcess(entry: Entry, terminal: boolean): Promise<void> {
    const { record } = entry;
    const pid = await createUnderConmon({
      id: record.id,
      bundle: this.dir(record),
      exitDir: layout.exits(this.#options),
      persistDir: this.#exits.makePersistDir(record.id),
      logPath: record.logPath,
      terminal,
      stdin: record.config.stdin,
      stdinOnce: record.config.stdinOnce,
      runtime: this.#options.oci,
    });
    this.#options.groups.track(record, pid);
    record.init = identifyProcess(pid) ?? { pid, start: "" };
    this.#save(record);
  }

  /** Recovers state that an earlier runtime did not save before it crashed. */
  #recover(record: ContainerRecord): void {
    if (record.exit !== undefined || record.bootId !== bootId()) return;
    const pidPath = pidFile(this.dir(record));
    if (record.init === undefined && existsSync(pidPath)) {
      const found = identifyProcess(Number(readFileSync(pidPath, "utf8")));
      const groups = this.#groupsOf(record);
      if (found !== undefined && groups.isInit(record, found.pid)) {
        groups.track(record, found.pid);
        record.init = found;
      }
    }
    if (
      record.startedAt === undefined &&
      record.init !== undefined &&
      isProcessAlive(record.init) &&
      this.#options.oci.isStarted(record.id)
    ) {
      record.startedAt = now();
      this.#save(record);
    }
  }

  #onExit(id: string, isRetry = false): void {
    const entry = this.#all.get(id);
    if (entry === undefined) return;
    try {
      this.#reconcile(entry);
    } catch (error) {
      if (!isRetry)
        this.#options.log.error("Failed to read the container's exit status; will retry", error, {
          containerID: id,
        });
      setTimeout(() => this.#onExit(id, true), EXIT_RETRY).unref();
    }
  }

  /** Checks whether a container that is recorded as running has exited. */
  #reconcile(entry: Entry): void {
    const { record } = entry;
    if (record.exit !== undefined || entry.starting) return;
    const file = this.#exits.read(record.id);
    if (file !== undefined) {
      const oom = this.#groupsOf(record).wasOomKilled(record);
      this.#finish(entry, {
        ...file,
        reason: oom ? "OOMKilled" : file.code === 0 ? "Completed" : "Error",
        message: "",
      });
      return;
    }
    if (entry.creating !== undefined && record.init === undefined) return;
    if (entry.isEnding || (isRunning(record) && !this.#hasLostConmon(entry))) return;
    entry.isEnding = true;
    this.#confirmGone(entry)
      .catch((error: unknown) => {
        // The next reconcile retries.
        this.#options.log.error("Failed to confirm that the container has exited", error, {
          containerID: record.id,
        });
      })
      .finally(() => {
        entry.isEnding = false;
      });
  }

  #hasLostConmon(entry: Entry): boolean {
    const { record } = entry;
    if (record.bootId !== bootId()) return true;
    entry.conmon ??= identifyConmon(this.dir(record), record.id);
    if (entry.conmon === undefined) return false;
    return entry.conmon === "gone" || !isProcessAlive(entry.conmon);
  }

  /** The process or its conmon is gone. conmon may not have written the exit file yet. */
  async #confirmGone(entry: Entry): Promise<void> {
    const { record } = entry;
    const hasExitFile = (): boolean => this.#exits.read(record.id) !== undefined;
    while (!this.#hasLostConmon(entry) && entry.conmon !== undefined && !hasExitFile())
      await delay(5);
    if (record.exit !== undefined) return;
    if (hasExitFile()) return this.#reconcile(entry);
    // As in containerd without a shim: the container would lose its output, and look healthy.
    const isOrphaned = isRunning(record);
    if (isOrphaned) await this.#kill(record);
    const message = isOrphaned ? CONMON_EXITED : "";
    this.#finish(entry, { code: UNKNOWN_EXIT, at: now(), reason: "Unknown", message });
  }

  #finish(entry: Entry, exit: Exit): void {
    const { record } = entry;
    if (record.exit !== undefined) return;
    // File times use the kernel's coarse clock, which lags by a few milliseconds.
    record.exit =
      record.startedAt !== undefined && exit.at < record.startedAt
        ? { ...exit, at: record.startedAt }
        : exit;
    try {
      if (existsSync(this.dir(record))) this.#save(record);
    } catch (error) {
      // The disk may be full. After a restart, the runtime recovers the status from conmon's exit
      // file.
      this.#options.log.error("Failed to save the container's exit status", error, {
        containerID: record.id,
      });
    }
    entry.reaping = this.#reap(record).catch((error: unknown) => {
      this.#options.log.error("Failed to clean up exited container", error, {
        containerID: record.id,
      });
    });
    entry.exited.resolve();
    this.#emit(record, ContainerEventType.CONTAINER_STOPPED_EVENT);
  }

  async #reap(record: ContainerRecord): Promise<void> {
    const groups = this.#groupsOf(record);
    await groups.kill(record);
    groups.release(record.id);
    await this.#options.oci.delete(record.id);
    removeExposedRoot(record.id);
    await unmountRootfs(this.dir(record));
    unmountImages(this.dir(record));
    unmapMounts(this.dir(record));
  }

  async #exitsWithin(entry: Entry, timeout: number): Promise<boolean> {
    const timer = new AbortController();
    const exited = await waitAtMost(
      Promise.race([entry.exited.promise.then(() => true), this.#watch(entry, timer.signal)]),
      timeout,
    );
    timer.abort();
    return exited ?? false;
  }

  /** Polls the process in case conmon is killed. */
  async #watch(entry: Entry, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      this.#reconcile(entry);
      if (entry.record.exit !== undefined) return true;
      await delay(500, undefined, { signal }).catch(() => {});
    }
    return false;
  }

  async #removeState(id: string): Promise<void> {
    const dir = this.#dir(id);
    await this.#options.oci.delete(id);
    await removeNamespaceGroup(this.#options, id);
    removeExposedRoot(id);
    await unmountRootfs(dir);
    unmountImages(dir);
    unmapMounts(dir);
    this.#exits.forget(id);
    await removeTree(dir);
  }
}
