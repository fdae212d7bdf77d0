// Tracks which pod of a simulated node holds each ReadWriteOncePod PVC.

import type * as core from "../../api/gen/core/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { usedVolumes } from "../../pod/volumes.ts";

const claimKey = (pod: core.Pod, claim: string): string =>
  `${pod.spec.nodeName}/${pod.metadata.namespace}/${claim}`;

const claimKeysOf = (pod: core.Pod): string[] =>
  usedVolumes(pod).flatMap((volume) => {
    const claim = pvcNameOf(pod, volume);
    return claim === undefined ? [] : [claimKey(pod, claim)];
  });

const hasRunContainer = ({ status }: core.Pod): boolean =>
  [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
    ({ state, lastState }) => state?.running || state?.terminated || lastState?.terminated,
  );

export class ExclusiveClaims {
  /** Pod UIDs by `claimKey`. Statuses alone would let two pods start before either is written. */
  readonly #holders = new Map<string, string | undefined>();
  readonly #podsOn: (node: string) => core.Pod[];

  constructor(podsOn: (node: string) => core.Pod[]) {
    this.#podsOn = podsOn;
  }

  /** Reserves the PVC for the pod. Returns false if another pod of its node holds it. */
  reserve(pod: core.Pod, claim: string): boolean {
    const key = claimKey(pod, claim);
    const { uid } = pod.metadata;
    if (!this.#holders.has(key)) {
      const users = this.#podsOn(pod.spec.nodeName!).filter(
        (other) => !isTerminal(other) && claimKeysOf(other).includes(key),
      );
      // After a restart of the cluster, a new pod may be synced before the one that runs.
      const holder =
        users.find(hasRunContainer) ?? users.find(({ metadata }) => metadata.uid === uid);
      // The pod ended during its sync, so nothing would release its reservation.
      if (!holder) return true;
      this.#holders.set(key, holder.metadata.uid);
    }
    return this.#holders.get(key) === uid;
  }

  /** Releases the PVCs of a pod that has ended or is deleted. Returns whether it held any. */
  release(pod: core.Pod): boolean {
    if (this.#holders.size === 0) return false;
    const held = claimKeysOf(pod).filter((key) => this.#holders.get(key) === pod.metadata.uid);
    for (const key of held) this.#holders.delete(key);
    return held.length > 0;
  }
}
