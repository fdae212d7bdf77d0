// VolumeBinding's PreBind: binds or provisions a pod's WaitForFirstConsumer PVCs.
import type * as core from "../api/gen/core/v1.ts";
import { pvcNamesOf } from "../api/rules/pod-references.ts";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import { keyOf, persistentVolumeClaims, persistentVolumes } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Clock } from "../platform/time/clock.ts";
import { bindingProgress, type PodBindings } from "./binding-progress.ts";
import type { SchedulerInformers } from "./informers.ts";
import type { BindingInfo } from "./volumes.ts";

type Sources = Pick<SchedulerInformers, "pods" | "nodes" | "pvcs" | "volumes">;

export class VolumeBinding {
  readonly #transport: ApiTransport;
  readonly #sources: Sources;
  readonly #clock: Clock;
  readonly #stop: AbortSignal;
  /** The checks of the waiting pods, by the key of each PVC that they wait for. */
  readonly #checks = new Map<string, Set<() => void>>();

  constructor(transport: ApiTransport, sources: Sources, clock: Clock, stop: AbortSignal) {
    this.#transport = transport;
    this.#sources = sources;
    this.#clock = clock;
    this.#stop = stop;
  }

  /** Returns functions that remove the handlers. */
  addEventHandlers(): (() => void)[] {
    const { pods, nodes, pvcs, volumes } = this.#sources;
    const check = (key: string): void => {
      for (const run of this.#checks.get(key) ?? []) run();
    };
    const checkAll = (): void => {
      for (const key of this.#checks.keys()) check(key);
    };
    const onClaim = (claim: core.PersistentVolumeClaim): void => check(keyOf(claim));
    const onVolume = ({ spec: { claimRef } }: core.PersistentVolume): void =>
      claimRef ? check(`${claimRef.namespace}/${claimRef.name}`) : checkAll();
    const onPodDeleted = (pod: core.Pod): void => {
      if (this.#checks.size === 0) return;
      for (const name of pvcNamesOf(pod)) check(`${pod.metadata.namespace}/${name}`);
    };
    return [
      pvcs.on({ add: onClaim, update: (_, claim) => onClaim(claim), delete: onClaim }),
      volumes.on({
        add: onVolume,
        update(before, volume) {
          if (before.spec.claimRef) onVolume(before);
          onVolume(volume);
        },
        delete: onVolume,
      }),
      nodes.on({ delete: checkAll }),
      pods.on({ delete: onPodDeleted }),
    ];
  }

  /**
   * Resolves when all PVCs are bound to volumes that the node can use. Throws if that can no longer
   * happen, or after `timeout` milliseconds.
   */
  async bind({ pod, node, bindings }: PodBindings, timeout: number): Promise<void> {
    const written: BindingInfo[] = [];
    for (const { claim, volume } of bindings)
      written.push(
        volume
          ? { claim, volume: await this.#reserve(volume, claim) }
          : { claim: await this.#selectNode(claim, node) },
      );
    await this.#waitUntilBound({ pod, node, bindings: written }, timeout);
  }

  /** Sets the PV's claimRef. The PV controller then completes the binding. */
  async #reserve(
    volume: core.PersistentVolume,
    { metadata }: core.PersistentVolumeClaim,
  ): Promise<core.PersistentVolume> {
    if (volume.spec.claimRef?.uid === metadata.uid) return volume;
    const { namespace, name, uid, resourceVersion } = metadata;
    const boundByController = volume.spec.claimRef
      ? {}
      : { annotations: { [volumeAnnotations.boundByController]: "yes" } };
    return this.#transport.patch({ ...persistentVolumes, name: volume.metadata.name! }, "merge", {
      metadata: { resourceVersion: volume.metadata.resourceVersion, ...boundByController },
      spec: {
        claimRef: {
          kind: "PersistentVolumeClaim",
          apiVersion: "v1",
          namespace,
          name,
          uid,
          resourceVersion,
        },
      },
    });
  }

  async #selectNode(
    claim: core.PersistentVolumeClaim,
    node: string,
  ): Promise<core.PersistentVolumeClaim> {
    const { namespace, name, resourceVersion, annotations } = claim.metadata;
    if (annotations?.[volumeAnnotations.selectedNode] === node) return claim;
    return this.#transport.patch({ ...persistentVolumeClaims, namespace, name: name! }, "merge", {
      metadata: { resourceVersion, annotations: { [volumeAnnotations.selectedNode]: node } },
    });
  }

  async #waitUntilBound(written: PodBindings, timeout: number): Promise<void> {
    const done = Promise.withResolvers<void>();
    const fail = (reason: string): void => done.reject(new Error(`binding volumes: ${reason}`));
    const check = (): void => {
      const progress = bindingProgress(written, this.#sources);
      if (progress === "bound") done.resolve();
      else if (progress !== "waiting") fail(progress.failure);
    };
    const onStop = (): void => fail("the scheduler is shutting down");
    const keys = written.bindings.map(({ claim }) => keyOf(claim));
    for (const key of keys) this.#checks.set(key, (this.#checks.get(key) ?? new Set()).add(check));
    const timer = this.#clock.after(timeout, () => fail("timed out waiting for the condition"));
    this.#stop.addEventListener("abort", onStop);
    if (this.#stop.aborted) onStop();
    check();
    try {
      await done.promise;
    } finally {
      timer.cancel();
      this.#stop.removeEventListener("abort", onStop);
      for (const key of keys) {
        const checks = this.#checks.get(key);
        checks?.delete(check);
        if (checks?.size === 0) this.#checks.delete(key);
      }
    }
  }
}
