// VolumeBinding's filter: checks the node affinity of bound PVs, and finds PVs or capacity for
// WaitForFirstConsumer PVCs.
import type * as core from "../api/gen/core/v1.ts";
import { toValue } from "../api/quantity.ts";
import { pvcNameOf } from "../api/rules/pod-references.ts";
import {
  candidateVolumes,
  findVolume,
  isDelayBindingMode,
  storageClassOf,
  volumeAnnotations,
  volumeMatchesNode,
} from "../api/rules/volumes.ts";
import type { Profile } from "./framework/profile.ts";
import { type CapacityCheck, type CapacityListers, capacityCheckFor } from "./storage-capacity.ts";
import {
  type LimitListers,
  missingDrivers,
  type VolumeLimitFilter,
  volumeLimits,
} from "./volume-limits.ts";
import { inZoneOf } from "./volume-zone.ts";

type Claim = core.PersistentVolumeClaim;
type Volume = core.PersistentVolume;

export type StorageListers = LimitListers & CapacityListers;

/** An unbound WaitForFirstConsumer PVC. */
interface UnboundClaim {
  claim: Claim;
  candidates: Volume[];
  checkCapacity: CapacityCheck;
}

/** The PV to bind a PVC to. Without `volume`, the PV must be provisioned. */
export interface BindingInfo {
  claim: Claim;
  volume?: Volume;
  /** Bytes that are free where the volume is to be provisioned, if the driver publishes that. */
  capacity?: number;
}

/** Holds until the cache shows the binding, so that all pods with that PVC follow one choice. */
interface AssumedBinding {
  readonly node: string;
  /** Without it, the PV is provisioned for `node`. */
  readonly volume: Volume | undefined;
  /** The number of pods that wait for the binding. */
  waiting: number;
}

/** The requirements that a pod's PVCs place on nodes. */
export interface PodVolumes {
  /** Set if the pod is unschedulable on every node. */
  readonly preFilterReason?: string;
  /** Returns the reason if the node is rejected. */
  rejection(node: core.Node): string | undefined;
  /** Returns the PVC bindings that must complete before the pod can be bound to this node. */
  bindings(node: core.Node): BindingInfo[];
  /**
   * For each StorageClass, the bytes that the unbound PVCs request and the capacity available to
   * them on the node.
   */
  utilization(node: core.Node): { requested: number; capacity: number }[];
}

const REASON_NODE_CONFLICT = "node(s) didn't match PersistentVolume's node affinity";
const REASON_BIND_CONFLICT = "node(s) didn't find available persistent volumes to bind";
const REASON_NOT_ENOUGH_SPACE = "node(s) did not have enough free storage";
const REASON_ZONE_CONFLICT = "node(s) had no available volume zone";
const REASON_PV_NOT_EXIST =
  "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";

const unschedulable = (preFilterReason: string): PodVolumes => ({
  preFilterReason,
  rejection: () => preFilterReason,
  bindings: () => [],
  utilization: () => [],
});

export class Volumes {
  readonly #listers: StorageListers;
  /** The choices for PVCs that are being bound, by the PVC's UID. */
  readonly #assumed = new Map<string, AssumedBinding>();

  constructor(listers: StorageListers) {
    this.#listers = listers;
  }

