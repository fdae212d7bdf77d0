// biome-ignore-all lint/complexity/noArguments: a rest parameter would change the public types

import type { KubeObject } from "../api/object.ts";
import { formatExplanations } from "../api/rules/explain/format.ts";
import { causesOf, unhealthyComponents } from "../client/causes.ts";
import { checkArgument, checkSurplus, warnOnce } from "../client/check-arguments.ts";
import { applyChecked } from "../client/checked-manifests.ts";
import type { CheckedResource } from "../client/checked-resource.ts";
import { checkWait, checkWaitForDeletion } from "../client/checked-waits.ts";
import { Client, collectionOf } from "../client/client.ts";
import { ClientEnvironment } from "../client/environment.ts";
import { explainCluster } from "../client/explain.ts";
import type { Manifests } from "../client/manifests.ts";
import { warnOfMistakenName } from "../client/mistaken-name.ts";
import type { OperatorManifests } from "../client/mod.ts";
import type { KindOrCollection, ObjectOf, Stored } from "../client/object-types.ts";
import type { OffsetClock } from "../client/offset-clock.ts";
import type { Collection } from "../client/resources.ts";
import { editable } from "../client/results.ts";
import {
  type Condition,
  type Explainer,
  type WaitOptions,
  waitFor,
  waitForDeletion,
} from "../client/wait-for.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import type { BaseBackend } from "./backend.ts";
import { type Fault, type FaultRules, Faults, faultRules } from "./faults.ts";
import { install } from "./install.ts";
import { withSerializableIntegers } from "./serializable.ts";

/** Milliseconds that a stopping cluster waits for its operators to release their Leases. */
const OPERATOR_GRACE = 1000;

/** The field manager. */
const FIELD_MANAGER = "kubun";

/** What the `Cluster` classes of `kubun` and `kubun/web` have in common. */
export abstract class BaseCluster<B extends BaseBackend<B>> implements AsyncDisposable {
  /** An admin client, for use with `kubun/client`, such as `operate`. */
  readonly client: Client;
  /** The cluster's clock: `await cluster.clock.advance(3_600_000)` skips an hour. */
  readonly clock: OffsetClock;
  /**
   * Injects errors, conflicts, throttling, latency and broken watches, for this cluster's clients
   * and for other programs.
   */
  readonly faults: FaultRules;
  /** @internal */
  readonly backend: B;
  readonly #faults = new Faults();
  readonly #environment: ClientEnvironment;
  #stopped: Promise<void> | undefined;

  protected constructor(backend: B) {
    this.backend = backend;
    this.clock = backend.clock;
    this.#environment = new ClientEnvironment(backend.clock);
    this.faults = faultRules(backend);
    this.client = this.clientOf("kubernetes-admin", "system:masters");
  }

