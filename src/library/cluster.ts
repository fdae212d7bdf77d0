import type { Kinds } from "../api/gen/kinds.ts";
import type { KubeObject } from "../api/object.ts";
import { Client } from "../client/client.ts";
import { applyManifests, type Manifests } from "../client/manifests.ts";
import type { OffsetClock } from "../client/offset-clock.ts";
import { builtin, type Collection, type Resource } from "../client/resources.ts";
import { type Condition, hasCondition, type WaitOptions, waitFor } from "../client/wait-for.ts";
import { isBun, isDeno } from "../platform/runtime/runtime.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { type Fault, type FaultRules, Faults, faultRules } from "./faults.ts";

/** A kind that comes with Kubernetes, such as "apps/v1/Deployment", or the collection of another (`collection`). */
export type KindOrCollection = keyof Kinds | Collection<KubeObject>;
export type ObjectOf<K> = K extends keyof Kinds ? Kinds[K] : K extends Collection<infer T> ? T : never;

/** Who this library writes as. */
const NAME = "kubun";

/**
 * A cluster in this process: the API, its store, the controllers and the
 * scheduler of kubun, without root, sockets or files. It starts within
 * milliseconds, many run side by side, and nothing is left of it at its end.
 * On Node.js they run in a child process, which exits with this one.
 *
 * ```ts
 * import { expect, test } from "bun:test";
 * import { Cluster } from "kubun";
 *
 * test("a deployment runs", async () => {
 *   await using cluster = await Cluster.start({ nodes: 3, simulated: true });
 *   await cluster.apply(`
 *     apiVersion: apps/v1
 *     kind: Deployment
 *     metadata: {name: web}
 *     spec:
 *       replicas: 3
 *       selector: {matchLabels: {app: web}}
 *       template:
 *         metadata: {labels: {app: web}}
 *         spec: {containers: [{name: web, image: web}]}
 *   `);
 *   await cluster.waitFor("apps/v1/Deployment", "web", "Available");
 *   const { items } = await cluster.in("v1/Pod").list();
 *   expect(items.length).toBe(3);
 * });
 * ```
 */
export class Cluster implements AsyncDisposable {
  /** As an administrator. What works with `kubun/client`, such as an operator, takes it. */
  readonly client: Client;
  /** The time of the cluster: `await cluster.clock.advance(3_600_000)` lets an hour pass. */
  readonly clock: OffsetClock;
  /** Errors, conflicts, throttling, latency and broken watches, for this cluster's clients and for other programs. */
  readonly faults: FaultRules;
  readonly #backend: Backend;
  readonly #faults = new Faults();
  #stopped: Promise<void> | undefined;

  private constructor(backend: Backend) {
    this.#backend = backend;
    this.clock = backend.clock;
    this.faults = faultRules(backend);
    this.client = this.clientOf("kubernetes-admin", "system:masters");
  }

  /** Resolves when the cluster can be used. Throws a RangeError for options that make no sense. */
  static async start(given: ClusterOptions | { from: Cluster } = {}): Promise<Cluster> {
    if (given.from instanceof Cluster) {
      const other = Object.keys(given).find((key) => key !== "from");
      if (other) throw new RangeError(`${other} can't be used with from: a clone has the settings of its source`);
      return given.from.clone();
    }
    const options = given as ClusterOptions;
    const { startBackend } = await (isBun || isDeno ? import("./in-process.ts") : import("./child-backend.ts"));
    return new Cluster(await startBackend(options));
  }

  /** Starts an independent copy with the same objects, settings and time. It has its own keys, and no injected faults. */
  async clone(): Promise<Cluster> {
    if (this.#stopped) throw new Error("a cluster that was stopped can't be cloned");
    return new Cluster(await this.#backend.clone());
  }

  /** A client with the rights of a user, for what has to do with fewer. */
  clientOf(user: string, ...groups: string[]): Client {
    return new Client(this.#faults.around(this.#backend.transport(user, ...groups)), NAME);
  }

  /**
   * Makes objects of any kind as given, or changes what is given of them, as `kubectl apply --server-side` does.
   * @param manifests YAML or JSON of one or more documents, or objects
   * @param namespace of those that name none
   * @throws StatusError when the server refuses, and TypeError for what is no manifest
   */
  apply(manifests: Manifests, namespace?: string): Promise<KubeObject[]> {
    return applyManifests(this.client.transport, manifests, { fieldManager: NAME, namespace });
  }

  /** The verbs on the objects of a kind, in a namespace or all: `cluster.in("v1/Pod", "default").list()`. */
  in<K extends KindOrCollection>(kind: K, namespace?: string): Resource<ObjectOf<K>> {
    return this.client.in(collectionOf(kind), namespace) as Resource<ObjectOf<K>>;
  }

  /**
   * Resolves with an object once it is as it is wanted, and waits for one that is not there yet.
   * @param condition a condition of its status that has to be true, such as "Available", or a function of the object
   * @throws Error that says how the object is, when that takes more than 30 s or the timeout of the options
   */
  waitFor<K extends KindOrCollection>(
    kind: K,
    name: string,
    condition: string | Condition<ObjectOf<K>>,
    options?: WaitOptions,
  ): Promise<ObjectOf<K>> {
    const holds = typeof condition === "string" ? hasCondition(condition) : (condition as Condition<KubeObject>);
    return waitFor(this.client.transport, collectionOf(kind), name, holds, options) as Promise<ObjectOf<K>>;
  }

  /** Lets a node fall silent: its pods stay as they are, and its lease runs out. Throws StatusError where there is no such node. */
  async stopNode(name: string): Promise<void> {
    await this.#keep(name, null);
  }

  /** Lets it answer again. */
  async startNode(name: string): Promise<void> {
    await this.#keep(name, "fake");
  }

  /** The simulation has the nodes with this annotation. */
  async #keep(name: string, value: string | null): Promise<void> {
    await this.in("v1/Node").patch(name, "merge", { metadata: { annotations: { "kwok.x-k8s.io/node": value } } });
  }

  /**
   * Refuses requests of this cluster's clients, not those of its own parts: what
   * the function returns is thrown in place of an answer. Ends with what it returns.
   *
   * ```ts
   * using _ = cluster.inject(({ verb }) => (verb === "patch" ? new Error("connection reset") : undefined));
   * await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } }).catch(({ message }) => console.log(message));
   * ```
   */
  inject(fault: Fault): Disposable {
    return this.#faults.add(fault);
  }

  /**
   * Opens a port for other programs, such as kubectl or an operator in another
   * language, and resolves with the path of a kubeconfig for them. Both go with the cluster.
   */
  kubeconfig(): Promise<string> {
    return this.#backend.kubeconfig();
  }

  /** Ends all of it. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#backend.stop();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

const collectionOf = (kind: KindOrCollection): Collection<KubeObject> => (typeof kind === "string" ? builtin(kind) : kind);
