// Provisions, expands and deletes the volumes of kubun's StorageClasses on simulated nodes. They
// hold no data. As in a cloud, single-node volumes are zonal, and multi-node volumes are accessible
// from all zones.
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import {
  expandedSize,
  isWaitingForVolume,
  provisionedVolume,
  SIMULATED_VOLUMES_DIR,
  shouldDelete,
} from "../api/rules/local-volumes.ts";
import { storageClassOf, volumeAnnotations } from "../api/rules/volumes.ts";
import { isAlreadyExists } from "../api/status.ts";
import { type EventSink, referenceTo } from "../client/events.ts";
import type { InformerFactory } from "../client/informer.ts";
import {
  keyOf,
  persistentVolumeClaims,
  persistentVolumes,
  storageClasses,
} from "../client/resources.ts";
import { WorkQueue } from "../client/workqueue.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";

const ZONE_LABEL = "topology.kubernetes.io/zone";
const HOSTNAME_LABEL = "kubernetes.io/hostname";

const isSimulated = ({ spec }: core.PersistentVolume): boolean =>
  spec.hostPath?.path.startsWith(SIMULATED_VOLUMES_DIR) === true;

const isAllowed = (
  { allowedTopologies = [] }: storage.StorageClass,
  { metadata: { labels = {} } }: core.Node,
): boolean =>
  allowedTopologies.length === 0 ||
  allowedTopologies.some((term) =>
    term.matchLabelExpressions?.every(({ key, values }) => values.includes(labels[key] ?? "")),
  );

function volumeFor(
  claim: core.PersistentVolumeClaim,
  storageClass: storage.StorageClass,
  node: core.Node,
): core.PersistentVolume {
  const { metadata, spec } = provisionedVolume(claim, storageClass);
  const { labels = {} } = node.metadata;
  const key = [ZONE_LABEL, HOSTNAME_LABEL].find((label) => label in labels);
  const isShared = spec.accessModes?.some((mode) => mode.endsWith("Many"));
  const matchExpressions = key &&
    !isShared && [{ key, operator: "In" as const, values: [labels[key]!] }];
  return {
    metadata,
    spec: {
      ...spec,
      hostPath: { path: SIMULATED_VOLUMES_DIR + metadata.name, type: "Directory" },
      volumeAttributesClassName: claim.spec.volumeAttributesClassName || undefined,
      ...(matchExpressions && {
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      }),
    },
  };
}

export interface VolumesOptions {
  informers: InformerFactory;
  /** The simulated node of that name. */
  getNode(name: string): core.Node | undefined;
  /**
   * Candidate nodes for a PVC with Immediate binding. Empty if the cluster has real nodes, because
   * a real pod might use the PVC.
   */
  candidateNodes(): core.Node[];
  provisionsAllClasses?: boolean | undefined;
  recorder: EventSink;
  clock: Clock;
  log: Logger;
}

/** The retry interval for a PVC that has no eligible node, in milliseconds. */
const RETRY_PERIOD = 10_000;

export class SimulatedVolumes {
  readonly #options: VolumesOptions;
  readonly #claimQueue: WorkQueue;
  readonly #volumeQueue: WorkQueue;
  #removeHandlers: (() => void)[] = [];
  /** Spreads volumes over the nodes. */
  #nextNodeIndex = 0;

