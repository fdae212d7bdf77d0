// Pods whose claims tie them to nodes (upstream's VolumeBinding): volumes that
// exist reach some nodes only, and those of late binding are chosen with the node.
import type * as core from "../api/gen/core/v1.ts";
import { toValue } from "../api/quantity.ts";
import { claimOf } from "../api/rules/pod-references.ts";
import { bindsLate, findVolume, reachesNode, storageClassOf, volumeAnnotations, volumesFor } from "../api/rules/volumes.ts";
import type { Profile } from "./framework/profile.ts";
import { type CapacityListers, type Room, roomFor } from "./storage-capacity.ts";
import { type LimitListers, type Limits, missingDrivers, volumeLimits } from "./volume-limits.ts";
import { inZoneOf } from "./volume-zone.ts";

type Claim = core.PersistentVolumeClaim;
type Volume = core.PersistentVolume;

export type StorageListers = LimitListers & CapacityListers;

/** A claim that gets its volume with the node. */
interface Unbound {
  claim: Claim;
  candidates: Volume[];
  room: Room;
}

/** Has no volume yet: one that exists, or one that a provisioner is to make for the node. */
export interface Late {
  claim: Claim;
  volume?: Volume;
  /** Bytes that are free where the volume is to be provisioned, if the driver publishes that. */
  capacity?: number;
}

/** What a pod's claims ask of a node. */
export interface VolumeNeeds {
  /** Why no node will do for now. */
  readonly everywhere?: string;
  /** Why this one won't. */
  refusal(node: core.Node): string | undefined;
  /** What has to be bound before the pod, on a node that was not refused. */
  late(node: core.Node): Late[];
  /** For each storage class, the bytes that the unbound claims request, and those that the node offers them. */
  utilization(node: core.Node): { requested: number; capacity: number }[];
}

const CONFLICT = "node(s) didn't match PersistentVolume's node affinity";
const NONE_FREE = "node(s) didn't find available persistent volumes to bind";
const NO_ROOM = "node(s) did not have enough free storage";
const OTHER_ZONE = "node(s) had no available volume zone";
const GONE = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";

const impossible = (everywhere: string): VolumeNeeds => ({ everywhere, refusal: () => everywhere, late: () => [], utilization: () => [] });

export class Volumes {
  readonly #listers: StorageListers;
  /** Volumes chosen for pods on their way, by name, until the cache shows whose they are. */
  readonly #reserved = new Map<string, string>();

  constructor(listers: StorageListers) {
    this.#listers = listers;
  }

