// The part of the controller that always runs: it creates the IngressClass and the GatewayClass,
// detects when an Ingress or Gateway uses them, and records Events on Ingresses that no controller
// serves. It does not load the routing code or the data path.
import { deepEqual } from "../api/equal.ts";
import type { KubeObject } from "../api/object.ts";
import { timestamp } from "../api/rules/time.ts";
import { isAlreadyExists, isConflict, isNotFound } from "../api/status.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { type Collection, resource, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { WorkQueue } from "../client/workqueue.ts";
import { logger } from "../platform/log.ts";
import { type GatewayClass, gatewayClasses, gateways } from "./model/api.ts";
import { mergeConditions, newCondition } from "./model/conditions.ts";
import { OptionalInformer } from "./model/definitions.ts";
import { supportedFeatures } from "./model/features.ts";
import {
  CLASS_NAME,
  CONTROLLER,
  FIELD_MANAGER,
  ingressClasses,
  ingresses,
  ingressFilter,
  SERVICE_LABEL,
  unservedReason,
} from "./model/ownership.ts";
import { WARNING_PERIOD } from "./model/warnings.ts";

const log = logger("gateway");
/**
 * Milliseconds before an Ingress is reported as unserved. CONTROLLER_GRACE gives another controller
 * time to publish an address. CLASS_GRACE gives a Helm chart time to create a missing IngressClass.
 */
const CONTROLLER_GRACE = 120_000;
const CLASS_GRACE = 1000;
const writeOptions = { fieldManager: FIELD_MANAGER };
const isOurs = ({ spec }: GatewayClass) => spec.controllerName === CONTROLLER;

function classStatus(gatewayClass: GatewayClass, now: string): NonNullable<GatewayClass["status"]> {
  const problem = gatewayClass.spec.parametersRef && {
    reason: "InvalidParameters",
    message: "parametersRef is not supported",
  };
  return {
    conditions: mergeConditions(
      gatewayClass.status?.conditions,
      [newCondition("Accepted", problem)],
      gatewayClass,
      now,
    ),
    supportedFeatures: supportedFeatures.map((name) => ({ name })),
  };
}

