// A garbage collector on the in-memory API and a simulated clock. Tests see its requests, and can
// act just before one of them.
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import type { EventSink } from "../../client/events.ts";
import { InformerFactory } from "../../client/informer.ts";
import { type Collection, collection, configMaps, nodes } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import type { Controller } from "../framework/context.ts";
import { garbageCollector } from "./controller.ts";

export const widgets: Collection = collection("example.com", "v1", "widgets", "Widget");

export interface TestObject {
  readonly target: Target & { name: string };
  /** A reference to the object, which does not block its deletion. */
  readonly ref: metaV1.OwnerReference;
  /** The current metadata, or undefined if the object is gone. */
  readonly metadata: metaV1.ObjectMeta | undefined;
  /** The names in its owner references. */
  readonly owners: string[] | undefined;
  patch(metadata: metaV1.ObjectMeta): Promise<unknown>;
  delete(propagationPolicy?: "Orphan" | "Foreground"): Promise<unknown>;
}

/** A reference to an object that never existed. */
export const missingOwner = (of: Collection = configMaps): metaV1.OwnerReference => ({
  apiVersion: apiVersion(of),
  kind: of.kind,
  name: "missing",
  uid: "missing-uid",
});

export class TestCollector implements AsyncDisposable {
  readonly clock = new SimulatedClock();
  readonly api = new MemoryApi(this.clock);
  readonly informers: InformerFactory;
  /** Such as "get configmaps/a", "list nodes" and "raw /apis". */
  readonly requests: string[] = [];
  readonly events: Parameters<EventSink["event"]>[] = [];
  /** What runs before a request. It throws to fail the request. */
  readonly before = new Map<string, () => unknown>();
  /** Discovery documents by path, in place of those of `api`. */
  readonly documents = new Map<string, object>();
  /** The resources whose watch events never arrive. */
  readonly lagging = new Set<string>();
  readonly controller: Controller;

  constructor() {
    this.api.resources.push(configMaps, nodes, widgets);
    const { clock } = this;
    const transport = this.#transport();
    const log = { info() {}, warn() {}, error() {} };
    this.informers = new InformerFactory(transport, { clock, log });
    const events = (): EventSink => ({ event: (...event) => void this.events.push(event) });
    this.controller = garbageCollector(
      { transport, informers: this.informers, clock, log, gates: defaultGates, events },
      5,
    );
  }

  #transport(): ApiTransport {
    const { api, lagging } = this;
    const send = async <T>(request: string, work: () => Promise<T>): Promise<T> => {
      this.requests.push(request);
      await this.before.get(request)?.();
      return work();
    };
    const path = ({ resource, name }: Target): string => `${resource}/${name}`;
    return {
      get: (target) => send(`get ${path(target)}`, () => api.get(target)),
      list: (target) => send(`list ${target.resource}`, () => api.list(target)),
      raw: (url) => send(`raw ${url}`, async () => this.documents.get(url) ?? api.raw(url)),
      patch: (target, type, body) =>
        send(`patch ${path(target)}`, () => api.patch(target, type, body)),
      delete: (target, options) =>
        send(`delete ${path(target)}`, () => api.delete(target, options)),
      create: api.create.bind(api),
      update: api.update.bind(api),
      deleteCollection: api.deleteCollection.bind(api),
      async *watch(target, options, signal) {
        for await (const event of api.watch<never>(target, options, signal))
          if (!lagging.has(target.resource)) yield event;
      },
    };
  }

  /** Resolves when the collector is idle. */
  async start(): Promise<void> {
    this.informers.start();
    this.controller.start();
    await this.settle();
  }

  /** Lets the collector react, then advances the clock by `ms`, and lets it react again. */
  async settle(ms = 0): Promise<void> {
    await this.api.idle();
    if (ms === 0) return;
    this.clock.advance(ms);
    await this.api.idle();
  }

  /** Like `before`, for the next such request only. */
  once(request: string, action: () => unknown): void {
    this.before.set(request, () => {
      this.before.delete(request);
      return action();
    });
  }

  /** How often the collector has sent this request. */
  count(request: string): number {
    return this.requests.filter((sent) => sent === request).length;
  }

  /** Creates an object. Its namespace, if it has one, is "default" unless `metadata` names one. */
  async create(
    name: string,
    metadata: metaV1.ObjectMeta = {},
    of: Collection = configMaps,
  ): Promise<TestObject> {
    const { api } = this;
    const namespace = of.namespaced ? (metadata.namespace ?? "default") : undefined;
    const target = { ...of, namespace, name };
    const created = await api.create<KubeObject>(target, { metadata: { ...metadata, name } });
    const uid = created.metadata.uid!;
    const current = (): metaV1.ObjectMeta | undefined =>
      api.all(of).find((object) => object.metadata.uid === uid)?.metadata;
    return {
      target,
      ref: { apiVersion: apiVersion(of), kind: of.kind, name, uid },
      get metadata() {
        return current();
      },
      get owners() {
        return current()?.ownerReferences?.map((owner) => owner.name);
      },
      patch: (changes) => api.patch(target, "merge", { metadata: changes }),
      delete: (propagationPolicy) => api.delete(target, { propagationPolicy }),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.controller.stop();
    await this.informers.stop();
  }
}
