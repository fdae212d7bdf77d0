// The informers that the scheduler uses.
import type { FeatureGates } from "../api/features/gates.ts";
import { hasPodGroups } from "../api/features/pod-groups.ts";
import { volumeIndexes } from "../api/rules/volumes.ts";
import { InformerFactory } from "../client/informer.ts";
import {
  csiDrivers,
  csiNodes,
  csiStorageCapacities,
  deviceClasses,
  namespaces,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  podDisruptionBudgets,
  podGroups,
  pods,
  replicaSets,
  replicationControllers,
  resourceClaims,
  resourceSlices,
  services,
  statefulSets,
  storageClasses,
  volumeAttachments,
} from "../client/resources.ts";
import { taintRulesIn } from "../client/served-versions.ts";
import { SELECTOR_INDEX, selectorIndexOf } from "../client/service-index.ts";
import type { DeviceListers } from "./devices/inventory.ts";
import type { DefaultSelectorListers } from "./spread-constraints.ts";
import type { StorageListers } from "./volumes.ts";

export class SchedulerInformers {
  readonly nodes;
  readonly pods;
  readonly podDisruptionBudgets;
  readonly namespaces;
  readonly pvcs;
  readonly volumes;
  readonly storageClasses;
  readonly drivers;
  readonly capacities;
  readonly csiNodes;
  readonly attachments;
  readonly resourceClaims;
  readonly deviceClasses;
  readonly resourceSlices;
  readonly taintRules;
  /** Undefined without the feature gate. It stays empty unless the API server serves PodGroups. */
  readonly podGroups;
  /**
   * Informers for Services and workload controllers. Default topology spread constraints use the
   * selectors of these objects.
   */
  readonly #defaultSelectorInformers;
  readonly #hasDevices: boolean;

  constructor(informers: InformerFactory, gates: FeatureGates) {
    this.nodes = informers.for(nodes);
    this.pods = informers.for(pods);
    this.podDisruptionBudgets = informers.for(podDisruptionBudgets);
    this.namespaces = informers.for(namespaces);
    this.pvcs = informers.for(persistentVolumeClaims);
    this.volumes = informers.for(persistentVolumes);
    for (const [name, values] of Object.entries(volumeIndexes)) this.volumes.addIndex(name, values);
    this.storageClasses = informers.for(storageClasses);
    this.drivers = informers.for(csiDrivers);
    this.capacities = informers.for(csiStorageCapacities);
    this.csiNodes = informers.for(csiNodes);
    this.attachments = informers.for(volumeAttachments);
    this.#hasDevices = gates.enabled("DynamicResourceAllocation");
    // Without the feature, the API may not be served. The informers of a factory that never starts
    // stay empty.
    const devices = this.#hasDevices ? informers : new InformerFactory(informers.transport);
    this.resourceClaims = devices.for(resourceClaims);
    this.deviceClasses = devices.for(deviceClasses);
    this.resourceSlices = devices.for(resourceSlices);
    const taintRules = taintRulesIn(gates);
    this.taintRules = taintRules && devices.for(taintRules);
    this.podGroups = hasPodGroups(gates)
      ? informers.for(podGroups, { mayBeUnserved: true })
      : undefined;
    this.#defaultSelectorInformers = {
      services: informers.for(services).addIndex(SELECTOR_INDEX, selectorIndexOf),
      replicationControllers: informers.for(replicationControllers),
      replicaSets: informers.for(replicaSets),
      statefulSets: informers.for(statefulSets),
    };
  }

  get storage(): StorageListers {
    const {
      pvcs,
      volumes,
      storageClasses: classes,
      drivers,
      capacities,
      csiNodes,
      attachments,
    } = this;
    return {
      claims: pvcs.lister,
      volumes: volumes.lister,
      classes: classes.lister,
      drivers: drivers.lister,
      capacities: capacities.lister,
      csiNodes: csiNodes.lister,
      attachments: attachments.lister,
    };
  }

  get devices(): DeviceListers {
    return {
      claims: this.resourceClaims.lister,
      classes: this.deviceClasses.lister,
      slices: this.resourceSlices.lister,
      taintRules: this.taintRules?.lister,
    };
  }

  get defaultSelectorListers(): DefaultSelectorListers {
    const { services, replicationControllers, replicaSets, statefulSets } =
      this.#defaultSelectorInformers;
    return {
      services: services.lister,
      replicationControllers: replicationControllers.lister,
      replicaSets: replicaSets.lister,
      statefulSets: statefulSets.lister,
    };
  }

  async synced(): Promise<void> {
    const general = [
      this.nodes,
      this.pods,
      this.podDisruptionBudgets,
      this.namespaces,
      ...Object.values(this.#defaultSelectorInformers),
    ];
    const storage = [
      this.pvcs,
      this.volumes,
      this.storageClasses,
      this.drivers,
      this.capacities,
      this.csiNodes,
      this.attachments,
    ];
    const devices = [
      this.resourceClaims,
      this.deviceClasses,
      this.resourceSlices,
      ...(this.taintRules ? [this.taintRules] : []),
    ];
    await Promise.all(
      [...general, ...storage, ...(this.#hasDevices ? devices : [])].map(
        (informer) => informer.synced,
      ),
    );
    if (this.podGroups) await Promise.race([this.podGroups.synced, this.podGroups.unserved]);
  }
}