  /** Returns undefined if the pod has no PVCs, or if none of `filters` checks them. */
  podVolumes(pod: core.Pod, filters: ReadonlySet<string>): PodVolumes | undefined {
    const checksZones = filters.has("VolumeZone");
    if (!checksZones && !filters.has("VolumeBinding")) return undefined;
    const checksAffinity = filters.has("VolumeBinding");
    const { namespace } = pod.metadata;
    const bound: Claim[] = [];
    const delayed: UnboundClaim[] = [];
    for (const volume of pod.spec.volumes ?? []) {
      const name = pvcNameOf(pod, volume);
      if (name === undefined) continue;
      const quoted = JSON.stringify(name);
      const claim = this.#listers.claims.get(`${namespace}/${name}`);
      if (!claim)
        return unschedulable(
          volume.ephemeral
            ? `waiting for ephemeral volume controller to create the persistentvolumeclaim ${quoted}`
            : `persistentvolumeclaim ${quoted} not found`,
        );
      if (claim.status?.phase === "Lost")
        return unschedulable(
          `persistentvolumeclaim ${quoted} bound to non-existent persistentvolume ${JSON.stringify(claim.spec.volumeName ?? "")}`,
        );
      if (claim.metadata.deletionTimestamp)
        return unschedulable(`persistentvolumeclaim ${quoted} is being deleted`);
      if (
        volume.ephemeral &&
        !claim.metadata.ownerReferences?.some((o) => o.controller && o.uid === pod.metadata.uid)
      )
        return unschedulable(
          `PVC ${namespace}/${name} was not created for pod ${namespace}/${pod.metadata.name} (pod is not owner)`,
        );
      if (
        claim.spec.volumeName &&
        claim.metadata.annotations?.[volumeAnnotations.bindCompleted] !== undefined
      )
        bound.push(claim);
      else if (
        !claim.spec.volumeName &&
        isDelayBindingMode(this.#listers.classes.get(storageClassOf(claim)))
      )
        delayed.push({
          claim,
          candidates: candidateVolumes(claim, this.#listers.volumes),
          checkCapacity: capacityCheckFor(claim, this.#listers),
        });
      else return unschedulable("pod has unbound immediate PersistentVolumeClaims");
    }
    if (bound.length + delayed.length === 0) return undefined;
    // The smallest first, so that a small claim leaves the large volumes to others.
    delayed.sort((a, b) => sizeOf(a.claim) - sizeOf(b.claim));
    return {
      rejection: (node) =>
        this.#checkBoundClaims(bound, node, checksAffinity, checksZones) ??
        this.#findMatchingVolumes(delayed, node).rejection,
      bindings: (node) => this.#findMatchingVolumes(delayed, node).chosen ?? [],
      utilization: (node) => utilizationOf(this.#findMatchingVolumes(delayed, node).chosen ?? []),
    };
  }

  #checkBoundClaims(
    claims: readonly Claim[],
    node: core.Node,
    checksAffinity: boolean,
    checksZones: boolean,
  ): string | undefined {
    for (const claim of claims) {
      const volume = this.#listers.volumes.get(claim.spec.volumeName!);
      if (!volume) return REASON_PV_NOT_EXIST;
      if (checksAffinity && !volumeMatchesNode(volume, node)) return REASON_NODE_CONFLICT;
      if (checksZones && !inZoneOf(volume, node)) return REASON_ZONE_CONFLICT;
    }
    return undefined;
  }

  /** Finds a PV for each PVC, or checks that one can be provisioned. */
  #findMatchingVolumes(
    claims: readonly UnboundClaim[],
    node: core.Node,
  ): { chosen?: BindingInfo[]; rejection?: string } {
    const chosen: BindingInfo[] = [];
    const excludedVolumes = new Set<string>();
    for (const { volume } of this.#assumed.values())
      if (volume) excludedVolumes.add(volume.metadata.name!);
    for (const { claim, candidates, checkCapacity } of claims) {
      const assumed = this.#assumed.get(claim.metadata.uid!);
      if (assumed?.volume) {
        if (!volumeMatchesNode(assumed.volume, node)) return { rejection: REASON_BIND_CONFLICT };
        const latest = this.#listers.volumes.get(assumed.volume.metadata.name!);
        chosen.push({ claim, volume: latest ?? assumed.volume });
        continue;
      }
      const selected =
        assumed?.node ?? claim.metadata.annotations?.[volumeAnnotations.selectedNode];
      // The volume is already being provisioned for another node.
      if (selected !== undefined && selected !== node.metadata.name)
        return { rejection: REASON_BIND_CONFLICT };
      const volume =
        selected === undefined && findVolume(claim, candidates, { node, excludedVolumes });
      if (volume) {
        excludedVolumes.add(volume.metadata.name!);
        chosen.push({ claim, volume });
        continue;
      }
      if (!this.#canProvision(claim, node)) return { rejection: REASON_BIND_CONFLICT };
      const found = checkCapacity(node);
      if (!found) return { rejection: REASON_NOT_ENOUGH_SPACE };
      chosen.push(found === true ? { claim } : { claim, capacity: toValue(found.capacity ?? "0") });
    }
    return { chosen };
  }

  #canProvision(claim: Claim, node: core.Node): boolean {
    const storageClass = this.#listers.classes.get(storageClassOf(claim));
    if (!storageClass || storageClass.provisioner === "kubernetes.io/no-provisioner") return false;
    const topologies = storageClass.allowedTopologies ?? [];
    const labels = node.metadata.labels ?? {};
    return (
      topologies.length === 0 ||
      topologies.some((t) =>
        (t.matchLabelExpressions ?? []).every(
          ({ key, values }) => labels[key] !== undefined && values.includes(labels[key]),
        ),
      )
    );
  }

  /** Returns the NodeVolumeLimits filter, or undefined if no limit applies to the pod's volumes. */
  volumeLimitFilter(
    pod: core.Pod,
    { enabledPlugins, gates }: Profile,
  ): VolumeLimitFilter | undefined {
    if (!enabledPlugins.filter.has("NodeVolumeLimits")) return undefined;
    const missing = gates.enabled("VolumeLimitScaling")
      ? missingDrivers(pod, this.#listers)
      : undefined;
    const attachLimits = volumeLimits(pod, this.#listers);
    return missing || attachLimits ? (at) => missing?.(at) ?? attachLimits?.(at) : undefined;
  }

  /**
   * Makes pods that are scheduled meanwhile leave these PVs alone, or follow the same choice if
   * they share a PVC. Dispose the result when the bindings have ended.
   */
  assume(bindings: readonly BindingInfo[], node: string): Disposable {
    const uids = bindings.map(({ claim, volume }) => {
      const uid = claim.metadata.uid!;
      const assumed = this.#assumed.get(uid) ?? { node, volume, waiting: 0 };
      assumed.waiting++;
      this.#assumed.set(uid, assumed);
      return uid;
    });
    return {
      [Symbol.dispose]: () => {
        for (const uid of uids)
          if (--this.#assumed.get(uid)!.waiting === 0) this.#assumed.delete(uid);
      },
    };
  }
}

const sizeOf = (claim: Claim): number => toValue(claim.spec.resources?.requests?.storage ?? "0");

/**
 * Computes the utilization of the matched PVs or, if there are none, of the capacity for
 * provisioning.
 */
function utilizationOf(chosen: readonly BindingInfo[]): ReturnType<PodVolumes["utilization"]> {
  const existing = chosen.filter(({ volume }) => volume);
  const counted =
    existing.length > 0 ? existing : chosen.filter(({ capacity }) => capacity !== undefined);
  return [...Map.groupBy(counted, ({ claim }) => storageClassOf(claim)).values()].map((all) => ({
    requested: all.reduce((sum, { claim }) => sum + sizeOf(claim), 0),
    capacity:
      all.at(-1)!.capacity ??
      all.reduce((sum, { volume }) => sum + toValue(volume!.spec.capacity?.storage ?? "0"), 0),
  }));
}

export const usesClaim = (pod: core.Pod, claim: Claim): boolean =>
  pod.metadata.namespace === claim.metadata.namespace &&
  (pod.spec.volumes ?? []).some((volume) => pvcNameOf(pod, volume) === claim.metadata.name);
