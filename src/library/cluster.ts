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

/** A built-in kind such as "apps/v1/Deployment", or the result of `collection`. */
export type KindOrCollection = keyof Kinds | Collection<KubeObject>;
/** The object type of a kind or collection. */
export type ObjectOf<K> = K extends keyof Kinds ? Kinds[K] : K extends Collection<infer T> ? T : never;

/** The field manager. */
const FIELD_MANAGER = "kubun";

/**
 * A cluster in this process: the API, its store, the controllers and the
 * scheduler of kubun, without root, sockets or files. It starts within
 * milliseconds, can run alongside other clusters, and leaves nothing behind when it stops.
 * On Node.js, clusters run in a child process, which exits with its parent.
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
  /** An admin client, for use with `kubun/client`, such as `operate`. */
  readonly client: Client;
  /** The cluster's clock: `await cluster.clock.advance(3_600_000)` skips an hour. */
  readonly clock: OffsetClock;
  /** Injects errors, conflicts, throttling, latency and broken watches, for this cluster's clients and for other programs. */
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

  /** Resolves when the cluster is ready. Throws a RangeError for invalid options. */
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

  /** A client that acts as the given user, for testing RBAC permissions. */
  clientOf(user: string, ...groups: string[]): Client {
    return new Client(this.#faults.wrap(this.#backend.transport(user, ...groups)), FIELD_MANAGER);
  }

  /**
   * Creates or updates objects of any kind, like `kubectl apply --server-side`.
   * @param manifests YAML or JSON with one or more documents, or objects
   * @param namespace for objects that have none
   * @throws StatusError if the server rejects an object, and TypeError for an invalid manifest
   */
  apply(manifests: Manifests, namespace?: string): Promise<KubeObject[]> {
    return applyManifests(this.client.transport, manifests, { fieldManager: FIELD_MANAGER, namespace });
  }

  /** Returns a typed client for one kind, in one namespace or across all namespaces: `cluster.in("v1/Pod", "default").list()`. */
  in<K extends KindOrCollection>(kind: K, namespace?: string): Resource<ObjectOf<K>> {
    return this.client.in(collectionOf(kind), namespace) as Resource<ObjectOf<K>>;
  }

  /**
   * Resolves with an object once it exists and meets a condition.
   * @param condition a status condition that must be True, such as "Available", or a predicate
   * @throws Error with the object's status after the timeout, by default 30 s
   */
  waitFor<K extends KindOrCollection>(
    kind: K,
    name: string,
    condition: string | Condition<ObjectOf<K>>,
    options?: WaitOptions,
  ): Promise<ObjectOf<K>> {
    const predicate = typeof condition === "string" ? hasCondition(condition) : (condition as Condition<KubeObject>);
    return waitFor(this.client.transport, collectionOf(kind), name, predicate, options) as Promise<ObjectOf<K>>;
  }

  /** Stops a node's heartbeats, so that its lease expires. Throws StatusError if the node does not exist. */
  async stopNode(name: string): Promise<void> {
    await this.#annotateNode(name, null);
  }

  /** Resumes a node's heartbeats. */
  async startNode(name: string): Promise<void> {
    await this.#annotateNode(name, "fake");
  }

  /** The simulation manages only nodes with this annotation. */
  async #annotateNode(name: string, value: string | null): Promise<void> {
    await this.in("v1/Node").patch(name, "merge", { metadata: { annotations: { "kwok.x-k8s.io/node": value } } });
  }

  /**
   * Fails requests from this cluster's clients, but not from its components, with the error that `fault` returns.
   * Dispose the result to remove it.
   *
   * ```ts
   * using _ = cluster.inject(({ verb }) => (verb === "patch" ? new Error("connection reset") : undefined));
   * const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } };
   * await cluster.apply(namespace).catch(({ message }) => console.log(message));
   * ```
   */
  inject(fault: Fault): Disposable {
    return this.#faults.add(fault);
  }

  /**
   * Opens a port for other programs, such as kubectl, and resolves with the path of a kubeconfig. Both are removed when
   * the cluster stops.
   */
  kubeconfig(): Promise<string> {
    return this.#backend.kubeconfig();
  }

  /** Stops the cluster. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#backend.stop();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

const collectionOf = (kind: KindOrCollection): Collection<KubeObject> => (typeof kind === "string" ? builtin(kind) : kind);
