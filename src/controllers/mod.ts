// kube-controller-manager: runs upstream's controllers, under upstream's names, on one set of
// shared informers.
//
// Start with descriptors/, which lists them. Each controller has a directory, where core.ts makes
// the decisions without I/O and controller.ts watches and writes. replicaset/ is a short example,
// and framework/ has the shared code.

import { gatesOf } from "../api/features/gates.ts";
import { type ComponentInfo, componentInfo } from "../api/features/z-pages.ts";
import type { KubeObject } from "../api/object.ts";
import { withDefaults } from "../api/options/settings.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { EventRecorder, type EventSink } from "../client/events.ts";
import { type Informer, InformerFactory } from "../client/informer.ts";
import { rateLimited } from "../client/rate-limit.ts";
import { builtinCollections, nodes, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, realClock, wait } from "../platform/time/clock.ts";
import type { Controller, ControllerContext } from "./framework/context.ts";
import { type ManagerSettings, managerOptions } from "./framework/settings.ts";
import { Metrics } from "./metrics.ts";
import { controllerDescriptors, enabledControllers } from "./table.ts";

export interface ControllerManagerOptions extends Partial<ManagerSettings> {
  kubernetesVersion: KubernetesVersion;
  transport: ApiTransport;
  /**
   * Returns a transport that acts as a controller's service account. Without it, all controllers
   * use `transport`.
   */
  transportAs?: (account: string) => ApiTransport;
  /** Which controllers run: "*" for all that are on by default, "name", "-name". Default ["*"]. */
  controllers?: readonly string[];
  clock?: Clock;
  log?: Logger;
}

type UsedInformers = Set<Pick<Informer<KubeObject>, "synced" | "unserved" | "hasSynced">>;

/** Wraps the shared informers to record which of them a controller uses. */
const trackingInformers = (
  informers: InformerFactory,
  usedInformers: UsedInformers,
): ControllerContext["informers"] => ({
  for(of, selection) {
    const informer = informers.for(of, selection);
    usedInformers.add(informer);
    return informer;
  },
  has: (of) => informers.has(of),
  drop: (of) => informers.drop(of),
});

export class ControllerManager implements Component {
  readonly name = "kube-controller-manager";
  readonly metrics: Metrics;
  readonly described: ComponentInfo;
  readonly #options: ControllerManagerOptions;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #stop = new AbortController();
  readonly #recorders = new Map<string, EventRecorder>();
  #informers: InformerFactory | undefined;
  #controllers: Controller[] = [];
  #state: "stopped" | "syncing" | "running" = "stopped";

  /** Throws a RangeError for an unknown controller name. */
  constructor(options: ControllerManagerOptions) {
    enabledControllers(options.controllers ?? ["*"]);
    this.described = componentInfo("kube-controller-manager", managerOptions, options, [
      ...healthPaths,
      "/metrics",
    ]);
    this.metrics = new Metrics(this.described.gates);
    this.#options = { ...options, transport: this.metrics.requests.wrap(options.transport) };
    this.#log = options.log ?? logger("kube-controller-manager");
    this.#clock = options.clock ?? realClock;
  }

  /** One broken CRD or aggregated API is no reason to give up the Lease. */
  apiProblem(): string | undefined {
    return this.#informers?.troubleWith(pods, nodes);
  }