  /** Undefined for a pod without claims, and where none of these `filters` looks at them. */
  needs(pod: core.Pod, filters: ReadonlySet<string>): VolumeNeeds | undefined {
    const zones = filters.has("VolumeZone");
    if (!zones && !filters.has("VolumeBinding")) return undefined;
    const reach = filters.has("VolumeBinding");
    const { namespace } = pod.metadata;
    const bound: Claim[] = [];
    const late: Unbound[] = [];
    for (const volume of pod.spec.volumes ?? []) {
      const name = claimOf(pod, volume);
      if (name === undefined) continue;
      const quoted = JSON.stringify(name);
      const claim = this.#listers.claims.get(`${namespace}/${name}`);
      if (!claim)
        return impossible(
          volume.ephemeral
            ? `waiting for ephemeral volume controller to create the persistentvolumeclaim ${quoted}`
            : `persistentvolumeclaim ${quoted} not found`,
        );
      if (claim.status?.phase === "Lost")
        return impossible(
          `persistentvolumeclaim ${quoted} bound to non-existent persistentvolume ${JSON.stringify(claim.spec.volumeName ?? "")}`,
        );
      if (claim.metadata.deletionTimestamp) return impossible(`persistentvolumeclaim ${quoted} is being deleted`);
      if (volume.ephemeral && !claim.metadata.ownerReferences?.some((o) => o.controller && o.uid === pod.metadata.uid))
        return impossible(`PVC ${namespace}/${name} was not created for pod ${namespace}/${pod.metadata.name} (pod is not owner)`);
      if (claim.spec.volumeName && claim.metadata.annotations?.[volumeAnnotations.bindCompleted] !== undefined) bound.push(claim);
      else if (!claim.spec.volumeName && bindsLate(this.#listers.classes.get(storageClassOf(claim))))
        late.push({ claim, candidates: volumesFor(claim, this.#listers.volumes), room: roomFor(claim, this.#listers) });
      else return impossible("pod has unbound immediate PersistentVolumeClaims");
    }
    if (bound.length + late.length === 0) return undefined;
    // The smallest first, so that a small claim leaves the large volumes to others.
    late.sort((a, b) => sizeOf(a.claim) - sizeOf(b.claim));
    return {
      refusal: (node) => this.#bound(bound, node, reach, zones) ?? this.#choose(late, node).refusal,
      late: (node) => this.#choose(late, node).chosen ?? [],
      utilization: (node) => utilizationOf(this.#choose(late, node).chosen ?? []),
    };
  }

  #bound(claims: readonly Claim[], node: core.Node, reach: boolean, zones: boolean): string | undefined {
    for (const claim of claims) {
      const volume = this.#listers.volumes.get(claim.spec.volumeName!);
      if (!volume) return GONE;
      if (reach && !reachesNode(volume, node)) return CONFLICT;
      if (zones && !inZoneOf(volume, node)) return OTHER_ZONE;
    }
    return undefined;
  }

  /** A volume for each claim, or word that one can be made; or why there is neither. */
  #choose(claims: readonly Unbound[], node: core.Node): { chosen?: Late[]; refusal?: string } {
    const chosen: Late[] = [];
    const taken = new Set(this.#reserved.keys());
    for (const { claim, candidates, room } of claims) {
      const selected = claim.metadata.annotations?.[volumeAnnotations.selectedNode];
      // A provisioner is at work for another node.
      if (selected !== undefined && selected !== node.metadata.name) return { refusal: NONE_FREE };
      const volume = findVolume(claim, candidates, { node, taken });
      if (volume) {
        taken.add(volume.metadata.name!);
        chosen.push({ claim, volume });
        continue;
      }
      if (!this.#canBeMade(claim, node)) return { refusal: NONE_FREE };
      const found = room(node);
      if (!found) return { refusal: NO_ROOM };
      chosen.push(found === true ? { claim } : { claim, capacity: toValue(found.capacity ?? "0") });
    }
    return { chosen };
  }

  #canBeMade(claim: Claim, node: core.Node): boolean {
    const storageClass = this.#listers.classes.get(storageClassOf(claim));
    if (!storageClass || storageClass.provisioner === "kubernetes.io/no-provisioner") return false;
    const topologies = storageClass.allowedTopologies ?? [];
    const labels = node.metadata.labels ?? {};
    return (
      topologies.length === 0 ||
      topologies.some((t) =>
        (t.matchLabelExpressions ?? []).every(({ key, values }) => labels[key] !== undefined && values.includes(labels[key])),
      )
    );
  }

  /** Undefined where nothing limits the volumes of the pod. */
  limits(pod: core.Pod, { on, gates }: Profile): Limits | undefined {
    if (!on.filter.has("NodeVolumeLimits")) return undefined;
    const missing = gates.enabled("VolumeLimitScaling") ? missingDrivers(pod, this.#listers) : undefined;
    const full = volumeLimits(pod, this.#listers);
    return missing || full ? (at) => missing?.(at) ?? full?.(at) : undefined;
  }

  /** Keeps what a pod is to get from others that are placed meanwhile. */
  reserve(pod: string, late: readonly Late[]): void {
    for (const { volume } of late) if (volume) this.#reserved.set(volume.metadata.name!, pod);
  }

  release(pod: string): void {
    for (const [name, holder] of this.#reserved) if (holder === pod) this.#reserved.delete(name);
  }
}

const sizeOf = (claim: Claim): number => toValue(claim.spec.resources?.requests?.storage ?? "0");

/** Existing volumes count if there are any, else the capacity for new ones. */
function utilizationOf(chosen: readonly Late[]): ReturnType<VolumeNeeds["utilization"]> {
  const existing = chosen.filter(({ volume }) => volume);
  const counted = existing.length > 0 ? existing : chosen.filter(({ capacity }) => capacity !== undefined);
  return [...Map.groupBy(counted, ({ claim }) => storageClassOf(claim)).values()].map((all) => ({
    requested: all.reduce((sum, { claim }) => sum + sizeOf(claim), 0),
    capacity: all.at(-1)!.capacity ?? all.reduce((sum, { volume }) => sum + toValue(volume!.spec.capacity?.storage ?? "0"), 0),
  }));
}

/** Whether the pod uses the claim. */
export const usesClaim = (pod: core.Pod, claim: Claim): boolean =>
  pod.metadata.namespace === claim.metadata.namespace &&
  (pod.spec.volumes ?? []).some((volume) => claimOf(pod, volume) === claim.metadata.name);