  /** @internal */
  protected cloneBackend(): Promise<B> {
    if (this.#stopped) throw new Error("a cluster that was stopped can't be cloned");
    return this.backend.clone();
  }

  /**
   * A client that acts as the given user, for testing RBAC permissions. That of a ServiceAccount has
   * its namespace and groups, as in a pod.
   */
  clientOf(user: string, ...groups: string[]): Client {
    checkArgument("clientOf", "user", user, "string");
    for (const group of groups) checkArgument("clientOf", "each group", group, "string");
    const namespace = /^system:serviceaccount:([^:]+):[^:]+$/.exec(user)?.[1];
    const ofAccount = namespace
      ? ["system:serviceaccounts", `system:serviceaccounts:${namespace}`]
      : [];
    const allGroups = new Set([...groups, ...ofAccount]);
    const direct = this.backend.transport(user, ...allGroups);
    const transport = this.#faults.wrap(withSerializableIntegers(direct));
    const client = new Client(transport, FIELD_MANAGER, namespace);
    client.environment = this.#environment;
    client.podAccess = this.backend.podAccess?.(user, ...allGroups);
    return client;
  }

  /**
   * Applies the result of `manifestsOf`, except for its Deployment, and returns a client with the
   * identity of the operator's pod. With that client, `operate` answers the webhooks, and rejects if
   * a reconcile lacks a permission.
   */
  async install(manifests: OperatorManifests): Promise<Client> {
    const installation = await install(this.client, this.backend, manifests);
    const { name, namespace } = installation;
    const client = this.clientOf(`system:serviceaccount:${namespace}:${name}`).named(name);
    client.installation = installation;
    return client;
  }

  /**
   * Creates or updates objects of any kind, like `kubectl apply --server-side`. It warns where
   * `applyManifests` refuses input that can be applied.
   * @param manifests YAML or JSON with one or more documents, or objects
   * @param namespace for objects that have none
   * @throws StatusError if the server rejects an object, and TypeError for an invalid manifest
   */
  async apply(manifests: Manifests, namespace?: string): Promise<Stored<KubeObject>[]> {
    if (namespace) checkArgument("apply", "namespace", namespace, "string");
    checkSurplus("apply", arguments, 2);
    const options = { namespace: namespace || undefined };
    return await applyChecked("apply", this.client, manifests, options, ({ message }) =>
      warnOnce(message),
    );
  }

  /**
   * Returns a typed client for one kind, in one namespace or across all namespaces:
   * `cluster.in("v1/Pod", "default").list()`.
   */
  in<K extends KindOrCollection>(kind: K, namespace?: string): CheckedResource<ObjectOf<K>> {
    checkSurplus("in", arguments, 2);
    return this.client.in(collectionOf<Collection>(kind), namespace) as unknown as CheckedResource<
      ObjectOf<K>
    >;
  }

  /**
   * Resolves with an object once it exists and meets a condition.
   * @param condition a status condition, such as "Available" or "Ready=False", or a predicate
   * @throws Error after the timeout, by default 30 s, with the object's status and the problems of
   *   its pods. After 3 s, it prints the same as a warning, because a test runner's timeout can
   *   come first.
   */
  async waitFor<K extends KindOrCollection>(
    kind: K,
    name: string,
    condition: string | Condition<Stored<ObjectOf<K>>>,
    options?: WaitOptions,
  ): Promise<Stored<ObjectOf<K>>> {
    const of = collectionOf<Collection>(kind);
    const api = this.backend.transport("kubun:wait-for", "system:masters");
    const explainer: Explainer = {
      causesOf: async (object) => {
        const causes = [unhealthyComponents(api), causesOf(api, of, object, this.clock.now())];
        return (await Promise.all(causes)).flat();
      },
      warn: (message) => console.warn(`kubun: still waiting; ${message}`),
    };
    const predicate = await checkWait(api, kind, name, condition, options);
    const object = await waitFor(this.client.transport, of, name, predicate, options, explainer);
    return editable(object) as Stored<ObjectOf<K>>;
  }

  /**
   * Resolves once an object does not exist, or another has taken its name.
   * @param name or the object, such as the result of `delete`
   * @throws Error after the timeout, by default 30 s, with the object's finalizers
   */
  async waitForDeletion(
    kind: KindOrCollection,
    name: string | KubeObject,
    options?: WaitOptions,
  ): Promise<void> {
    const of = collectionOf<Collection>(kind);
    const awaited = checkWaitForDeletion(of, name, options);
    if (await waitForDeletion(this.client.transport, of, awaited, options)) return;
    // As a component, so that the search uses up no fault.
    const api = this.backend.transport("system:kubun:wait-for", "system:masters");
    const given = awaited.namespace || options?.namespace;
    const namespace = of.namespaced ? given || "default" : undefined;
    await warnOfMistakenName(api, of, awaited.name, namespace, Boolean(given));
  }

  /**
   * Resolves with text that says which workloads, Services and routes do not serve, and why, with
   * the last lines of their logs. It is empty if none shows a problem.
   */
  async explain(): Promise<string> {
    // As a component, so that injected faults do not apply.
    const api = this.backend.transport("system:kubun:explain", "system:masters");
    return formatExplanations(await explainCluster(api, { now: this.clock.now() }));
  }

  /**
   * Stops a node's heartbeats, so that its lease expires. Throws StatusError if the node does not
   * exist.
   */
  async stopNode(name: string): Promise<void> {
    await this.#annotateNode(name, null);
  }

  /** Resumes a node's heartbeats. */
  async startNode(name: string): Promise<void> {
    await this.#annotateNode(name, "fake");
  }

  /** The simulation manages only nodes with this annotation. */
  async #annotateNode(name: string, value: string | null): Promise<void> {
    if (this.backend.podAccess)
      throw new Error("stopNode and startNode need `simulated: true`: a real node keeps running");
    await this.in("v1/Node").patch(name, "merge", {
      metadata: { annotations: { "kwok.x-k8s.io/node": value } },
    });
  }

  /**
   * Fails requests from this cluster's clients, but not from its components, with the error that
   * `fault` returns. Dispose the result to remove it.
   *
   * ```ts
   * using _ = cluster.inject(({ verb }) => (verb === "patch" ? new Error("connection reset") : undefined));
   * const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } };
   * await cluster.apply(namespace).catch(({ message }) => console.log(message));
   * ```
   */
  inject(fault: Fault): Disposable {
    checkArgument("inject", "fault", fault, "function");
    return this.#faults.add(fault);
  }

  /** Stops the cluster, and the operators and informers of its clients. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const operators = this.#environment.end();
    if (operators) await waitAtMost(operators, OPERATOR_GRACE);
    await this.backend.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
