// Brings back the PersistentVolumes of a namespace's PVCs, and their data.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { SIMULATED_VOLUMES_DIR } from "../../api/rules/local-volumes.ts";
import { volumeMatchesNode } from "../../api/rules/volumes.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { persistentVolumeClaims, persistentVolumes, pods } from "../../client/resources.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { localPathVolumes } from "../../provisioner/volume-types.ts";
import { ownProvisioners } from "../adapt.ts";
import { forgetVolume, getVolume, replaceVolume } from "../delivery/deliver.ts";
import { onNode, placeVolume, usersOf } from "../delivery/placement.ts";
import type { VolumeList } from "../node-calls.ts";
import { provisionedDirectoryOf, withPathIn } from "../provisioned.ts";
import type { RunningCluster } from "../running-cluster.ts";
import {
  type ClaimDecision,
  type ClaimState,
  decideClaim,
  podsHolding,
  volumeForCreation,
} from "./claims.ts";
import type { SavedNamespace } from "./unpack.ts";

/** Milliseconds for a deletion to end, and for a PVC to be bound. */
export const SETTLE_TIMEOUT = 120_000;

export interface VolumePlan extends ClaimState {
  claim: core.PersistentVolumeClaim;
  decision: ClaimDecision;
  /** The PV as it will be. */
  volume: core.PersistentVolume;
  /** Set if a node needs the backup's data. */
  delivery?: { node: string; directory: string };
  /** Why the volume cannot be restored, with what to do. */
  obstacle?: string | undefined;
}

const obstacles: Partial<Record<ClaimDecision, string>> = {
  wait: "it or its PersistentVolume is still being deleted: try again once that has ended",
  superseded:
    "it exists and has another volume, which is not overwritten: to get the backup's data, delete the workload that uses it, then delete it, and try again",
  taken: "its PersistentVolume now belongs to another PVC",
  "no data":
    "the backup lacks its data: restore another backup, or pass --empty-volumes to start it empty",
};

const getClaim = ({ api }: RunningCluster, { metadata: { namespace, name } }: KubeObject) =>
  api
    .get<core.PersistentVolumeClaim>({ ...persistentVolumeClaims, namespace, name: name! })
    .catch(ignoreNotFound);

/** Whether the cluster's nodes have kind's directory of volumes in their own. */
const hasLocalPathVolumes = async ({ cluster }: RunningCluster, volume: core.PersistentVolume) =>
  provisionedDirectoryOf(volume, cluster) !== undefined &&
  (await ownProvisioners(cluster)).includes(localPathVolumes.provisioner);

/** The nodes and their volumes, which are listed once for all PVCs. */
class Listings {
  readonly #running: RunningCluster;
  #nodes: Promise<core.Node[]> | undefined;
  /** By node. */
  readonly #volumes = new Map<string, VolumeList>();

  constructor(running: RunningCluster) {
    this.#running = running;
  }

  nodes(): Promise<core.Node[]> {
    this.#nodes ??= this.#running.realNodes();
    return this.#nodes;
  }

  /** @param doubted a directory that may have been deleted since an earlier listing */
  async volumesOf(node: string, doubted: string | undefined): Promise<VolumeList> {
    const known = this.#volumes.get(node);
    if (known && !(doubted && known.names.includes(doubted))) return known;
    const list = await this.#running.listVolumes(node);
    this.#volumes.set(node, list);
    return list;
  }
}

async function planVolume(
  running: RunningCluster,
  listings: Listings,
  { objects, header }: SavedNamespace,
  claim: core.PersistentVolumeClaim,
  saved: core.PersistentVolume,
  isInBackup: (directory: string) => boolean,
): Promise<VolumePlan> {
  const liveClaim = await getClaim(running, claim);
  const liveVolume = await getVolume(running.api, saved.metadata.name!);
  const state = { claim, saved, liveClaim, liveVolume };
  const directory = provisionedDirectoryOf(saved, header.cluster);
  if (!directory) {
    const decision = decideClaim(state);
    return { ...state, decision, volume: saved, obstacle: obstacles[decision] };
  }
  if (saved.spec.hostPath && !(await hasLocalPathVolumes(running, saved)))
    return {
      ...state,
      decision: "keep",
      volume: saved,
      obstacle: "its volume is a kind cluster's: restore it into one of 'kubun kind'",
    };
  const nodes = await listings.nodes();
  const current = liveVolume ?? saved;
  const hasLostNode = !nodes.some((each) => volumeMatchesNode(current, each));
  // Finding the users reads every object, and they matter only for the choice of another node.
  const users = hasLostNode ? usersOf(saved, objects) : [];
  const { node, why } = placeVolume(current, users, nodes, running.ownNodes);
  const doubted = liveVolume ? undefined : directory;
  const list = node && (await listings.volumesOf(node.metadata.name!, doubted));
  const isOnNode = list?.names.includes(directory) ?? false;
  const provisioned = { hasData: isOnNode || isInBackup(directory), hasLostNode };
  const decision = decideClaim({ ...state, provisioned });
  const plan = { ...state, decision, volume: current, obstacle: obstacles[decision] };
  if (decision === "superseded" || decision === "taken") return plan;
  if (!node) {
    const advice = hasLostNode
      ? "join a machine for them"
      : `start it, or give it up with ${remedy("machines remove MACHINE")}`;
    return { ...plan, decision: "keep", obstacle: `${why}: ${advice}, and try again` };
  }
  const volume = withPathIn(onNode(decision === "recreate" ? saved : current, node), list!.dir);
  const delivery = isOnNode ? undefined : { node: node.metadata.name!, directory };
  return { ...plan, volume, delivery };
}

