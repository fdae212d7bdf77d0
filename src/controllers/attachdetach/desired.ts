// The volumes that each node's pods need (upstream's desired state of the world).
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { isDoneWithVolumes } from "../../api/rules/pods.ts";
import type { Informer } from "../../client/informer.ts";
import {
  csiDrivers,
  keyOf,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
} from "../../client/resources.ts";
import type { ControllerContext } from "../framework/context.ts";
import { isControlledBy } from "../framework/controller-ref-manager.ts";
import { podsByNode } from "../framework/pods-by-node.ts";
import type { VolumeToAttach } from "./core.ts";
import { attachmentName } from "./names.ts";

const BY_CLAIM = "attached claims";

const claimsOf = (pod: core.Pod): string[] =>
  (pod.spec.volumes ?? []).flatMap((volume) => {
    const claim = pvcNameOf(pod, volume);
    return claim ? [`${pod.metadata.namespace}/${claim}`] : [];
  });

export class DesiredVolumes {
  readonly #pods: Informer<core.Pod>;
  readonly #claims: Informer<core.PersistentVolumeClaim>;
  readonly #volumes: Informer<core.PersistentVolume>;
  readonly #drivers: Informer<storage.CSIDriver>;
  /**
   * The PVs of each pod, by its UID and the volume's name. A pod keeps them if someone removes the
   * PV or the PVC by force.
   */
  readonly #resolved = new Map<string, Map<string, core.PersistentVolume>>();

  /** @param changed is called with each node whose volumes may have changed */
  constructor(informers: ControllerContext["informers"], changed: (node: string) => void) {
    this.#drivers = informers.for(csiDrivers);
    this.#claims = informers.for(persistentVolumeClaims);
    this.#volumes = informers.for(persistentVolumes);
    this.#pods = informers
      .for(pods)
      .addIndex(podsByNode.name, podsByNode.values)
      .addIndex(BY_CLAIM, claimsOf);
    const onPod = (pod: core.Pod): void => {
      if (pod.spec.nodeName && claimsOf(pod).length > 0) changed(pod.spec.nodeName);
    };
    this.#pods.on({
      add: onPod,
      update: (_, pod) => onPod(pod),
      delete: (pod) => {
        this.#resolved.delete(pod.metadata.uid!);
        onPod(pod);
      },
    });
    const onClaim = (key: string): void => this.#pods.lister.byIndex(BY_CLAIM, key).forEach(onPod);
    this.#claims.on({
      add: (claim) => onClaim(keyOf(claim)),
      update: (_, claim) => onClaim(keyOf(claim)),
    });
    const onVolume = ({ spec: { claimRef, csi } }: core.PersistentVolume): void => {
      if (csi && claimRef) onClaim(`${claimRef.namespace}/${claimRef.name}`);
    };
    this.#volumes.on({ add: onVolume, update: (_, volume) => onVolume(volume) });
    // A CSIDriver decides whether its volumes need attachments.
    const onDriver = (): void => {
      for (const claim of this.#pods.indexValues(BY_CLAIM)) onClaim(claim);
    };
    this.#drivers.on({ add: onDriver, delete: onDriver });
  }

  /** The attachable volumes, by the names of their attachments. */
  of(node: string): Map<string, VolumeToAttach> {
    const desired = new Map<string, VolumeToAttach>();
    for (const pod of this.#pods.lister.byIndex(podsByNode.name, node)) {
      if (isDoneWithVolumes(pod)) continue;
      for (const source of pod.spec.volumes ?? []) {
        const volume = this.#resolve(pod, source);
        const csi = volume?.spec.csi;
        if (!csi || this.#drivers.lister.get(csi.driver)?.spec.attachRequired === false) continue;
        const name = attachmentName(csi, node);
        const entry = desired.get(name) ?? { volume, csi, pods: [] };
        if (entry.pods.at(-1) !== pod) entry.pods.push(pod);
        desired.set(name, entry);
      }
    }
    return desired;
  }

  #resolve(pod: core.Pod, source: core.Volume): core.PersistentVolume | undefined {
    const uid = pod.metadata.uid!;
    const volume = this.#boundVolume(pod, source);
    if (!volume?.spec.csi) return this.#resolved.get(uid)?.get(source.name);
    this.#resolved.getOrInsertComputed(uid, () => new Map()).set(source.name, volume);
    return volume;
  }

  /** Anyone can name another's PV in a PVC, or another's PVC by the name of an ephemeral volume. */
  #boundVolume(pod: core.Pod, source: core.Volume): core.PersistentVolume | undefined {
    const name = pvcNameOf(pod, source);
    const claim = name ? this.#claims.lister.get(`${pod.metadata.namespace}/${name}`) : undefined;
    if (claim?.status?.phase !== "Bound") return undefined;
    if (source.ephemeral && !isControlledBy(claim, pod)) return undefined;
    const volume = this.#volumes.lister.get(claim.spec.volumeName ?? "");
    return volume?.spec.claimRef?.uid === claim.metadata.uid ? volume : undefined;
  }
}