  notReady(): string | undefined {
    if (this.#state === "stopped") return "stopped";
    return (
      // A conversion webhook or an aggregated API that is down is reported as that.
      this.#informers?.troubleWith(...builtinCollections()) ??
      (this.#state === "syncing" ? "waiting for the caches to sync" : undefined)
    );
  }

  /** Resolves once the caches have synced and the controllers are running. */
  async start(): Promise<void> {
    this.#state = "syncing";
    const { transportAs } = this.#options;
    const transport = this.#limited(this.#options.transport);
    const informers = new InformerFactory(transport, {
      clock: this.#clock,
      log: this.#log,
      mayBeUnserved: true,
    });
    this.#informers = informers;
    const ctx: Omit<ControllerContext, "informers"> = {
      transport,
      clock: this.#clock,
      log: this.#log,
      gates: gatesOf(this.#options),
      metrics: this.metrics.queues,
      controllerMetrics: this.metrics.controllers,
      events: (component) => this.#recorder(component),
    };
    const names = enabledControllers(this.#options.controllers ?? ["*"]).filter(
      (name) =>
        name !== "garbage-collector-controller" || this.#options.enableGarbageCollector !== false,
    );
    const {
      rootCaPem,
      tokenKeyPem,
      signingCaOf,
      approvesNodeJoins,
      components,
      externalLoadBalancers,
    } = this.#options;
    const settings: ManagerSettings = {
      ...withDefaults(managerOptions, this.#options),
      rootCaPem,
      tokenKeyPem,
      signingCaOf,
      approvesNodeJoins,
      components,
      externalLoadBalancers,
      deleteHostPath: this.#options.deleteHostPath,
      mayEmptyNamespaceEarly: this.#options.mayEmptyNamespaceEarly,
    };
    const build = async (name: string) => {
      const descriptor = controllerDescriptors[name]!;
      const usedInformers: UsedInformers = new Set();
      const connect = (): typeof transport =>
        this.#limited(
          descriptor.serviceAccount && transportAs
            ? this.metrics.requests.wrap(transportAs(descriptor.serviceAccount))
            : this.#options.transport,
        );
      let controllerTransport: typeof transport | undefined;
      const controller = await descriptor.create(
        {
          ...ctx,
          get transport() {
            controllerTransport ??= connect();
            return controllerTransport;
          },
          informers: trackingInformers(informers, usedInformers),
        },
        settings,
      );
      if (!controller) return [];
      // This may create a ServiceAccount, which a controller that is turned off does not have.
      controllerTransport ??= connect();
      return [{ name, controller, usedInformers: [...usedInformers] }];
    };
    const built = (await Promise.all(names.map(build))).flat();
    this.#controllers = built.map(({ controller }) => controller);
    informers.start();
    const { signal } = this.#stop;
    await Promise.race([
      Promise.all(
        built.flatMap(({ usedInformers }) =>
          usedInformers.map(({ synced, unserved }) => Promise.race([synced, unserved])),
        ),
      ),
      new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true })),
    ]);
    if (signal.aborted) return;
    for (const [index, { name, controller, usedInformers }] of built.entries()) {
      if (index > 0 && settings.controllerStartInterval > 0) {
        await wait(this.#clock, settings.controllerStartInterval, signal);
        if (signal.aborted) return;
      }
      if (usedInformers.every(({ hasSynced }) => hasSynced)) controller.start();
      else {
        // As upstream, a disabled API version blocks only the controllers that read it.
        this.#log.warn("Controller is waiting for a resource that the API server does not serve", {
          controller: name,
        });
        void Promise.all(usedInformers.map(({ synced }) => synced)).then(
          () => signal.aborted || controller.start(),
        );
      }
    }
    this.#state = "running";
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    const controllers = this.#controllers.splice(0);
    await Promise.all(controllers.map((c) => c.stop()));
    await this.#informers?.stop();
    await Promise.all([...this.#recorders.values()].map((r) => r.stop()));
    this.#recorders.clear();
    this.#state = "stopped";
  }

  /** As upstream, each controller has a rate limit of its own. */
  #limited(transport: ApiTransport): ApiTransport {
    const settings = withDefaults(managerOptions, this.#options);
    return rateLimited(transport, settings, this.#clock, this.#stop.signal);
  }

  #recorder(component: string): EventSink {
    return this.#recorders.getOrInsertComputed(
      component,
      () =>
        new EventRecorder(this.#limited(this.#options.transport), {
          component,
          clock: this.#clock,
          log: this.#log,
        }),
    );
  }
}
