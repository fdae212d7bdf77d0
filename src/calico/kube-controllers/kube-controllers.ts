// calico-kube-controllers: the parts of Calico that run once in a cluster, with permissions that no node has.

import { EventRecorder } from "../../client/events.ts";
import { InformerFactory } from "../../client/informer.ts";
import type { Collection } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { WorkQueue } from "../../client/workqueue.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { ipamBlocks, ipPools } from "../ipam/model/resources.ts";
import { followServed } from "../model/served-kinds.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { type Context, hostEndpoints } from "./context.ts";
import { hostEndpointController } from "./host-endpoint-controller.ts";
import { loadBalancerController } from "./load-balancer-controller.ts";

interface Controller {
  /** The controller runs only while these CRDs exist. */
  needs: readonly Collection[];
  make(context: Context): WorkQueue;
}

/** The controllers, by their names in upstream's ENABLED_CONTROLLERS. */
export const controllers = {
  node: { needs: [kubeControllersConfigurations, hostEndpoints], make: hostEndpointController },
  loadbalancer: { needs: [kubeControllersConfigurations, ipPools, ipamBlocks], make: loadBalancerController },
} as const satisfies Record<string, Controller>;

export type ControllerName = keyof typeof controllers;

export interface KubeControllersOptions extends Pick<Context, "autoHostEndpoints"> {
  transport: ApiTransport;
  /** All by default. */
  enabled?: readonly ControllerName[] | undefined;
  clock?: Clock | undefined;
}

export class KubeControllers implements Component {
  readonly name = "calico-kube-controllers";
  readonly #options: KubeControllersOptions;
  readonly #shared: Omit<Context, "informers"> & { events: EventRecorder };
  readonly #definitions: InformerFactory;
  readonly #running = new Map<Controller, { informers: InformerFactory; queue: WorkQueue }>();
  #problem: string | undefined = "waiting for the CRD cache to sync";

  constructor(options: KubeControllersOptions) {
    const { transport, clock = realClock, autoHostEndpoints } = options;
    const log = logger(this.name);
    this.#options = options;
    this.#shared = { clock, log, autoHostEndpoints, events: new EventRecorder(transport, { component: this.name, clock, log }) };
    this.#definitions = new InformerFactory(transport, { clock, log });
  }

  /** Does not wait for Calico's CRDs: `up` installs them after the control plane has started. */
  async start(): Promise<void> {
    const enabled: Controller[] = this.#options.enabled?.map((name) => controllers[name]) ?? Object.values(controllers);
    const missing = new Set(enabled.flatMap(({ needs }) => needs));
    const synced = followServed(this.#definitions, [...missing], {
      served: (kind) => {
        missing.delete(kind);
        for (const controller of enabled) if (!controller.needs.some((need) => missing.has(need))) this.#run(controller);
      },
      gone: (kind) => {
        missing.add(kind);
        for (const controller of enabled) if (controller.needs.includes(kind)) void this.#end(controller);
      },
    });
    this.#definitions.start();
    await synced;
    this.#problem = undefined;
  }

  notReady(): string | undefined {
    const factories = [this.#definitions, ...[...this.#running.values()].map(({ informers }) => informers)];
    return factories.map(({ trouble }) => trouble).find(Boolean) ?? this.#problem;
  }

  async stop(): Promise<void> {
    this.#problem = "stopped";
    await this.#definitions.stop();
    await Promise.all([...this.#running.keys()].map((controller) => this.#end(controller)));
    await this.#shared.events.stop();
  }

  #run(controller: Controller): void {
    if (this.#running.has(controller)) return;
    const { clock, log } = this.#shared;
    const informers = new InformerFactory(this.#options.transport, { clock, log });
    const queue = controller.make({ ...this.#shared, informers });
    this.#running.set(controller, { informers, queue });
    informers.start();
    void informers.synced().then(() => queue.start());
  }

  async #end(controller: Controller): Promise<void> {
    const running = this.#running.get(controller);
    this.#running.delete(controller);
    await Promise.all([running?.informers.stop(), running?.queue.stop()]);
  }
}
