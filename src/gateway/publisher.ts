// Applies a plan through the API server: Services and their EndpointSlices, statuses and events.
import { deepEqual } from "../api/equal.ts";
import type * as core from "../api/gen/core/v1.ts";
import type * as discovery from "../api/gen/discovery/v1.ts";
import type { KubeObject } from "../api/object.ts";
import {
  BACKEND_REACHABLE,
  BACKEND_UNREACHABLE,
  type BackendReport,
  formatBackendReport,
  WARNING_RESOLVED,
} from "../api/rules/backend-events.ts";
import { SERVICE_NAME_LABEL } from "../api/rules/well-known.ts";
import { isConflict, isNotFound } from "../api/status.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { type Collection, endpointSlices, keyOf, resource, services } from "../client/resources.ts";
import type { Lister } from "../client/store.ts";
import type { ApiTransport } from "../client/transport.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { portName } from "./core/exposure.ts";
import type { FrontendService, Plan } from "./core/model.ts";
import { FIELD_MANAGER, ingresses, isManagedByGateway, SERVICE_LABEL } from "./model/ownership.ts";
import { WARNING_PERIOD } from "./model/warnings.ts";

export interface PublisherOptions {
  readonly transport: ApiTransport;
  readonly services: Lister<core.Service>;
  readonly endpointSlices: Lister<discovery.EndpointSlice>;
  /** The IP address at which the controller listens behind its Services. */
  readonly address: string;
  /** Returns the port on which the controller listens for a Service port. */
  targetPortOf(service: string, port: number): number | undefined;
  readonly clock?: Clock;
}

const CONCURRENT_WRITES = 16;
/**
 * Milliseconds before an EndpointSlice is taken back from another gateway, such as one of a release
 * without leader election.
 */
const RECLAIM_DELAY = 5000;

/**
 * Ignores errors from writing a stale object: the informer delivers the newer one, which triggers a
 * new plan.
 */
function ignoreStale(error: unknown): void {
  if (!isConflict(error) && !isNotFound(error)) throw error;
}

const isOwn = (object: KubeObject) =>
  object.metadata.labels?.[SERVICE_LABEL] !== undefined && isManagedByGateway(object);

