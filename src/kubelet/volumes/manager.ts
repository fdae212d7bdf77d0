// The volume manager sets up, refreshes and tears down volumes in <root>/pods/<uid>/volumes.
// Plugins implement each volume type.

import { lstat } from "node:fs/promises";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { logger } from "../../platform/log.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { reportSkipped, subdirectoriesOf } from "../../platform/scan.ts";
import { realClock } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { volumeModeError } from "../../pod/volumes.ts";
import type { TokenManager } from "../config/tokens.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import { metrics } from "../model/metrics.ts";
import { HeldDevices } from "./block-devices.ts";
import { loadVolumeData } from "./csi-data.ts";
import { EXCLUSIVE_VOLUMES_DIR, ExclusiveVolumes } from "./exclusive.ts";
import { expandLocalVolume, isExpandedByKubelet } from "./local-expansion.ts";
import { LOCAL_VOLUMES_DIR, type LocalVolume, LocalVolumeUsers } from "./local-users.ts";
import {
  ClaimError,
  MAX_PERIODIC_WAIT,
  type MountPlugin,
  OperationError,
  type ResolvedClaim,
  VolumeError,
  type VolumeHost,
  type VolumePlugin,
  type VolumeSource,
  type VolumeTarget,
  type VolumeType,
} from "./plugin.ts";
import { volumePlugins } from "./plugins.ts";
import type { VolumeStats } from "./stats.ts";
import { unmapUpstreamDevices } from "./upstream-devices.ts";

const log = logger("kubelet");

export interface VolumeOptions extends VolumeHost {
  rootDir: string;
  tokens: TokenManager;
  /** Learns which volumes are set up. */
  stats?: VolumeStats;
  /** Defaults to all plugins. */
  plugins?: readonly VolumePlugin[];
}

/** A volume whose source has been resolved. */
export interface Volume {
  /** The volume's path on the host. */
  readonly path: string;
  /** For a host directory, the path in the pod spec. */
  readonly specPath?: string | undefined;
  /** The name of the bound PersistentVolume, if any. */
  readonly persistentVolume?: string | undefined;
  /** The content is projected from API objects and is read-only to containers. */
  readonly isProjected: boolean;
  /** Whether the volume is read-only for all containers. */
  readonly readOnly: boolean;
  /** Whether the volume is a raw block device. */
  readonly block: boolean;
}

interface ResolvedVolume extends Volume {
  plugin: MountPlugin;
  /** See `pluginName`. */
  pluginName: string;
  target: VolumeTarget;
  /** The name of the PVC, if any. */
  claim?: string;
  /** Set for a local PersistentVolume with a file system. */
  local?: LocalVolume | undefined;
  source: VolumeSource<VolumeType>;
  /** Whether only an earlier kubelet has set it up. */
  isInherited?: boolean;
}

const isSafeUid = (uid: string): boolean => /^[\w.:-]+$/.test(uid) && !/^\.\.?$/.test(uid);

/** Throws if the UID is not a safe directory name. A static pod's UID comes from its manifest. */
export function podDir(rootDir: string, uid: string): string {
  if (!isSafeUid(uid)) throw new VolumeError(`invalid pod UID ${JSON.stringify(uid)}`);
  return join(rootDir, "pods", uid);
}

/** Whether all of the pod's volumes that use the claim are read-only. They share one mount. */
const isClaimReadOnly = (pod: coreV1.Pod, claim: string | undefined): boolean =>
  (pod.spec.volumes ?? []).every(
    (volume) => pvcNameOf(pod, volume) !== claim || volume.persistentVolumeClaim?.readOnly,
  );

const SUBPATHS_DIR = "volume-subpaths";
const GID_ANNOTATION = "pv.beta.kubernetes.io/gid";

/** A plugin's name in metrics, with that of its CSI driver. */
const pluginName = ({ dirName }: MountPlugin, driver: string | undefined): string =>
  `kubernetes.io/${dirName}${driver ? `:${driver}` : ""}`;

/** Records an operation of a volume plugin in storage_operation_duration_seconds. */
async function measure(
  plugin: string,
  operation: "volume_mount" | "volume_unmount",
  work: () => Promise<void>,
): Promise<void> {
  const startedAt = performance.now();
  let status = "fail-unknown";
  try {
    await work();
    status = "success";
  } finally {
    const labels = {
      migrated: "false",
      operation_name: operation,
      status,
      volume_plugin: plugin,
    };
    metrics.storage.observe((performance.now() - startedAt) / 1000, labels);
  }
}

/** Operations in progress for a pod's volumes. */
interface PodOperations {
  readonly teardown: AbortController;
  /**
   * In-flight calls to plugins that implement tearDown. Teardown waits for these calls, so that it
   * sees the mounts that they create.
   */
  readonly calls: Set<Promise<void>>;
  /** The `pluginName` of each volume whose source has been found, mounted or not. */
  readonly desired: Map<string, string>;
}

