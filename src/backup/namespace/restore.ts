// Puts one namespace of a backup into a running cluster: its images, then its volumes, then its
// objects. It overwrites nothing, and a repeat finishes an interrupted run.
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { namespaces } from "../../client/resources.ts";
import { refersTo } from "../../cluster/images/needed.ts";
import { RESTORED_IMAGES_PREFIX, RESTORED_VOLUMES_DIR } from "../../cluster/model/layout.ts";
import { nodeHome, volumeNameOf, volumesDirOf } from "../../cluster/model/node-layout.ts";
import { writeSourceUse } from "../../cluster/model/source-use.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { removeDirIfEmpty, removeTree } from "../../platform/remove-tree.ts";
import { pollUntil, unlessAborted } from "../../platform/time/wait.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import { caOf, findOriginal } from "../restored.ts";
import type { RunningCluster } from "../running-cluster.ts";
import { decodeStoredObject } from "../separate.ts";
import { keepApart } from "../separation.ts";
import type { BackupPart } from "../state.ts";
import { syncFileSystem } from "../write-tree.ts";
import { Creator, titleOf } from "./create.ts";
import { findLackedImages, importLackedImages, type LackedImages } from "./images.ts";
import { LiveObjects } from "./live.ts";
import { inCreationOrder, isClaim, UNFINISHED_LABEL } from "./objects.ts";
import { nameOf, type Selection, select } from "./selection.ts";
import { type Choice, type SavedNamespace, type Unpacked, unpackNamespace } from "./unpack.ts";
import {
  planVolumes,
  restoreVolume,
  SETTLE_TIMEOUT,
  unboundClaims,
  type VolumePlan,
} from "./volumes.ts";