export class ClassController {
  readonly #transport: ApiTransport;
  readonly #informers: InformerFactory;
  readonly #queue = new WorkQueue("gateway-classes", (key) => this.#sync(key), {
    workers: 2,
    log,
  });
  readonly #onDemand: () => void;
  readonly #adoptedClasses: readonly string[];
  readonly #events: EventRecorder;
  readonly #ingressClasses;
  readonly #ingresses;
  readonly #services;
  readonly #gatewayClasses;
  readonly #gateways;
  /**
   * Each class is created only once per start, so that a user's deletion is not undone immediately.
   */
  readonly #created = new Set<string>();
  /** When each unserved Ingress gets its next Event. The key is its UID and the reason. */
  #unserved = new Map<string, number>();

  /**
   * @param adoptedClasses the value of --ingress-class
   * @param onDemand is called whenever `isNeeded` may have changed
   */
  constructor(
    transport: ApiTransport,
    adoptedClasses: readonly string[],
    onDemand: () => void = () => {},
  ) {
    this.#adoptedClasses = adoptedClasses;
    this.#events = new EventRecorder(transport, { component: FIELD_MANAGER });
    this.#transport = transport;
    this.#onDemand = onDemand;
    this.#informers = new InformerFactory(transport, { log });
    const enqueueAll = () => {
      this.#queue.add("demand");
      this.#queue.add("classes");
      this.#queue.add("unserved");
    };
    this.#ingressClasses = this.#informers.for(ingressClasses);
    this.#ingresses = this.#informers.for(ingresses);
    this.#services = this.#informers.for(services, { labelSelector: SERVICE_LABEL });
    for (const informer of [this.#ingressClasses, this.#ingresses, this.#services])
      informer.on({ add: enqueueAll, update: enqueueAll, delete: enqueueAll });
    this.#gatewayClasses = new OptionalInformer(this.#informers, gatewayClasses, enqueueAll);
    this.#gateways = new OptionalInformer(this.#informers, gateways, enqueueAll);
  }

  /**
   * Whether the full controller must run: there is an Ingress or Gateway to serve, or one of its
   * own Services to clean up.
   */
  get isNeeded(): boolean {
    const names = this.#gatewayClasses
      .list()
      .flatMap((each) => (isOurs(each) ? each.metadata.name! : []));
    return (
      this.#services.lister.size > 0 ||
      this.#ingresses.lister
        .list()
        .some(ingressFilter(this.#ingressClasses.lister.list(), this.#adoptedClasses)) ||
      this.#gateways.list().some(({ spec }) => names.includes(spec.gatewayClassName))
    );
  }

  async start(): Promise<void> {
    this.#informers.start();
    await this.#informers.synced();
    this.#queue.add("classes");
    this.#queue.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#queue.stop(), this.#informers.stop(), this.#events.stop()]);
  }

  async #sync(key: string): Promise<void> {
    if (key === "classes") await this.#reconcile();
    else if (key === "unserved") this.#reportUnserved();
    else this.#onDemand();
  }

  #reportUnserved(): void {
    const classes = this.#ingressClasses.lister.list();
    const isServed = ingressFilter(classes, this.#adoptedClasses);
    const before = this.#unserved;
    this.#unserved = new Map();
    for (const ingress of this.#ingresses.lister.list()) {
      if (isServed(ingress) || ingress.status?.loadBalancer?.ingress?.length) continue;
      const { message, isCertain } = unservedReason(ingress, classes);
      const key = `${ingress.metadata.uid} ${message}`;
      const now = performance.now();
      let dueAt = before.get(key) ?? now + (isCertain ? CLASS_GRACE : CONTROLLER_GRACE);
      if (dueAt <= now) {
        this.#events.event(referenceTo(ingress, ingresses), "Warning", "NotServed", message);
        dueAt = now + WARNING_PERIOD;
      }
      this.#queue.addAfter("unserved", dueAt - now);
      this.#unserved.set(key, dueAt);
    }
  }

  async #reconcile(): Promise<void> {
    await this.#create(ingressClasses, this.#ingressClasses.lister.list(), {
      controller: CONTROLLER,
    });
    if (!this.#gatewayClasses.isServed) this.#created.delete(gatewayClasses.kind);
    else if (!this.#gatewayClasses.isLoading)
      await this.#create(gatewayClasses, this.#gatewayClasses.list(), {
        controllerName: CONTROLLER,
      });
    for (const gatewayClass of this.#gatewayClasses.list().filter(isOurs)) {
      const status = classStatus(gatewayClass, timestamp(Date.now()));
      // Old CRDs prune supportedFeatures. The write is then a no-op, so it does not trigger another
      // reconcile.
      if (deepEqual(status, gatewayClass.status)) continue;
      await resource(this.#transport, gatewayClasses)
        .updateStatus({ ...gatewayClass, status }, writeOptions)
        .catch((error: unknown) => {
          if (!isConflict(error) && !isNotFound(error)) throw error;
        });
    }
  }

  async #create(
    collection: Collection,
    existing: readonly KubeObject[],
    spec: object,
  ): Promise<void> {
    if (
      !this.#created.has(collection.kind) &&
      !existing.some(({ metadata }) => metadata.name === CLASS_NAME)
    ) {
      const object = {
        apiVersion: `${collection.group}/${collection.version}`,
        kind: collection.kind,
        metadata: { name: CLASS_NAME },
        spec,
      };
      await this.#transport.create(collection, object, writeOptions).catch((error: unknown) => {
        if (!isAlreadyExists(error)) throw error;
      });
    }
    this.#created.add(collection.kind);
  }
}
