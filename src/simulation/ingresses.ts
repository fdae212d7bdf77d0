// Sets a load balancer IP in the status of Ingresses, as kubun's gateway does on real nodes. No
// traffic is served at that IP.
import type * as networking from "../api/gen/networking/v1.ts";
import { classNameOf } from "../api/rules/ingress-classes.ts";
import type { InformerFactory } from "../client/informer.ts";
import { builtin, keyOf } from "../client/resources.ts";
import { WorkQueue } from "../client/workqueue.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";

const ingresses = builtin("networking.k8s.io/v1/Ingress");
const ingressClasses = builtin("networking.k8s.io/v1/IngressClass");

/**
 * Given the cluster's IngressClasses, returns a predicate for the Ingresses that no other
 * controller serves.
 */
export type IngressFilter = (
  classes: readonly networking.IngressClass[],
) => (ingress: networking.Ingress) => boolean;

export interface IngressesOptions {
  informers: InformerFactory;
  filter: IngressFilter;
  address(): string | undefined;
  clock: Clock;
  log: Logger;
}

export class SimulatedIngresses {
  readonly #options: IngressesOptions;
  readonly #queue: WorkQueue;
  /** The keys of the Ingresses whose class has changed, which can cost them their address. */
  readonly #reclassified = new Set<string>();
  #removeHandlers: (() => void) | undefined;

  constructor(options: IngressesOptions) {
    this.#options = options;
    this.#queue = new WorkQueue("simulated Ingresses", (key) => this.#sync(key), options);
  }

  start(): void {
    const enqueue = (ingress: networking.Ingress) => this.#queue.add(keyOf(ingress));
    this.#removeHandlers = this.#options.informers.for(ingresses).on({
      add: enqueue,
      delete: (ingress) => void this.#reclassified.delete(keyOf(ingress)),
      update: (before, ingress) => {
        if (classNameOf(before) !== classNameOf(ingress)) this.#reclassified.add(keyOf(ingress));
        enqueue(ingress);
      },
    });
    this.#queue.start();
  }

  async stop(): Promise<void> {
    this.#removeHandlers?.();
    await this.#queue.stop();
  }

  async #sync(key: string): Promise<void> {
    const { informers, filter, address } = this.#options;
    const api = informers.transport;
    const ingress = informers.for(ingresses).lister.get(key);
    const ip = address();
    if (!ingress || !ip) return;
    const [published] = ingress.status?.loadBalancer?.ingress ?? [];
    if (published && !(published.ip === ip && this.#reclassified.has(key))) return;
    const { items: classes } = await api.list<networking.IngressClass>(ingressClasses);
    const isServed = filter(classes)({ ...ingress, status: {} });
    if (isServed === Boolean(published)) return;
    const { namespace, name, resourceVersion } = ingress.metadata;
    // The precondition protects an address that another controller has just written.
    const patch = {
      metadata: { resourceVersion },
      status: { loadBalancer: { ingress: isServed ? [{ ip }] : null } },
    };
    await api.patch(
      { ...ingresses, namespace, name: name!, subresource: "status" },
      "merge",
      patch,
    );
  }
}