export interface NamespaceOptions {
  name: string;
  /** The objects that the user has named, as TYPE/NAME. */
  objects: readonly string[];
  /** Also restores every other object that the namespace lacks. */
  all: boolean;
  dryRun: boolean;
  /** The value of `shareFlag`. */
  share: readonly string[];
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
  /** Set if nothing was changed, because the namespace exists and nothing was asked for. */
  isListing: boolean;
  /** What was restored, or would be. Volumes are named after their PVCs. */
  objects: string[];
  volumes: string[];
  images: string[];
  /** The missing objects outside the namespace that it needs, and that were not named. */
  unasked: KubeObject[];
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

/** The header lists only the images of the machine that took the backup. */
function mayHaveImages(top: string, { header }: SavedNamespace, lacked: LackedImages): boolean {
  const held = top.startsWith(`${RESTORED_IMAGES_PREFIX}0`) ? undefined : header.images?.held;
  return lacked.keys().some((name) => held?.some((each) => refersTo(name, each)) ?? true);
}

/** Protects the backup's cluster, if that is another one on this machine. It edits the objects. */
async function keepFromSource(
  { dir, cluster }: RunningCluster,
  { header, ca, stored, volumes, outside }: SavedNamespace,
  objects: readonly KubeObject[],
  options: NamespaceOptions,
): Promise<void> {
  const { id } = header.cluster;
  if (id === cluster.id || cluster.runtime === "none") return;
  // Of the clusters that were restored from one that is gone, none is the other's source.
  const source = findOriginal(id, ca === caOf(dir.path) ? undefined : ca);
  if (!source) return;
  const bound = objects.filter(isClaim).flatMap(({ spec }) => volumes.get(spec.volumeName!) ?? []);
  const copies = await keepApart(
    [...objects, ...bound].map((object) => stored.get(object)!),
    header.cluster,
    { source, copy: dir.path },
    {
      ...options,
      share: [...options.share, ...(cluster.isolateNodes ? ["ports"] : [])],
      namespace: options.name,
      otherServices: outside.filter(({ kind }) => kind === "Service") as core.Service[],
    },
  );
  for (const [i, object] of objects.entries())
    Object.assign(object, decodeStoredObject(copies[i]!));
}

/** @throws UsageError for a named object that would stay as it is */
function checkMissing({ named, missing }: Selection, plans: readonly VolumePlan[]): void {
  for (const object of named) {
    const plan = plans.find(({ claim }) => claim === object);
    if (missing.has(object) || (plan?.delivery && !plan.obstacle)) continue;
    const why =
      plan?.obstacle ??
      "it exists, and is not overwritten: delete it first, and for a PVC its workload";
    throw new UsageError(`nothing was restored, because of ${nameOf(object)}: ${why}`);
  }
}

/** Creates the volumes and the objects. Returns what was not restored, and why. */
async function create(
  running: RunningCluster,
  creator: Creator,
  { pathOf }: Unpacked,
  namespace: KubeObject | undefined,
  { chosen, named }: Selection,
  plans: readonly VolumePlan[],
  note: (line: string) => void,
): Promise<string[]> {
  for (const plan of plans) await restoreVolume(running, plan, (each) => pathOf(each)!, note);
  const emptied = plans.filter((plan) => plan.decision === "no data" && !plan.obstacle);
  for (const { claim } of emptied) {
    claim.spec.volumeName = undefined;
    note(`The PVC ${claim.metadata.name} gets a new, empty volume.`);
  }
  await creator.createAll(namespace, inCreationOrder(chosen), named);
  const expected = plans
    .filter(({ obstacle, claim }) => !obstacle && !creator.failures.has(claim))
    .filter(({ decision }) => decision !== "no data" && decision !== "superseded");
  const unbound = await unboundClaims(
    running,
    expected.map(({ claim }) => claim),
  );
  return [
    ...Array.from(creator.failures, ([object, { message }]) => `${titleOf(object)}: ${message}`),
    ...unbound.map((claim) => `${titleOf(claim)}: it is not bound yet; its Events say why`),
  ];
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
  const live = new LiveObjects(running.api, name);
  const namespace = await running.api.get({ ...namespaces, name }).catch(ignoreNotFound);
  let isListing = false;
  let selection!: Selection;
  let lacked!: LackedImages;
  const plan = async (saved: SavedNamespace, has: (directory: string) => boolean) => {
    // A PVC that cannot come back must not end the list.
    const claims = selection.chosen.filter((each) => !isListing || !selection.missing.has(each));
    const plans = await planVolumes(running, saved, claims.filter(isClaim), has, options);
    checkMissing(selection, plans);
    return plans;
  };
  const choose = async (saved: SavedNamespace): Promise<Choice> => {
    // The label of a namespace that comes back whole says from which backup.
    const mark = `${Date.parse(saved.header.takenAt)}`;
    const hasNames = options.objects.length > 0;
    const all = options.all || !hasNames;
    const isWhole = !namespace || namespace.metadata.labels?.[UNFINISHED_LABEL] === mark;
    const { metadata } = saved.namespace;
    if (all) metadata.labels = { ...metadata.labels, [UNFINISHED_LABEL]: mark };
    isListing = !isWhole && !hasNames && !options.all;
    selection = await select(saved, live, options.objects, all);
    lacked = await findLackedImages(selection.chosen, options.nodes);
    const plans = await plan(saved, () => saved.header.hasVolumes);
    if (isListing || options.dryRun) return { volumes: new Set(), wantsImages: () => false };
    return {
      volumes: new Set(plans.flatMap(({ delivery }) => delivery?.directory ?? [])),
      wantsImages: (top) => mayHaveImages(top, saved, lacked),
    };
  };
  const unpacked = await unpackNamespace(parts, name, staging, (saved) =>
    unlessAborted(choose(saved), signal),
  );
  const { saved, contents } = unpacked;
  const { hasVolumes, volumes: inventory, takenAt } = saved.header;
  const dryRun = isListing || options.dryRun;
  const hasData = (directory: string): boolean =>
    dryRun
      ? hasVolumes && (!inventory || contents.volumes.has(volumeNameOf(directory)))
      : unpacked.pathOf(directory) !== undefined;
  const plans = await plan(saved, hasData);
  const deliveries = plans.filter(({ delivery }) => delivery && hasData(delivery.directory));
  const missing = inCreationOrder([...selection.missing]).flat();
  for (const line of unpacked.notes) note(line);
  // What was recorded for an earlier namespace of this name no longer holds.
  if (!namespace && !dryRun) writeSourceUse(running.dir.path, undefined, name);
  if (!isListing) await keepFromSource(running, saved, missing, options);
  const newVolumes = plans
    .filter(({ decision }) => decision === "create" || decision === "recreate")
    .map(({ volume }) => nameOf(volume));
  const result: NamespaceResult = {
    takenAt,
    isListing,
    objects: [...newVolumes, ...(namespace ? [] : [`namespace/${name}`]), ...missing.map(nameOf)],
    volumes: deliveries.map(({ claim }) => nameOf(claim)),
    images: [...lacked.keys()].filter((image) =>
      contents.images.some((each) => refersTo(image, each)),
    ),
    unasked: selection.unasked,
    existing: 0,
    problems: [
      ...saved.undecodable.map((key) => `${key}: it cannot be decoded`),
      ...plans.flatMap(({ claim, obstacle }) => (obstacle ? `${titleOf(claim)}: ${obstacle}` : [])),
    ],
  };
  if (dryRun) return result;

  result.images = await importLackedImages(staging, lacked);
  if (deliveries.length > 0) syncFileSystem(dirname(staging));
  const creator = new Creator(live, saved.definitions, note);
  // Named objects do not finish a namespace that has begun to come back whole.
  const liveMark = namespace?.metadata.labels?.[UNFINISHED_LABEL] ?? "true";
  const isLeft = liveMark !== "true" && !options.all && options.objects.length > 0;
  const own = isLeft ? undefined : saved.namespace;
  result.problems.push(...(await create(running, creator, unpacked, own, selection, plans, note)));
  result.objects = [...newVolumes, ...Array.from(creator.restored, nameOf)];
  return { ...result, existing: creator.existing.size };
}
