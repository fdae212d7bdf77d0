// Determines which Services Calico handles, so that kubun's own LoadBalancer controller does not
// assign them a second address. It has its own watches, because the two controllers are
// leader-elected separately and may run in different processes.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { InformerFactory } from "../../client/informer.ts";
import { namespaces } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { ipPools } from "../ipam/model/resources.ts";
import { watchServedKinds } from "../model/served-kinds.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { type AssignmentContext, isManagedByCalico } from "./load-balancers.ts";

export function assignmentContext(
  informers: InformerFactory,
  { metadata }: coreV1.Service,
): AssignmentContext {
  const configuration = informers.for(kubeControllersConfigurations).lister.get("default");
  return {
    assignIPs: configuration?.spec?.controllers?.loadBalancer?.assignIPs ?? "AllServices",
    pools: informers.for(ipPools).lister.list(),
    namespaceLabels:
      informers.for(namespaces).lister.get(metadata.namespace!)?.metadata.labels ?? {},
  };
}

const kinds = [ipPools, kubeControllersConfigurations];

export class LoadBalancerClaims {
  readonly #informers: InformerFactory;

  constructor(transport: ApiTransport, clock?: Clock) {
    this.#informers = new InformerFactory(transport, { clock });
  }

  /** Resolves once `has` can be called. `changed` is called when its results may have changed. */
  async start(changed: () => void): Promise<void> {
    const informers = this.#informers;
    const handler = { add: changed, update: changed, delete: changed };
    informers.for(namespaces).on(handler);
    const crdsSynced = watchServedKinds(informers, kinds, {
      onServed: (kind) => informers.for(kind as typeof ipPools).on(handler),
      onRemoved: (kind) => void informers.drop(kind).then(changed),
    });
    informers.start();
    await crdsSynced;
    await informers.synced();
  }

  has(service: coreV1.Service): boolean {
    return (
      kinds.every((kind) => this.#informers.has(kind)) &&
      isManagedByCalico(service, assignmentContext(this.#informers, service))
    );
  }

  stop(): Promise<void> {
    return this.#informers.stop();
  }
}