export class VolumeManager {
  readonly #options: VolumeOptions;
  readonly #plugins: ReadonlyMap<string, VolumePlugin>;
  /** By the pod's UID and the volume's name. */
  readonly #volumes = new Map<string, Map<string, ResolvedVolume>>();
  readonly #operations = new Map<string, PodOperations>();
  readonly #exclusive: ExclusiveVolumes;
  /** The paths of the volumes whose periodic work is still running. */
  readonly #reconciling = new Set<string>();
  readonly #reconcileErrors: [coreV1.Pod, unknown][] = [];
  /** Serializes plugin calls per volume path. */
  readonly #lock = new KeyedLock();
  readonly #localUsers: LocalVolumeUsers;
  readonly #devices = new HeldDevices();

  constructor(options: VolumeOptions) {
    this.#options = options;
    this.#localUsers = new LocalVolumeUsers(join(options.rootDir, "pods"));
    this.#exclusive = new ExclusiveVolumes(join(options.rootDir, "pods"));
    this.#plugins = new Map(
      (options.plugins ?? volumePlugins).map((plugin) => [plugin.type, plugin]),
    );
  }

  podDir(uid: string): string {
    return podDir(this.#options.rootDir, uid);
  }

  /**
   * Returns a volume that has been set up. Throws VolumeError otherwise, because its path may
   * depend on a PVC.
   */
  volume(pod: coreV1.Pod, name: string): Volume {
    const resolved = this.#volumes.get(pod.metadata.uid!)?.get(name);
    if (!resolved) throw new VolumeError(`volume ${JSON.stringify(name)} is not set up`);
    return resolved;
  }

  /**
   * Returns the extra supplemental groups from the pv.beta.kubernetes.io/gid annotations of the
   * pod's mounted PersistentVolumes.
   */
  groupsOf({ metadata, spec }: coreV1.Pod): number[] {
    const resolved = [...(this.#volumes.get(metadata.uid!)?.values() ?? [])];
    const gids = resolved
      .map(({ target }) => target.volume?.metadata.annotations?.[GID_ANNOTATION] ?? "")
      .filter((gid) => /^\d{1,10}$/.test(gid));
    return [
      ...new Set(gids.sort().map(Number)).difference(
        new Set(spec.securityContext?.supplementalGroups),
      ),
    ];
  }

  /** Sets up one volume, or throws. */
  async setUp(pod: coreV1.Pod, volume: coreV1.Volume): Promise<void> {
    await this.#setUp(pod, volume.name, await this.#resolve(pod, volume));
  }

  /** Refreshes a volume if it projects API objects. */
  async refresh(pod: coreV1.Pod, volume: coreV1.Volume): Promise<void> {
    const known = this.#volumes.get(pod.metadata.uid!)?.get(volume.name);
    if (known && !known.isProjected) return;
    const resolved = await this.#resolve(pod, volume);
    if (resolved.isProjected) return this.#setUp(pod, volume.name, resolved);
    if (resolved.local) await this.#localUsers.adopt(resolved.local);
    await this.#markSetUp(pod, volume.name, { ...resolved, isInherited: true });
  }

  /**
   * Throws if a volume's file server is unresponsive, because preparing the mounts would block the
   * kubelet.
   */
  async checkMountsResponsive(
    pod: coreV1.Pod,
    { volumeMounts = [] }: coreV1.Container,
  ): Promise<void> {
    for (const { name } of volumeMounts) {
      const resolved = this.#volumes.get(pod.metadata.uid!)?.get(name);
      if (!resolved) continue;
      await checkMountResponsive(resolved.path).catch((error: Error) => {
        throw new VolumeError(`volume ${JSON.stringify(name)}: ${error.message}`, { cause: error });
      });
    }
  }

  async #setUp(pod: coreV1.Pod, name: string, resolved: ResolvedVolume): Promise<void> {
    await this.#call(resolved, async () => {
      this.#exclusive.claim(resolved.target);
      // A CSI driver is called even if the mount is unresponsive, because the call may repair it.
      if (!resolved.plugin.tearDown) await checkMountResponsive(resolved.path);
      await measure(resolved.pluginName, "volume_mount", () =>
        resolved.plugin.setUp(resolved.source as never, resolved.target),
      );
    });
    if (resolved.local) await this.#localUsers.add(resolved.local);
    await this.#markSetUp(pod, name, resolved);
  }

  #operationsOf(uid: string): PodOperations {
    return this.#operations.getOrInsertComputed(uid, () => ({
      teardown: new AbortController(),
      calls: new Set(),
      desired: new Map(),
    }));
  }

  /** Runs a plugin call unless the pod's volumes have been torn down meanwhile. */
  async #call({ plugin, target }: ResolvedVolume, work: () => Promise<void>): Promise<void> {
    if (target.signal?.aborted) return;
    const { calls } = this.#operationsOf(target.pod.metadata.uid!);
    const call = this.#lock.run([target.path], work);
    if (plugin.tearDown) calls.add(call);
    await call.finally(() => calls.delete(call));
  }

  async #markSetUp(pod: coreV1.Pod, name: string, resolved: ResolvedVolume): Promise<void> {
    if (resolved.target.signal?.aborted) return;
    this.#exclusive.claim(resolved.target);
    const uid = pod.metadata.uid!;
    this.#volumes.getOrInsertComputed(uid, () => new Map()).set(name, resolved);
    // The link to an inherited CSI device may not exist before its remount.
    if (resolved.block && !(resolved.isInherited && resolved.plugin.remount))
      await this.#devices.hold(uid, resolved.path);
    if (!resolved.target.signal?.aborted)
      this.#options.stats?.add(uid, name, resolved, this.#options);
  }

  async #resolve(
    pod: coreV1.Pod,
    volume: coreV1.Volume,
    claimed?: ResolvedClaim,
    signal = this.#operationsOf(pod.metadata.uid!).teardown.signal,
  ): Promise<ResolvedVolume> {
    const { name, ...sources } = volume;
    // A volume without a source is an emptyDir.
    const [type, source] = Object.entries(sources).find(([, value]) => value !== undefined) ?? [
      "emptyDir",
      {},
    ];
    const plugin = this.#plugins.get(type);
    if (!plugin) throw new VolumeError(`volumes of type ${type} are not supported by this kubelet`);
    if ("resolve" in plugin) {
      const claimSource = await plugin
        .resolve(source as never, pod, this.#options)
        .catch((error: Error) => {
          throw error instanceof OperationError ? error : new ClaimError(name, error.message);
        });
      const modeError = volumeModeError(pod, name, claimSource.volume?.spec.volumeMode);
      if (modeError) throw new ClaimError(name, modeError);
      return this.#resolve(pod, { ...claimSource.source, name }, claimSource, signal);
    }
    const { readOnly = false, claim, volume: pv } = claimed ?? {};
    const volumeDir = () =>
      join(this.#pluginDir(pod.metadata.uid!, plugin), pv?.metadata.name ?? name);
    const specPath = plugin.path?.(source as never);
    const path =
      specPath === undefined
        ? join(volumeDir(), plugin.mountSubdirectory ?? "")
        : (this.#options.paths?.toPerNodePath(specPath) ?? specPath);
    const isProjected = plugin.isProjected ?? false;
    // Upstream has one plugin for local directories and devices.
    const qualifiedName = pv?.spec.local
      ? "kubernetes.io/local-volume"
      : pluginName(plugin, volume.csi?.driver);
    this.#operations.get(pod.metadata.uid!)?.desired.set(name, qualifiedName);
    const target = {
      pod,
      name,
      path,
      host: this.#options,
      signal,
      ...(pv ? { volume: pv, readOnly: readOnly && isClaimReadOnly(pod, claim) } : {}),
    };
    const block = pv?.spec.volumeMode === "Block";
    const isSourceReadOnly = (volume.csi ?? volume.nfs)?.readOnly ?? false;
    return {
      plugin,
      pluginName: qualifiedName,
      source,
      target,
      path,
      specPath,
      persistentVolume: pv?.metadata.name,
      isProjected,
      readOnly: isProjected || readOnly || isSourceReadOnly,
      block,
      claim,
      local:
        pv?.spec.local && !block
          ? { target, source: specPath === undefined ? pv.spec.local.path : path, readOnly }
          : undefined,
    };
  }

  /** Returns the directory of a pod's volumes of one type. */
  #pluginDir(uid: string, plugin: MountPlugin): string {
    return join(this.podDir(uid), "volumes", `kubernetes.io~${plugin.dirName}`);
  }

  /**
   * Runs the plugins' periodic work, such as expansion. Returns the errors with their pods. Those of
   * slow drivers come with a later call.
   */
  async reconcile(): Promise<[pod: coreV1.Pod, error: unknown][]> {
    const clock = this.#options.csi.clock ?? realClock;
    for (const resolved of [...this.#volumes.values()].flatMap((each) => [...each.values()])) {
      const { plugin, target, path } = resolved;
      if (!(plugin.reconcile || isExpandedByKubelet(target)) || this.#reconciling.has(path))
        continue;
      this.#reconciling.add(path);
      const work = this.#call(resolved, () => this.#reconcileVolume(resolved))
        .catch((error: unknown) => void this.#reconcileErrors.push([target.pod, error]))
        .finally(() => this.#reconciling.delete(path));
      await waitAtMost(work, MAX_PERIODIC_WAIT, clock);
    }
    for (const plugin of this.#plugins.values())
      if (!("resolve" in plugin))
        await plugin
          .releaseUnused?.(this.#options)
          .catch((error: unknown) => log.warn("Failed to release unused volumes", { err: error }));
    return this.#reconcileErrors.splice(0);
  }

  async #reconcileVolume(resolved: ResolvedVolume): Promise<void> {
    const { plugin, source, target } = resolved;
    if (resolved.isInherited) {
      await plugin.remount?.(source as never, target);
      resolved.isInherited = false;
      await this.#markSetUp(target.pod, target.name, resolved);
    }
    if (plugin.reconcile) await plugin.reconcile(source as never, target);
    else {
      const device = plugin.type === "localDevice" ? target.volume!.spec.local!.path : undefined;
      await expandLocalVolume(target, device);
    }
  }

  /** Ends the measurements, and closes the devices that this kubelet holds open. */
  close(): Promise<void> {
    this.#options.stats?.stop();
    return this.#devices.releaseAll();
  }

  /**
   * Returns the next renewal time of a pod's tokens or certificates, in milliseconds since the
   * epoch.
   */
  nextRenewalTime(uid: string): number | undefined {
    const due = [
      this.#options.tokens.nextRenewalTime(uid),
      this.#options.certificates?.nextRenewalTime(uid),
    ].filter((at) => at !== undefined);
    return due.length > 0 ? Math.min(...due) : undefined;
  }

  /**
   * Tears down a pod's volumes. `keepPodDir` preserves the pod directory, which has the termination
   * messages.
   */
  async tearDown(uid: string, keepPodDir: boolean): Promise<void> {
    const { teardown, calls } = this.#operationsOf(uid);
    teardown.abort();
    this.#options.stats?.forget(uid);
    await Promise.allSettled(calls);
    this.#operations.delete(uid);
    this.#volumes.delete(uid);
    this.#options.tokens.forget(uid);
    this.#options.certificates?.forget(uid);
    await this.#devices.release(uid);
    await unmapUpstreamDevices(this.#options.rootDir, uid);
    for (const plugin of this.#plugins.values())
      if (!("resolve" in plugin) && plugin.tearDown) await this.#tearDownWith(plugin, uid);
    if (!keepPodDir) return removePodDir(this.#options.rootDir, uid);
    const dir = this.podDir(uid);
    detachAllUnder(dir);
    const subdirectories = ["volumes", SUBPATHS_DIR, LOCAL_VOLUMES_DIR, EXCLUSIVE_VOLUMES_DIR];
    await Promise.all(subdirectories.map((name) => removeTree(join(dir, name))));
  }

  async #tearDownWith(plugin: MountPlugin, uid: string): Promise<void> {
    const pluginDir = this.#pluginDir(uid, plugin);
    const names = await subdirectoriesOf(pluginDir);
    if (names.length === 0) return;
    // A subPath's bind mount would keep the file system mounted while its disk is detached.
    const subPaths = join(this.podDir(uid), SUBPATHS_DIR);
    detachAllUnder(subPaths);
    await removeTree(subPaths);
    // One volume that fails or hangs must not keep the others on this node.
    const calls = names.map(async (name) => {
      const path = join(pluginDir, name, plugin.mountSubdirectory ?? "");
      // The teardown reports data that cannot be read.
      const data = await loadVolumeData(path).catch(() => undefined);
      await measure(pluginName(plugin, data?.driverName), "volume_unmount", () =>
        plugin.tearDown!(path, this.#options),
      );
    });
    await Promise.allSettled(calls);
    await Promise.all(calls);
  }

  /** Lists the plugin of each desired volume and of each mounted one. */
  inventory(): { desired: string[]; actual: string[] } {
    return {
      desired: [...this.#operations.values()].flatMap(({ desired }) => [...desired.values()]),
      actual: [...this.#volumes.values()].flatMap((volumes) =>
        Array.from(volumes.values(), (volume) => volume.pluginName),
      ),
    };
  }

  /** The uids of the pods that have a directory. */
  async podUidsOnDisk(): Promise<string[]> {
    return podUidsIn(this.#options.rootDir);
  }
}

/** Lists the pods that have a directory. */
export async function podUidsIn(rootDir: string): Promise<string[]> {
  const dir = join(rootDir, "pods");
  const names = await subdirectoriesOf(dir);
  for (const name of names) if (!isSafeUid(name)) reportSkipped(join(dir, name), "not a pod's UID");
  return names.filter(isSafeUid);
}

/** Unmounts everything under a pod's directory, then deletes the directory. */
export async function removePodDir(rootDir: string, uid: string): Promise<void> {
  const dir = podDir(rootDir, uid);
  const stats = await lstat(dir).catch(() => undefined);
  if (stats?.isDirectory()) detachAllUnder(dir);
  await removeTree(dir);
}