const isSimulated = ({ spec }: core.PersistentVolume): boolean =>
  (spec.hostPath ?? spec.local)?.path.startsWith(SIMULATED_VOLUMES_DIR) ?? false;

/** Says why waiting for a PVC's deletion is in vain, if it is. */
async function findHolders(
  { api }: RunningCluster,
  { liveClaim }: VolumePlan,
): Promise<string | undefined> {
  if (!liveClaim) return undefined;
  const { namespace } = liveClaim.metadata;
  const names = podsHolding(liveClaim, (await api.list<core.Pod>({ ...pods, namespace })).items);
  if (names.length === 0) return undefined;
  return `it is being deleted, but pods still use it: run 'kubectl -n ${namespace} delete pod ${names.join(" ")}', and try again`;
}

/**
 * Changes nothing. It waits for the deletion of the former objects.
 * @param isInBackup whether the backup has a volume's directory
 * @throws UsageError if a PVC that is gone cannot get its volume, because a StatefulSet would then
 *   start on a new one
 */
export async function planVolumes(
  running: RunningCluster,
  saved: SavedNamespace,
  claims: readonly core.PersistentVolumeClaim[],
  isInBackup: (directory: string) => boolean,
  { emptyVolumes, note }: { emptyVolumes: boolean; note(line: string): void },
): Promise<VolumePlan[]> {
  const plans: VolumePlan[] = [];
  let listings = new Listings(running);
  for (const claim of claims) {
    const volume = saved.volumes.get(claim.spec.volumeName ?? "");
    if (!volume) continue;
    let plan = await planVolume(running, listings, saved, claim, volume, isInBackup);
    const isSettled = async (): Promise<boolean> => {
      listings = new Listings(running);
      plan = await planVolume(running, listings, saved, claim, volume, isInBackup);
      return plan.decision !== "wait";
    };
    if (plan.decision === "wait") {
      const holders = await findHolders(running, plan);
      if (holders) plan.obstacle = holders;
      else {
        note(`Waiting for the deletion of the PVC ${claim.metadata.name} and its volume to end.`);
        await pollUntil(isSettled, { interval: 500, timeout: SETTLE_TIMEOUT });
      }
    }
    const mayBeEmpty = emptyVolumes || isSimulated(volume);
    const isAccepted =
      plan.decision === "superseded"
        ? mayBeEmpty
        : plan.decision === "no data" && mayBeEmpty && !plan.liveClaim;
    if (isAccepted) plan.obstacle = undefined;
    if (plan.obstacle && (!plan.liveClaim || plan.decision === "wait"))
      throw new UsageError(
        `nothing was restored, because of the PVC ${claim.metadata.name}: ${plan.obstacle}`,
      );
    plans.push(plan);
  }
  return plans;
}

/**
 * The PV comes before its data, because the provisioner deletes a directory whose PV is gone.
 * @param from the backup's data, if the plan has a delivery
 */
export async function restoreVolume(
  running: RunningCluster,
  { decision, volume, liveClaim, liveVolume, delivery, obstacle, claim }: VolumePlan,
  from: (directory: string) => string,
  note: (line: string) => void,
): Promise<void> {
  if (obstacle || decision === "no data" || decision === "superseded") return;
  const { api } = running;
  const reserved = volumeForCreation(volume, liveClaim);
  if (decision === "recreate") await forgetVolume(api, liveVolume!);
  if (decision === "rebind") {
    const { namespace, name } = claim.metadata;
    const claimRef = {
      namespace,
      name,
      uid: liveClaim?.metadata.uid ?? null,
      resourceVersion: null,
    };
    const { name: volumeName, resourceVersion } = liveVolume!.metadata;
    const patch = { metadata: { resourceVersion }, spec: { claimRef } };
    await api.patch({ ...persistentVolumes, name: volumeName! }, "merge", patch);
    reserved.spec.claimRef = { ...reserved.spec.claimRef, namespace, name };
  }
  await replaceVolume(api, reserved);
  if (delivery) {
    const { node, directory } = delivery;
    for (const line of await running.addVolume(node, { directory }, from(directory))) note(line);
  } else if (decision === "keep")
    note(
      `The PVC ${claim.metadata.name} keeps the data that it has, which an earlier run may have restored.`,
    );
  else
    note(
      `The PVC ${claim.metadata.name} is bound to its retained volume again, and gets no data from the backup.`,
    );
}

/** Returns the PVCs that are not bound in time. */
export async function unboundClaims(
  running: RunningCluster,
  claims: readonly core.PersistentVolumeClaim[],
): Promise<core.PersistentVolumeClaim[]> {
  const left = new Set(claims);
  const areBound = async (): Promise<boolean> => {
    for (const claim of left)
      if ((await getClaim(running, claim))?.status?.phase === "Bound") left.delete(claim);
    return left.size === 0;
  };
  await pollUntil(areBound, { interval: 200, timeout: SETTLE_TIMEOUT });
  return [...left];
}
