// The shell of EndpointSlices: watches Services, pods, nodes and its slices.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { serviceOf } from "../../api/rules/endpoint-slices.ts";
import { matchesLabels } from "../../api/rules/label-matcher.ts";
import type { MonitoredComponent } from "../../api/rules/metrics-ports.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { endpointSlices, keyOf, nodes, pods, resource, services } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { Pace } from "../framework/pace.ts";
import { RECHECK_INTERVAL, UnseenWrites } from "../framework/unseen-writes.ts";
import { type Components, followComponents } from "./components.ts";
import { HINTS_ENABLED, reconcileSlices } from "./core.ts";
import { labels, SLICE_MANAGER } from "./endpoints.ts";
import { followsTopology, zoneShares } from "./topology.ts";
import { TriggerTimes } from "./trigger-time.ts";
import { wakeServices } from "./wake.ts";

const SERVICE_INDEX = "service";

export function endpointSliceController(
  ctx: ControllerContext,
  workers: number,
  components: readonly MonitoredComponent[] = [],
): Controller {
  return new EndpointSliceController(ctx, workers, components);
}

class EndpointSliceController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #queue: WorkQueue;
  readonly #services: Informer<coreV1.Service>;
  readonly #pods: Informer<coreV1.Pod>;
  readonly #slices: Informer<discoveryV1.EndpointSlice>;
  readonly #nodes: Informer<coreV1.Node>;
  readonly #components: Components | undefined;
  readonly #unseen: UnseenWrites;
  readonly #times = new TriggerTimes();
  readonly #pace: Pace;
  /** By Service, what its events said last. */
  readonly #told = new Map<string, readonly string[]>();
  /** What the nodes say; undefined when they have changed since. */
  #shares: { of: ReadonlyMap<string, number> | undefined } | undefined;

  constructor(ctx: ControllerContext, workers: number, components: readonly MonitoredComponent[]) {
    this.#ctx = ctx;
    this.#events = ctx.events("endpoint-slice-controller");
    this.#unseen = new UnseenWrites(ctx.clock);
    this.#pace = new Pace(ctx.clock);
    this.#queue = new WorkQueue("endpoint_slice", (key) => this.#reconcile(key), queueOptions(ctx, workers));
    this.#services = ctx.informers.for(services);
    this.#pods = ctx.informers.for(pods);
    this.#nodes = ctx.informers.for(nodes);
    this.#slices = ctx.informers.for(endpointSlices).addIndex(SERVICE_INDEX, (s) => (serviceKey(s) ? [serviceKey(s)!] : []));
    const enqueue = (s: coreV1.Service) => this.#queue.add(keyOf(s));
    this.#services.on({ add: enqueue, update: (_, s) => enqueue(s), delete: enqueue });
    wakeServices(this.#pods, this.#services, (key) => this.#queue.add(key));
    this.#components = followComponents(ctx, components, (key) => this.#queue.add(key));
    const wake = (slice: discoveryV1.EndpointSlice) => {
      const key = serviceKey(slice);
      if (key) this.#queue.add(key);
    };
    this.#slices.on({
      add: wake,
      update: (before, after) => {
        wake(before);
        wake(after);
      },
      delete: wake,
    });
    const wakeAll = () => {
      for (const s of this.#services.lister.list()) enqueue(s);
    };
    const wakeHinted = () => {
      this.#shares = undefined;
      for (const s of this.#services.lister.list()) if (followsTopology(s)) enqueue(s);
    };
    this.#nodes.on({
      // Pods may have been seen before their node, and are left when it goes.
      add: (_, initial) => {
        wakeHinted();
        if (!initial) wakeAll();
      },
      update: (before, after) => {
        if (before.metadata.labels?.[labels.zone] !== after.metadata.labels?.[labels.zone]) {
          this.#shares = undefined;
          wakeAll();
        }
        if (isReady(before) !== isReady(after) || before.status?.allocatable?.cpu !== after.status?.allocatable?.cpu) wakeHinted();
      },
      delete: () => {
        this.#shares = undefined;
        wakeAll();
      },
    });
  }

  start(): void {
    this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #reconcile(key: string): Promise<Outcome> {
    const service = this.#services.lister.get(key);
    if (!service) {
      this.#unseen.forget(key);
      this.#times.forget(key);
      this.#pace.forget(key);
      this.#told.delete(key);
      return; // Its slices go with it, by their owner reference.
    }
    const selector = service.spec?.selector;
    if (service.spec?.type === "ExternalName" || !selector || Object.keys(selector).length === 0 || service.metadata.deletionTimestamp)
      return;
    const labelSelector = `${labels.serviceName}=${service.metadata.name},${labels.managedBy}=${SLICE_MANAGER}`;
    const cached = () => this.#slices.lister.byIndex(SERVICE_INDEX, key);
    const live = async () =>
      (await resource(this.#ctx.transport, endpointSlices, service.metadata.namespace).list({ labelSelector })).items;
    await this.#unseen.confirm(key, live, cached);
    if (this.#unseen.pending(key, this.#slices).length > 0) return { requeueAfter: RECHECK_INTERVAL };
    const slices = cached();
    const wait = this.#pace.wait(key);
    if (wait !== undefined) return { requeueAfter: wait };
    const writes = this.#pace.look(key, () => {
      const matching = this.#pods.lister.list(service.metadata.namespace).filter((p) => matchesLabels(selector, p.metadata.labels));
      return reconcileSlices({
        service,
        pods: matching.concat(this.#components?.podsOf(service) ?? []),
        slices,
        node: (name) => this.#nodes.lister.get(name),
        shares: followsTopology(service) ? this.#zoneShares() : undefined,
        changedAt: this.#times.next(service, matching),
      });
    });
    const told = writes.flatMap((w) => (w.op === "event" ? [w.message] : []));
    const before = this.#told.get(key) ?? [];
    this.#told.set(key, told);
    if (told.length === 0 && before.some((m) => m.startsWith(HINTS_ENABLED))) this.#say(service, "Topology Aware Hints has been disabled");
    for (const write of writes) {
      if (write.op === "event" && before.includes(write.message)) continue;
      try {
        const done = await execute(this.#ctx.transport, this.#events, write);
        if (done) this.#unseen.wrote(key, done);
        else if (write.op === "delete") this.#unseen.deleted(key, write.on);
      } catch (error) {
        if (isNamespaceTerminating(error)) return;
        this.#unseen.failed(key, error);
        throw error;
      }
    }
    return;
  }

  #say(service: coreV1.Service, message: string): void {
    this.#events.event(referenceTo(service, services), "Warning", "TopologyAwareHintsDisabled", message);
  }

  #zoneShares(): ReadonlyMap<string, number> | undefined {
    this.#shares ??= { of: zoneShares(this.#nodes.lister.list()) };
    return this.#shares.of;
  }
}

/** The Service of a slice that this controller manages. */
function serviceKey(slice: discoveryV1.EndpointSlice): string | undefined {
  return slice.metadata.labels?.[labels.managedBy] === SLICE_MANAGER ? serviceOf(slice) : undefined;
}