  constructor(options: VolumesOptions) {
    this.#options = options;
    const { clock, log } = options;
    this.#claimQueue = new WorkQueue("simulated PVCs", (key) => this.#syncClaim(key), {
      clock,
      log,
      isPeriodic: true,
    });
    this.#volumeQueue = new WorkQueue("simulated PVs", (name) => this.#syncVolume(name), {
      clock,
      log,
    });
  }

  start(): void {
    const { informers } = this.#options;
    const onClaim = (claim: core.PersistentVolumeClaim) => this.#claimQueue.add(keyOf(claim));
    const onVolume = (volume: core.PersistentVolume) =>
      isSimulated(volume) && this.#volumeQueue.add(keyOf(volume));
    this.#removeHandlers = [
      informers
        .for(persistentVolumeClaims)
        .on({ add: onClaim, update: (_, claim) => onClaim(claim) }),
      informers
        .for(persistentVolumes)
        .on({ add: onVolume, update: (_, volume) => onVolume(volume) }),
    ];
    this.#claimQueue.start();
    this.#volumeQueue.start();
  }

  async stop(): Promise<void> {
    for (const remove of this.#removeHandlers) remove();
    await Promise.all([this.#claimQueue.stop(), this.#volumeQueue.stop()]);
  }

  async #syncClaim(key: string): Promise<{ requeueAfter: number } | void> {
    const { informers, getNode: nodeNamed, candidateNodes, recorder } = this.#options;
    const api = informers.transport;
    const claim = informers.for(persistentVolumeClaims).lister.get(key);
    if (claim?.status?.phase === "Bound") return this.#expand(claim);
    const provisioner = this.#options.provisionsAllClasses
      ? claim?.metadata.annotations?.[volumeAnnotations.provisioner]
      : undefined;
    if (!claim || !isWaitingForVolume(claim, provisioner)) return;
    const problem = provisioner ? undefined : this.#problemOf(claim);
    if (problem) {
      const ref = referenceTo(claim, persistentVolumeClaims);
      recorder.event(ref, "Warning", "ProvisioningFailed", problem);
      return { requeueAfter: RETRY_PERIOD };
    }
    const storageClass = await api.get<storage.StorageClass>({
      ...storageClasses,
      name: storageClassOf(claim),
    });
    const selected = claim.metadata.annotations?.[volumeAnnotations.selectedNode];
    const allowed = selected
      ? [nodeNamed(selected)]
      : candidateNodes().filter((node) => isAllowed(storageClass, node));
    const node = allowed[this.#nextNodeIndex++ % allowed.length];
    if (!node) return { requeueAfter: RETRY_PERIOD };
    try {
      const { metadata } = await api.create(
        persistentVolumes,
        volumeFor(claim, storageClass, node),
      );
      const message = `Successfully provisioned volume ${metadata.name}`;
      recorder.event(
        referenceTo(claim, persistentVolumeClaims),
        "Normal",
        "ProvisioningSucceeded",
        message,
      );
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
    }
  }

  /** Why no provisioner would create the PVC's volume now. */
  #problemOf({ metadata, spec }: core.PersistentVolumeClaim): string | undefined {
    if (spec.selector) return "claim Selector is not supported";
    if (spec.dataSource?.kind !== persistentVolumeClaims.kind) return undefined;
    const key = `${metadata.namespace}/${spec.dataSource.name}`;
    const source = this.#options.informers.for(persistentVolumeClaims).lister.get(key);
    return source?.status?.phase === "Bound" ? undefined : `the source PVC ${key} is not bound`;
  }

  async #expand(claim: core.PersistentVolumeClaim): Promise<void> {
    const { informers } = this.#options;
    const volume = informers.for(persistentVolumes).lister.get(claim.spec.volumeName ?? "");
    if (!volume || !isSimulated(volume)) return;
    const size = expandedSize(claim, volume);
    const capacity = size ? { storage: size } : volume.spec.capacity;
    if (size)
      await informers.transport.patch(
        { ...persistentVolumes, name: volume.metadata.name! },
        "merge",
        { spec: { capacity } },
      );
    if (claim.status?.capacity?.storage === capacity?.storage) return;
    const { namespace, name } = claim.metadata;
    await informers.transport.patch(
      { ...persistentVolumeClaims, namespace, name: name!, subresource: "status" },
      "merge",
      {
        status: { capacity },
      },
    );
  }

  async #syncVolume(name: string): Promise<void> {
    const { informers } = this.#options;
    const volume = informers.for(persistentVolumes).lister.get(name);
    if (!volume || volume.metadata.deletionTimestamp) return;
    const { uid, resourceVersion } = volume.metadata;
    const { claimRef } = volume.spec;
    if (shouldDelete(volume))
      await informers.transport.delete(
        { ...persistentVolumes, name },
        { preconditions: { uid, resourceVersion } },
      );
    // Its PVC may have been expanded before the volume was in the cache.
    else if (volume.status?.phase === "Bound")
      this.#claimQueue.add(`${claimRef?.namespace}/${claimRef?.name}`);
  }
}
