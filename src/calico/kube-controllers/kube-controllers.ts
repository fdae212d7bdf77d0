// calico-kube-controllers: the parts of Calico that run once in a cluster, with permissions that no
// node has.

import { EventRecorder } from "../../client/events.ts";
import { InformerFactory } from "../../client/informer.ts";
import type { Collection } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { WorkQueue } from "../../client/workqueue.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { ipamBlocks, ipPools } from "../ipam/model/resources.ts";
import { watchServedKinds } from "../model/served-kinds.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { type Context, hostEndpoints } from "./context.ts";
import { hostEndpointController } from "./host-endpoint-controller.ts";
import { loadBalancerController } from "./load-balancer-controller.ts";

interface Controller {
  /** The controller runs only while these CRDs exist. */
  requiredKinds: readonly Collection[];
  create(context: Context): WorkQueue;
}

/** The controllers, by their names in upstream's ENABLED_CONTROLLERS. */
export const controllers = {
  node: {
    requiredKinds: [kubeControllersConfigurations, hostEndpoints],
    create: hostEndpointController,
  },
  loadbalancer: {
    requiredKinds: [kubeControllersConfigurations, ipPools, ipamBlocks],
    create: loadBalancerController,
  },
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
  readonly #crdInformers: InformerFactory;
  readonly #running = new Map<Controller, { informers: InformerFactory; queue: WorkQueue }>();
  #notReadyReason: string | undefined = "waiting for the CRD cache to sync";

  constructor(options: KubeControllersOptions) {
    const { transport, clock = realClock, autoHostEndpoints } = options;
    const log = logger(this.name);
    this.#options = options;
    this.#shared = {
      clock,
      log,
      autoHostEndpoints,
      events: new EventRecorder(transport, { component: this.name, clock, log }),
    };
    this.#crdInformers = new InformerFactory(transport, { clock, log });
  }

  /** Does not wait for Calico's CRDs: `up` installs them after the control plane has started. */
  async start(): Promise<void> {
    const enabled: Controller[] =
      this.#options.enabled?.map((name) => controllers[name]) ?? Object.values(controllers);
    const missing = new Set(enabled.flatMap(({ requiredKinds }) => requiredKinds));
    const synced = watchServedKinds(this.#crdInformers, [...missing], {
      onServed: (kind) => {
        missing.delete(kind);
        for (const controller of enabled)
          if (!controller.requiredKinds.some((need) => missing.has(need)))
            this.#startController(controller);
      },
      onRemoved: (kind) => {
        missing.add(kind);
        for (const controller of enabled)
          if (controller.requiredKinds.includes(kind)) void this.#stopController(controller);
      },
    });
    this.#crdInformers.start();
    await synced;
    this.#notReadyReason = undefined;
  }

  notReady(): string | undefined {
    const factories = [
      this.#crdInformers,
      ...[...this.#running.values()].map(({ informers }) => informers),
    ];
    return factories.map(({ trouble }) => trouble).find(Boolean) ?? this.#notReadyReason;
  }

  async stop(): Promise<void> {
    this.#notReadyReason = "stopped";
    await this.#crdInformers.stop();
    await Promise.all(
      [...this.#running.keys()].map((controller) => this.#stopController(controller)),
    );
    await this.#shared.events.stop();
  }

  #startController(controller: Controller): void {
    if (this.#running.has(controller)) return;
    const { clock, log } = this.#shared;
    const informers = new InformerFactory(this.#options.transport, { clock, log });
    const queue = controller.create({ ...this.#shared, informers });
    this.#running.set(controller, { informers, queue });
    informers.start();
    void informers.synced().then(() => queue.start());
  }

  async #stopController(controller: Controller): Promise<void> {
    const running = this.#running.get(controller);
    this.#running.delete(controller);
    await Promise.all([running?.informers.stop(), running?.queue.stop()]);
  }
}