export class Publisher {
  /** Why a Service could not be set up, by its key. */
  readonly serviceErrors = new Map<string, string>();
  readonly #options: PublisherOptions;
  readonly #family: "IPv4" | "IPv6";
  readonly #events: EventRecorder;
  /** A recorder limits the Events of each object, and a long outage must not use up the others'. */
  readonly #failures: EventRecorder;
  readonly #recoveries: EventRecorder;
  /**
   * The last apply of each object. It is repeated only if the live object or the desired state has
   * changed.
   */
  readonly #applied = new Map<string, { desired: object; result: KubeObject; at: number }>();
  #warned = new Map<string, Plan["warnings"][number]>();
  /** When all current warnings were last recorded, in monotonic milliseconds. */
  #warnedAt = 0;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#family = options.address.includes(":") ? "IPv6" : "IPv4";
    this.#events = new EventRecorder(options.transport, { component: FIELD_MANAGER });
    this.#failures = new EventRecorder(options.transport, { component: FIELD_MANAGER });
    this.#recoveries = new EventRecorder(options.transport, { component: FIELD_MANAGER });
  }

  /**
   * Writes all objects of the plan. A failed write does not block the remaining writes; the first
   * error is thrown at the end.
   * @returns the milliseconds after which to publish again, if that is needed
   */
  async publish(plan: Plan): Promise<number | undefined> {
    if (
      plan.frontendServices.some((frontendService) =>
        this.#wasRecentlyTakenOver(keyOf(frontendService)),
      )
    )
      return RECLAIM_DELAY;
    const repeatIn = this.#warn(plan);
    const desired = new Set(plan.frontendServices.map(keyOf));
    for (const key of this.serviceErrors.keys())
      if (!desired.has(key)) this.serviceErrors.delete(key);
    const stale = this.#options.services
      .list()
      .filter((service) => isOwn(service) && !desired.has(keyOf(service)));
    const changed = plan.statuses.filter(({ object, status }) => !deepEqual(object.status, status));
    const writes = [
      ...plan.frontendServices.map(
        (frontendService) => () => this.#applyFrontendService(frontendService),
      ),
      ...stale.map((service) => () => this.#remove(service)),
      ...changed.map((change) => () => this.#writeStatus(change)),
    ].values();
    const errors: unknown[] = [];
    const work = async () => {
      for (const write of writes) await write().catch((error: unknown) => errors.push(error));
    };
    await Promise.all(Array.from({ length: CONCURRENT_WRITES }, work));
    if (errors.length > 0) throw errors[0];
    return repeatIn;
  }

  #wasRecentlyTakenOver(key: string): boolean {
    const last = this.#applied.get(`${endpointSlices.kind} ${key}`);
    const holder =
      this.#options.endpointSlices.get(key)?.endpoints?.[0]?.addresses[0] ?? this.#options.address;
    return (
      holder !== this.#options.address &&
      last !== undefined &&
      performance.now() - last.at < RECLAIM_DELAY
    );
  }

  async stop(): Promise<void> {
    await Promise.all([this.#events.stop(), this.#failures.stop(), this.#recoveries.stop()]);
  }

  reportBackend(route: core.ObjectReference, report: BackendReport): void {
    const message = formatBackendReport(report);
    if (report.cause === undefined)
      this.#recoveries.event(route, "Normal", BACKEND_REACHABLE, message);
    else this.#failures.event(route, "Warning", BACKEND_UNREACHABLE, message);
  }

  reportUnknownClient(ingress: KubeObject): void {
    this.#events.event(
      referenceTo(ingress, ingresses),
      "Warning",
      "ClientAddressUnknown",
      "Refused a request that could not be checked against the source ranges: another node or a forwarded port hid its client's address",
    );
  }

  /** Returns the milliseconds until the warnings must be repeated, if there are any. */
  #warn({ warnings }: Plan): number | undefined {
    const now = (this.#options.clock ?? realClock).elapsed();
    const recordsAll = this.#warned.size === 0 || now - this.#warnedAt >= WARNING_PERIOD;
    if (recordsAll) this.#warnedAt = now;
    const warned = new Map<string, Plan["warnings"][number]>();
    for (const warning of warnings) {
      const { collection, object, reason, message } = warning;
      const id = `${object.metadata.uid} ${message}`;
      if ((recordsAll || !this.#warned.has(id)) && !warned.has(id))
        this.#events.event(referenceTo(object, collection), "Warning", reason, message);
      warned.set(id, warning);
    }
    for (const [id, { collection, object, message }] of this.#warned)
      if (!warned.has(id))
        this.#recoveries.event(
          referenceTo(object, collection),
          "Normal",
          WARNING_RESOLVED,
          `No longer applies: ${message}`,
        );
    this.#warned = warned;
    return warned.size > 0 ? this.#warnedAt + WARNING_PERIOD - now : undefined;
  }

  async #writeStatus({ collection, object, status }: Plan["statuses"][number]): Promise<void> {
    const updated = {
      apiVersion: `${collection.group}/${collection.version}`,
      kind: collection.kind,
      ...object,
      status,
    };
    await resource(this.#options.transport, collection, object.metadata.namespace)
      .updateStatus(updated, { fieldManager: FIELD_MANAGER })
      .catch(ignoreStale);
  }

  async #applyFrontendService(frontendService: FrontendService): Promise<void> {
    const key = keyOf(frontendService);
    try {
      const service = await this.#apply(
        services,
        this.#options.services.get(key),
        this.#service(frontendService),
      );
      await this.#apply(
        endpointSlices,
        this.#options.endpointSlices.get(key),
        this.#slice(frontendService, service),
      );
      this.serviceErrors.delete(key);
    } catch (error) {
      this.serviceErrors.set(key, `Failed to set up Service ${key}: ${(error as Error).message}`);
      throw error;
    }
  }

  #service({
    metadata,
    ports,
    isInternal,
  }: FrontendService): KubeObject & { spec: core.ServiceSpec } {
    return {
      apiVersion: "v1",
      kind: "Service",
      metadata: { ...metadata, labels: { ...metadata.labels, [SERVICE_LABEL]: "true" } },
      spec: {
        // A node port would expose the gateway on every address of the machine.
        ...(!isInternal && { type: "LoadBalancer", allocateLoadBalancerNodePorts: false }),
        ipFamilies: [this.#family],
        ports: ports.map((port) => ({ name: portName(port), port, protocol: "TCP" })),
      },
    };
  }

  #slice(
    frontendService: FrontendService,
    { metadata: { namespace, name, uid } }: KubeObject,
  ): discovery.EndpointSlice {
    const { address, targetPortOf } = this.#options;
    return {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: {
        namespace: namespace!,
        name: name!,
        labels: {
          [SERVICE_LABEL]: "true",
          [SERVICE_NAME_LABEL]: name!,
          "endpointslice.kubernetes.io/managed-by": FIELD_MANAGER,
        },
        ownerReferences: [
          { apiVersion: "v1", kind: "Service", name: name!, uid: uid!, controller: true },
        ],
      },
      addressType: this.#family,
      endpoints: [{ addresses: [address], conditions: { ready: true } }],
      ports: frontendService.ports.flatMap((port) => {
        const target = targetPortOf(keyOf(frontendService), port);
        return target === undefined
          ? []
          : [{ name: portName(port), protocol: "TCP", port: target }];
      }),
    };
  }

  async #apply(
    collection: Collection,
    live: KubeObject | undefined,
    desired: KubeObject,
  ): Promise<KubeObject> {
    const id = `${collection.kind} ${keyOf(desired)}`;
    const last = this.#applied.get(id);
    if (
      live &&
      last?.result.metadata.resourceVersion === live.metadata.resourceVersion &&
      deepEqual(last?.desired, desired)
    )
      return live;
    if (live && !isManagedByGateway(live))
      throw new Error(`a ${collection.kind} of that name exists, and is not the controller's`);
    const { namespace, name } = desired.metadata;
    const result = await resource(this.#options.transport, collection, namespace).patch(
      name!,
      "apply",
      desired,
      {
        fieldManager: FIELD_MANAGER,
        force: true,
      },
    );
    this.#applied.set(id, { desired, result, at: performance.now() });
    return result;
  }

  /** Deletes a Service. The garbage collector deletes its EndpointSlice. */
  async #remove(service: KubeObject): Promise<void> {
    const { namespace, name, uid } = service.metadata;
    for (const { kind } of [services, endpointSlices])
      this.#applied.delete(`${kind} ${keyOf(service)}`);
    await resource(this.#options.transport, services, namespace)
      .delete(name!, { preconditions: { uid: uid! } })
      .catch(ignoreStale);
  }
}
