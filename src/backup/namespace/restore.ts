// Puts one namespace of a backup into a running cluster: its images, then its volumes, then its
// objects. It overwrites nothing, and a repeat finishes an interrupted run.
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { groupKindOf } from "../../api/rules/references/objects.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { namespaces } from "../../client/resources.ts";
import { refersTo } from "../../cluster/images/needed.ts";
import { RESTORED_IMAGES_PREFIX, RESTORED_VOLUMES_DIR } from "../../cluster/model/layout.ts";
import { nodeHome, volumesDirOf } from "../../cluster/model/node-layout.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { removeDirIfEmpty, removeTree } from "../../platform/remove-tree.ts";
import { pollUntil, unlessAborted } from "../../platform/time/wait.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import type { RunningCluster } from "../running-cluster.ts";
import type { BackupPart } from "../state.ts";
import { syncFileSystem } from "../write-tree.ts";
import { Creator, titleOf } from "./create.ts";
import { findLackedImages, importLackedImages, type LackedImages } from "./images.ts";
import { inCreationOrder } from "./objects.ts";
import { type Choice, type SavedNamespace, unpackNamespace } from "./unpack.ts";
import { planVolumes, restoreVolume, SETTLE_TIMEOUT, unboundClaims } from "./volumes.ts";

export interface NamespaceOptions {
  name: string;
  /** Lets the PVCs whose data the backup lacks get new volumes. */
  emptyVolumes: boolean;
  /** The image stores of the nodes that can be reached. */
  nodes: readonly NodeImages[];
  /** Ends what waits for the cluster while the backup is being read. */
  signal: AbortSignal;
  note(line: string): void;
}

export interface NamespaceResult {
  takenAt: string;
  objects: number;
  volumes: number;
  images: number;
  /** The objects that exist, and were left as they are. */
  existing: number;
  /** What was not restored, and why. */
  problems: string[];
}

/** A directory from which a volume reaches this machine's first node by a rename. */
async function openStaging({ dir, cluster, ownNodes }: RunningCluster, held: AsyncDisposableStack) {
  const hasNode = ownNodes.length > 0;
  const parent = hasNode ? volumesDirOf(nodeHome(dir, cluster, 0)) : dir.file(RESTORED_VOLUMES_DIR);
  makePrivateDirectory(parent);
  if (!hasNode) held.defer(() => removeDirIfEmpty(parent));
  if (!held.use(tryLockDirectory(parent)))
    throw new UsageError("another namespace is being restored: try again once that has ended");
  const staging = join(parent, ".restoring");
  await removeTree(staging);
  mkdirSync(staging, { mode: 0o700 });
  return held.adopt(staging, removeTree);
}

async function waitForDeletion({ api }: RunningCluster, { name, note }: NamespaceOptions) {
  const isSettled = async (): Promise<boolean> => {
    const live = await api.get({ ...namespaces, name }).catch(ignoreNotFound);
    return !live?.metadata.deletionTimestamp;
  };
  if (await isSettled()) return;
  note(`Waiting for the deletion of the namespace ${name} to end.`);
  if (!(await pollUntil(isSettled, { interval: 500, timeout: SETTLE_TIMEOUT })))
    throw new UsageError(
      `the namespace ${name} is still being deleted: 'kubectl describe namespace ${name}' shows what holds it`,
    );
}

const isClaim = (object: KubeObject): object is core.PersistentVolumeClaim =>
  groupKindOf(object) === "/PersistentVolumeClaim";

const claimsOf = ({ objects }: SavedNamespace): core.PersistentVolumeClaim[] =>
  inCreationOrder(objects).flat().filter(isClaim);

/** The header lists only the images of the machine that took the backup. */
function mayHaveImages(top: string, { header }: SavedNamespace, lacked: LackedImages): boolean {
  const held = top.startsWith(`${RESTORED_IMAGES_PREFIX}0`) ? undefined : header.images?.held;
  return lacked.keys().some((name) => held?.some((each) => refersTo(name, each)) ?? true);
}

/** @throws UsageError before it has changed anything */
export async function restoreNamespace(
  parts: AsyncIterable<BackupPart>,
  running: RunningCluster,
  options: NamespaceOptions,
): Promise<NamespaceResult> {
  const { name, signal, note } = options;
  await using held = new AsyncDisposableStack();
  const staging = await openStaging(running, held);
  await waitForDeletion(running, options);
  let lacked: LackedImages = new Map();
  const choose = async (saved: SavedNamespace): Promise<Choice> => {
    lacked = await findLackedImages(saved.objects, options.nodes);
    const mayHave = (): boolean => saved.header.hasVolumes;
    const plans = await planVolumes(running, saved, claimsOf(saved), mayHave, options);
    return {
      volumes: new Set(plans.flatMap(({ delivery }) => delivery?.directory ?? [])),
      wantsImages: (top) => mayHaveImages(top, saved, lacked),
    };
  };
  const { saved, pathOf, notes } = await unpackNamespace(parts, name, staging, (saved) =>
    unlessAborted(choose(saved), signal),
  );
  const isUnpacked = (directory: string): boolean => pathOf(directory) !== undefined;
  const plans = await planVolumes(running, saved, claimsOf(saved), isUnpacked, options);
  for (const line of notes) note(line);

  const images = await importLackedImages(staging, lacked);
  const deliveries = plans.filter(({ delivery }) => delivery && isUnpacked(delivery.directory));
  if (deliveries.length > 0) syncFileSystem(dirname(staging));
  for (const plan of plans) await restoreVolume(running, plan, (each) => pathOf(each)!, note);
  const emptied = plans.filter((plan) => plan.decision === "no data" && !plan.obstacle);
  for (const { claim } of emptied) {
    claim.spec.volumeName = undefined;
    note(`The PVC ${claim.metadata.name} gets a new, empty volume.`);
  }

  const creator = new Creator(running.api, name, saved.definitions, note);
  await creator.createAll(saved.namespace, inCreationOrder(saved.objects));
  const expected = plans
    .filter(({ obstacle, claim }) => !obstacle && !creator.failures.has(claim))
    .filter(({ decision }) => decision !== "no data" && decision !== "superseded");
  const unbound = await unboundClaims(
    running,
    expected.map(({ claim }) => claim),
  );
  return {
    takenAt: saved.header.takenAt,
    objects: creator.restored.size,
    volumes: deliveries.length,
    images: images.length,
    existing: creator.existing.size,
    problems: [
      ...saved.undecodable.map((key) => `${key}: it cannot be decoded`),
      ...plans.flatMap(({ claim, obstacle }) => (obstacle ? `${titleOf(claim)}: ${obstacle}` : [])),
      ...Array.from(creator.failures, ([object, { message }]) => `${titleOf(object)}: ${message}`),
      ...unbound.map((claim) => `${titleOf(claim)}: it is not bound yet; its Events say why`),
    ],
  };
}
