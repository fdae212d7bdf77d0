// The local volume provisioner of the default StorageClass. Each node runs one, which creates a
// directory for each PVC whose first pod is scheduled there. core.ts has its decisions, and csi/
// the separate controller for CSI drivers.

import { existsSync } from "node:fs";
import { chmod, mkdir } from "node:fs/promises";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import { toBytes } from "../api/quantity.ts";
import {
  expandedSize,
  hasReclaimFinalizer,
  RECLAIM_FINALIZER,
  shouldDelete,
  volumeName,
} from "../api/rules/local-volumes.ts";
import { isClaimed, storageClassOf } from "../api/rules/volumes.ts";
import { ignoreNotFound, isAlreadyExists, isConflict } from "../api/status.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import {
  keyOf,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  storageClasses,
} from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { WorkQueue } from "../client/workqueue.ts";
import type { Component } from "../platform/component.ts";
import { errorMessage } from "../platform/errors.ts";
import { makePrivateDirectory } from "../platform/linux/private-directory.ts";
import { setDirectoryQuota } from "../platform/linux/project-quota.ts";
import { checkMountResponsive } from "../platform/linux/remote-mounts.ts";
import { type Logger, logger } from "../platform/log.ts";
import { removeTree } from "../platform/remove-tree.ts";
import {
  isOnNode,
  isProvisionedUnder,
  keepsData,
  quotaProjectId,
  shouldProvision,
  unsupportedReason,
  volumeFor,
} from "./core.ts";
import { adoptVolume, projectOfVolume } from "./quota.ts";
import {
  localPathVolumes,
  localVolumes,
  sharedPathVolumes,
  type VolumeType,
} from "./volume-types.ts";

export { PROVISIONER } from "./settings.ts";
export { LOCAL_PATH_ROOT, sharedPathVolumes } from "./volume-types.ts";

export interface ProvisionerOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The parent directory of the volumes. */
  root: string;
  /** Default: those of the default StorageClass. */
  type?: VolumeType;
  log?: Logger;
}

/** The volumes of one type, and their parent directory. */
interface Pool {
  type: VolumeType;
  root: string;
}

const pathIn = ({ type, root }: Pool, name: string, claim?: core.ObjectReference): string =>
  join(root, type.directoryName(name, claim));

const PATH_ANNOTATION = "kubun.dev/path";
const CLAIM_KEY_PREFIX = "claim ";
const VOLUME_KEY_PREFIX = "volume ";
const DELETED_KEY_PREFIX = "deleted ";

export class Provisioner implements Component {
  readonly name = "kubun-provisioner";
  readonly #options: ProvisionerOptions;
  readonly #ownPool: Pool;
  /** Where new volumes go. */
  #poolsInUse: readonly Pool[];
  /** Where volumes may be. */
  #pools: readonly Pool[];
  readonly #log: Logger;
  readonly #informers: InformerFactory;
  readonly #events: EventRecorder;
  readonly #queue: WorkQueue;
  /** The last state of released PVs that are gone, until their data is gone too. */
  readonly #deletedVolumes = new Map<string, core.PersistentVolume>();
  #synced = false;
  /** Read once, for its hostname label. */
  #node: core.Node | undefined;

