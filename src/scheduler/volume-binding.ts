// VolumeBinding's PreBind: binds or provisions a pod's WaitForFirstConsumer PVCs.
import type * as core from "../api/gen/core/v1.ts";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import type { Informer } from "../client/informer.ts";
import { keyOf, persistentVolumeClaims, persistentVolumes } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { BindingInfo } from "./volumes.ts";

export class VolumeBinding {
  readonly #transport: ApiTransport;
  readonly #claims: Informer<core.PersistentVolumeClaim>;
  readonly #clock: Clock;
  readonly #stop: AbortSignal;

  constructor(
    transport: ApiTransport,
    claims: Informer<core.PersistentVolumeClaim>,
    clock: Clock,
    stop: AbortSignal,
  ) {
    this.#transport = transport;
    this.#claims = claims;
    this.#clock = clock;
    this.#stop = stop;
  }

  /**
   * Resolves when all PVCs are bound. Throws if a provisioner rejects the node, or after `timeout`
   * milliseconds.
   */
  async bind(bindings: readonly BindingInfo[], node: string, timeout: number): Promise<void> {
    const toProvision: core.PersistentVolumeClaim[] = [];
    for (const { claim, volume } of bindings) {
      if (volume) await this.#reserve(volume, claim);
      else toProvision.push(await this.#selectNode(claim, node));
    }
    const requested = new Set(toProvision.map((claim) => claim.metadata.uid));
    await Promise.all(
      bindings.map(({ claim }) =>
        this.#waitUntilBound(claim, requested.has(claim.metadata.uid) ? node : undefined, timeout),
      ),
    );
  }

  /** Sets the PV's claimRef. The PV controller then completes the binding. */
  async #reserve(
    volume: core.PersistentVolume,
    { metadata }: core.PersistentVolumeClaim,
  ): Promise<void> {
    if (volume.spec.claimRef?.uid === metadata.uid) return;
    const { namespace, name, uid, resourceVersion } = metadata;
    const boundByController = volume.spec.claimRef
      ? {}
      : { annotations: { [volumeAnnotations.boundByController]: "yes" } };
    await this.#transport.patch({ ...persistentVolumes, name: volume.metadata.name! }, "merge", {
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

  #waitUntilBound(
    claim: core.PersistentVolumeClaim,
    requested: string | undefined,
    timeout: number,
  ): Promise<void> {
    const key = keyOf(claim);
    const done = Promise.withResolvers<void>();
    let sawSelectedNode = false;
    const check = (latest: core.PersistentVolumeClaim) => {
      if (keyOf(latest) !== key) return;
      if (latest.metadata.uid !== claim.metadata.uid || latest.metadata.deletionTimestamp)
        return done.reject(new Error(`claim ${key} was deleted`));
      if (
        latest.status?.phase === "Bound" &&
        latest.metadata.annotations?.[volumeAnnotations.bindCompleted] !== undefined
      )
        return done.resolve();
      const selected = latest.metadata.annotations?.[volumeAnnotations.selectedNode];
      // The cache may still show the PVC without the annotation.
      if (selected === requested) sawSelectedNode = true;
      else if (sawSelectedNode)
        done.reject(
          new Error(`selectedNode annotation reset for PVC ${JSON.stringify(claim.metadata.name)}`),
        );
    };
    const unsubscribe = this.#claims.on({
      add: check,
      update: (_, latest) => check(latest),
      delete: (last) => keyOf(last) === key && done.reject(new Error(`claim ${key} was deleted`)),
    });
    const timer = this.#clock.after(timeout, () =>
      done.reject(new Error("binding volumes: timed out waiting for the condition")),
    );
    const stopped = () => done.reject(new Error("the scheduler is shutting down"));
    if (this.#stop.aborted) stopped();
    else this.#stop.addEventListener("abort", stopped, { once: true });
    return done.promise.finally(() => {
      unsubscribe();
      timer.cancel();
      this.#stop.removeEventListener("abort", stopped);
    });
  }
}