  constructor(options: ProvisionerOptions) {
    this.#options = options;
    this.#ownPool = { type: options.type ?? localVolumes, root: options.root };
    this.#poolsInUse = [this.#ownPool];
    this.#pools = [this.#ownPool];
    this.#log = options.log ?? logger("kubun-provisioner");
    this.#informers = new InformerFactory(options.transport, { log: this.#log });
    this.#events = new EventRecorder(options.transport, {
      component: this.name,
      host: options.nodeName,
    });
    this.#queue = new WorkQueue(this.name, (key) => this.#reconcile(key), { log: this.#log });
  }

  async start(): Promise<void> {
    // Volumes are world-writable, so their parent must not be accessible.
    if (this.#ownPool.type.ownsRoot && existsSync(this.#options.root))
      makePrivateDirectory(this.#options.root);
    const claims = this.#informers.for(persistentVolumeClaims);
    const volumes = this.#informers.for(persistentVolumes);
    const enqueueClaim = (claim: core.PersistentVolumeClaim) =>
      this.#queue.add(CLAIM_KEY_PREFIX + keyOf(claim));
    claims.on({
      add: enqueueClaim,
      update: (_, claim) => enqueueClaim(claim),
      delete: ({ spec }) => this.#queue.add(VOLUME_KEY_PREFIX + (spec.volumeName ?? "")),
    });
    const enqueueVolume = (volume: core.PersistentVolume) =>
      this.#queue.add(VOLUME_KEY_PREFIX + volume.metadata.name);
    volumes.on({
      add: enqueueVolume,
      update: (_, volume) => enqueueVolume(volume),
      delete: (last, { stale }) => {
        // A stale copy may lack a change of the policy to Retain.
        if (stale || !shouldDelete(last)) return;
        this.#deletedVolumes.set(last.metadata.name!, last);
        this.#queue.add(DELETED_KEY_PREFIX + last.metadata.name);
      },
    });
    this.#informers.start();
    // Do not block other components: the node registers later, and the API server may be down.
    void this.#informers.synced().then(() => {
      this.#synced = true;
      this.#queue.start();
    });
  }

  /**
   * Makes this provisioner stand in for kind's local-path-provisioner, or no longer.
   * @param current the parent directory of new volumes
   * @param all the parent directories whose volumes are deleted with their PVCs
   * @param isShared whether every node has the same files in `current`
   */
  setLocalPathRoots(current: string | undefined, all: readonly string[], isShared = false): void {
    const poolOf = (root: string): Pool => ({
      type: isShared ? sharedPathVolumes : localPathVolumes,
      root,
    });
    this.#poolsInUse = current ? [this.#ownPool, poolOf(current)] : [this.#ownPool];
    this.#pools = [this.#ownPool, ...all.map(poolOf)];
    for (const claim of this.#informers.for(persistentVolumeClaims).lister.list())
      this.#queue.add(CLAIM_KEY_PREFIX + keyOf(claim));
    for (const { metadata } of this.#informers.for(persistentVolumes).lister.list())
      this.#queue.add(VOLUME_KEY_PREFIX + metadata.name);
  }

  notReady(): string | undefined {
    return (
      this.#informers.trouble ?? (this.#synced ? undefined : "waiting for the PVC cache to sync")
    );
  }

  async stop(): Promise<void> {
    await this.#queue.stop();
    await this.#informers.stop();
    await this.#events.stop();
  }

  async #reconcile(key: string): Promise<void> {
    if (key.startsWith(DELETED_KEY_PREFIX))
      return this.#deleteLeftData(key.slice(DELETED_KEY_PREFIX.length));
    if (key.startsWith(VOLUME_KEY_PREFIX)) {
      const volume = this.#informers
        .for(persistentVolumes)
        .lister.get(key.slice(VOLUME_KEY_PREFIX.length));
      const pool = volume && (await this.#poolOf(volume));
      if (!pool) return;
      if (shouldDelete(volume)) return this.#delete(pool, volume);
      if (keepsData(volume)) await this.#removeFinalizer(volume);
      await this.#annotatePath(pool, volume);
      return this.#adopt(pool, volume);
    }
    const claim = this.#informers
      .for(persistentVolumeClaims)
      .lister.get(key.slice(CLAIM_KEY_PREFIX.length));
    if (!claim) return;
    const pool = this.#poolsInUse.find(({ type }) =>
      shouldProvision(claim, this.#options.nodeName, type),
    );
    await (pool ? this.#provision(pool, claim) : this.#expand(claim));
  }

  /** A node may not write the PVs that other nodes mount, so the provisioner's pod does that. */
  #hasOnlyDirectories(pool: Pool): boolean {
    return pool.type.isShared === true && pool !== this.#ownPool;
  }

  /** Undefined if this provisioner did not create the volume. */
  async #poolOf(volume: core.PersistentVolume): Promise<Pool | undefined> {
    const { transport, nodeName } = this.#options;
    const pool = this.#pools.find(({ root, type }) => isProvisionedUnder(volume, root, type));
    if (!pool) return undefined;
    this.#node ??= await transport.get<core.Node>({ ...nodes, name: nodeName });
    return isOnNode(volume, this.#node) ? pool : undefined;
  }

  /** Annotates the PV with its real path after the data directory has moved. */
  async #annotatePath(pool: Pool, { metadata, spec }: core.PersistentVolume): Promise<void> {
    const path = pathIn(pool, metadata.name!, spec.claimRef);
    if ((metadata.annotations?.[PATH_ANNOTATION] ?? (spec.local ?? spec.hostPath)?.path) === path)
      return;
    const patch = { metadata: { annotations: { [PATH_ANNOTATION]: path } } };
    await this.#options.transport
      .patch({ ...persistentVolumes, name: metadata.name! }, "merge", patch)
      .catch(ignoreNotFound);
  }

  async #provision(pool: Pool, claim: core.PersistentVolumeClaim): Promise<void> {
    const { transport, nodeName } = this.#options;
    const ref = referenceTo(claim, persistentVolumeClaims);
    const name = storageClassOf(claim);
    const storageClass = await transport.get<storage.StorageClass>({ ...storageClasses, name });
    const unsupported = unsupportedReason(claim, storageClass, pool.type);
    if (unsupported !== undefined) {
      this.#events.event(
        ref,
        "Warning",
        "ProvisioningFailed",
        `failed to provision volume with StorageClass ${JSON.stringify(name)}: ${unsupported}`,
      );
      return;
    }
    const node = await transport.get<core.Node>({ ...nodes, name: nodeName });
    const path = pathIn(pool, volumeName(claim), ref);
    if (pool.type.ownsRoot) makePrivateDirectory(pool.root);
    await mkdir(path, { recursive: true, mode: 0o755 });
    // The pod may run as any user.
    await chmod(path, 0o777);
    if (this.#hasOnlyDirectories(pool)) return;
    const noQuotaReason = this.#setQuota(
      pool,
      volumeName(claim),
      claim.spec.resources?.requests?.storage ?? "0",
      quotaProjectId(volumeName(claim)),
    );
    try {
      await transport.create(
        persistentVolumes,
        volumeFor(claim, storageClass, node, path, pool.type),
      );
    } catch (error) {
      if (isAlreadyExists(error)) return;
      throw error;
    }
    this.#events.event(
      ref,
      "Normal",
      "ProvisioningSucceeded",
      `Successfully provisioned volume ${volumeName(claim)}`,
    );
    if (noQuotaReason !== undefined) this.#reportNoQuota(ref, noQuotaReason);
  }

  #reportNoQuota(claim: core.ObjectReference, reason: string): void {
    this.#events.event(
      claim,
      "Normal",
      "SizeNotEnforced",
      `The volume's size is not enforced, so it can fill the disk: ${reason}`,
    );
  }

  /** Sets the quota of a volume that was restored or cloned. */
  async #adopt(pool: Pool, { metadata, spec }: core.PersistentVolume): Promise<void> {
    if (!pool.type.ownsRoot) return;
    const path = pathIn(pool, metadata.name!);
    await checkMountResponsive(path);
    const bytes = toBytes(spec.capacity?.storage ?? "0");
    const reason = await adoptVolume(path, metadata.name!, bytes).catch(
      ({ message }: Error) => message,
    );
    if (reason !== undefined && spec.claimRef) this.#reportNoQuota(spec.claimRef, reason);
  }

  /** Sets the volume's disk quota. Returns the reason if that is not possible. */
  #setQuota(pool: Pool, volume: string, size: string, project?: number): string | undefined {
    if (!pool.type.ownsRoot) return undefined;
    const path = pathIn(pool, volume);
    try {
      return setDirectoryQuota(path, project ?? projectOfVolume(path, volume), toBytes(size));
    } catch (error) {
      this.#log.warn("Failed to set the volume's disk quota", { volume, err: error });
      return errorMessage(error);
    }
  }

  /** Deletes the data before the PV, so that the deletion is retried after a crash. */
  async #delete(pool: Pool, volume: core.PersistentVolume): Promise<void> {
    const { transport } = this.#options;
    const name = volume.metadata.name!;
    // Check the live PV, because deleting data on a stale cache cannot be undone.
    const live = await this.#liveVolume(name);
    if (!live || live.metadata.uid !== volume.metadata.uid || !shouldDelete(live)) return;
    if (isClaimed(live, this.#informers.for(persistentVolumeClaims).lister)) return;
    await this.#removeDirectory(pool, volume);
    if (this.#hasOnlyDirectories(pool) && !volume.spec.nodeAffinity) return;
    await this.#removeFinalizer(live);
    await transport
      .delete({ ...persistentVolumes, name }, { preconditions: { uid: live.metadata.uid } })
      .catch(ignoreNotFound);
    this.#log.info("Deleted volume", { volume: name });
  }

  /** After a conflict, the PV's change syncs it again. */
  async #removeFinalizer(volume: core.PersistentVolume): Promise<void> {
    if (!hasReclaimFinalizer(volume)) return;
    const { name, resourceVersion } = volume.metadata;
    const finalizers = volume.metadata.finalizers!.filter((each) => each !== RECLAIM_FINALIZER);
    const patch = { metadata: { finalizers, resourceVersion } };
    await this.#options.transport
      .patch({ ...persistentVolumes, name: name! }, "merge", patch)
      .catch((error: unknown) => isConflict(error) || ignoreNotFound(error));
  }

  /**
   * Without the finalizer, a PV that was deleted before its PVC vanishes
   * as soon as it is released, often before `#delete` gets to it.
   */
  async #deleteLeftData(name: string): Promise<void> {
    const last = this.#deletedVolumes.get(name);
    const pool = last && (await this.#poolOf(last));
    if (pool && !(await this.#isInUse(last))) await this.#removeDirectory(pool, last);
    this.#deletedVolumes.delete(name);
  }

  /** Asks the API server, because the cache may still have the PVC that was just deleted. */
  async #isInUse({ metadata, spec }: core.PersistentVolume): Promise<boolean> {
    if (await this.#liveVolume(metadata.name!)) return true;
    const { namespace, name } = spec.claimRef ?? {};
    if (!name) return false;
    const claim = await this.#options.transport
      .get<core.PersistentVolumeClaim>({ ...persistentVolumeClaims, namespace, name })
      .catch(ignoreNotFound);
    return claim?.spec.volumeName === metadata.name;
  }

  #liveVolume(name: string): Promise<core.PersistentVolume | undefined> {
    return this.#options.transport
      .get<core.PersistentVolume>({ ...persistentVolumes, name })
      .catch(ignoreNotFound);
  }

  async #removeDirectory(pool: Pool, { metadata, spec }: core.PersistentVolume): Promise<void> {
    const path = pathIn(pool, metadata.name!, spec.claimRef);
    await checkMountResponsive(path);
    if (existsSync(path)) this.#setQuota(pool, metadata.name!, "0");
    await removeTree(path);
  }

  /** Raises the quota of an expanded PVC, then updates the PV and the PVC's status. */
  async #expand(claim: core.PersistentVolumeClaim): Promise<void> {
    const volume = this.#informers.for(persistentVolumes).lister.get(claim.spec.volumeName ?? "");
    if (!volume || claim.status?.phase !== "Bound") return;
    const pool = await this.#poolOf(volume);
    if (!pool) return;
    const { transport } = this.#options;
    const size = expandedSize(claim, volume);
    if (size !== undefined) {
      await this.#adopt(pool, volume);
      this.#setQuota(pool, volume.metadata.name!, size);
    }
    const patch = (storage: string) => ({ capacity: { storage } });
    if (size !== undefined)
      await transport.patch({ ...persistentVolumes, name: volume.metadata.name! }, "merge", {
        spec: patch(size),
      });
    const capacity = size ?? volume.spec.capacity?.storage ?? "0";
    if (claim.status.capacity?.storage === capacity) return;
    const { namespace, name } = claim.metadata;
    const target = { ...persistentVolumeClaims, namespace, name: name!, subresource: "status" };
    await transport.patch(target, "merge", { status: patch(capacity) });
  }
}
