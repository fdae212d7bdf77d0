// One connection to a cluster, for programs such as operators and scripts.
// biome-ignore-all lint/complexity/noArguments: a rest parameter would change the public types

import type { Kinds } from "../api/gen/kinds.ts";
import { apiVersion, type GroupVersionResource, type KubeObject } from "../api/object.ts";
import {
  checkArgument,
  checkBody,
  checkCollection,
  checkOptions,
  checkSurplus,
  type OptionRules,
  warnOnce,
} from "./check-arguments.ts";
import { CheckedResource, checkName } from "./checked-resource.ts";
import { ClientEnvironment } from "./environment.ts";
import type { Selection } from "./informer.ts";
import type { Installation } from "./installation.ts";
import { type ConnectOptions, openConnection } from "./kubeconfig-connection.ts";
import { clusterLimits, connectionOptions, writeLimits } from "./limits.ts";
import type { KindOrCollection, ObjectOf, PartialObject, Stored } from "./object-types.ts";
import { Handovers, ownerReferencesWith } from "./owners.ts";
import type { PodAccess } from "./pod-access.ts";
import { builtin, type Collection, keyOf } from "./resources.ts";
import { resultOf } from "./results.ts";
import type { Lister } from "./store.ts";
import type { ApiTransport, LogRequest } from "./transport.ts";

/** The options of `Client.logs`. */
export interface LogOptions extends Partial<Omit<LogRequest, "pod">> {
  /** Ends the log without an error. */
  signal?: AbortSignal;
}

/** The options of `Client.apply`. */
export interface ApplyOptions {
  /**
   * Added to the object's ownerReferences as its controller, so the object is deleted with its
   * owners. Must be in the same namespace or cluster-scoped.
   */
  owner?: KubeObject;
  /** A subresource to apply to, such as "status". */
  subresource?: string;
  /** Returns the result without storing it. */
  dryRun?: boolean;
  /** With false, changing a field that another manager has set is a conflict. Default true. */
  force?: boolean;
  /** The manager of the applied fields. The default is the client's name. */
  fieldManager?: string;
}

/**
 * Without one of its options, a program would connect to another cluster.
 * @internal
 */
export const connectRules: OptionRules<ConnectOptions> = {
  types: {
    kubeconfig: "string",
    context: "string",
    server: "string",
    namespace: "string",
    bigInts: "boolean",
    protocol: "string",
    onWarning: "function",
  },
  critical: ["kubeconfig", "context", "server", "namespace"],
  limits: {
    ...writeLimits,
    kubeconfig: ["config", "configFile", "configPath", "file", "path"],
    context: ["ctx", "cluster", "user"],
    server: ["baseUrl", "url", "host", "master", "endpoint"],
    token: [],
    impersonate: ["as"],
  },
};

const applyRules: OptionRules<ApplyOptions> = {
  types: {
    owner: "object",
    subresource: "string",
    dryRun: "boolean",
    force: "boolean",
    fieldManager: "string",
  },
  critical: ["force", "subresource"],
  limits: { ...writeLimits, ...clusterLimits, force: [] },
};

const logRules: OptionRules<LogOptions> = {
  types: {
    namespace: "string",
    container: "string",
    follow: "boolean",
    previous: "boolean",
    timestamps: "boolean",
    tailLines: "number",
    sinceSeconds: "number",
    signal: "object",
  },
  isClosed: true,
};

/** @internal */
export const collectionOf = <C extends GroupVersionResource>(
  kind: keyof Kinds | C,
): Collection | C => (typeof kind === "string" ? builtin(kind) : kind);

/** @internal */
export function checkClient(caller: string, client: Client): void {
  if (!client?.environment)
    throw new TypeError(`${caller}: the first argument must be a Client, such as cluster.client`);
}

/**
 * A connection to a cluster. Create one with `Client.connect`, or with `connect` in a page.
 *
 * ```ts
 * using client = await Client.connect("my-program");
 * const { items } = await client.in("v1/Pod", "default").list();
 * ```
 */
export class Client implements Disposable {
  readonly transport: ApiTransport;
  /** The field manager. It also names an operator's Lease and finalizer. */
  readonly name: string;
  /** The namespace of the pod or of the kubeconfig's context. */
  readonly namespace: string;
  readonly #ownEnvironment = new ClientEnvironment();
  /** @internal */
  environment: ClientEnvironment = this.#ownEnvironment;
  /**
   * Set if the connection itself does not have this client's name.
   * @internal
   */
  fieldManager: string | undefined;
  /**
   * The caches of the kinds that this client's running operators own.
   * @internal
   */
  readonly dependents = new Map<Lister<KubeObject>, Collection>();
  /** @internal */
  podAccess: PodAccess | undefined;
  /** @internal */
  installation: Installation | undefined;
  readonly #handovers = new Handovers();
  readonly #close: () => void;

  constructor(
    transport: ApiTransport,
    name: string,
    namespace = "default",
    close: () => void = () => {},
  ) {
    this.transport = transport;
    this.name = name;
    this.namespace = namespace;
    this.#close = close;
  }

  /**
   * Loads the cluster's configuration. No connection is opened until the first request.
   * @param name the program's name, such as "website-operator"
   * @throws Error if the configuration is missing or incomplete
   */
  static async connect(name: string, options: ConnectOptions = {}): Promise<Client> {
    checkArgument("Client.connect", "name", name, "string");
    if (/[./](kubeconfig|ya?ml|conf)$|\/config$/.test(name) && !options?.kubeconfig)
      throw new TypeError(
        `Client.connect: the first argument is the program's name: for a file, pass { kubeconfig: ${JSON.stringify(name)} } after it`,
      );
    checkSurplus("Client.connect", arguments, 2);
    checkOptions("Client.connect", options, connectRules);
    const { transport, podAccess, namespace, kubeconfig, context, close } = await openConnection(
      name,
      options,
    );
    connectionOptions.set(transport, { kubeconfig, context });
    const client = new Client(transport, name, namespace, close);
    client.podAccess = podAccess;
    return client;
  }

  /** The machine's clock, or that of the client's `Cluster`. Use `now()` in place of `Date.now()`. */
  get clock(): { now(): number } {
    return this.environment.clock;
  }

  /**
   * Returns a client with another name on the same connection. An operator on it has its own Lease,
   * finalizer and applied fields.
   */
  named(name: string): Client {
    checkSurplus("named", arguments, 1);
    checkArgument("named", "name", name, "string");
    const client = this.#derived(name, this.namespace);
    client.fieldManager = name;
    return client;
  }

  /** @internal */
  inNamespace(namespace: string): Client {
    return namespace === this.namespace ? this : this.#derived(this.name, namespace);
  }

  #derived(name: string, namespace: string): Client {
    const client = new Client(this.transport, name, namespace);
    client.environment = this.environment;
    client.podAccess = this.podAccess;
    client.installation = this.installation;
    client.fieldManager = this.fieldManager;
    return client;
  }

  /**
   * Returns a client for one resource, as in `client.in("v1/Pod", "default").list()`. Without a
   * namespace, lists and watches cover all namespaces, and other calls use the object's namespace
   * or the client's.
   */
  in<Name extends keyof Kinds>(kind: Name, namespace?: string): CheckedResource<Kinds[Name]>;
  in<T extends KubeObject>(
    of: GroupVersionResource & { item?: T },
    namespace?: string,
  ): CheckedResource<T>;
  in(kind: keyof Kinds | GroupVersionResource, namespace?: string): unknown {
    const of = collectionOf(kind);
    checkCollection("in", "the first argument", of);
    // `operate` takes selectors in this form. Here they would be dropped.
    const beside = of as Selection;
    if (beside.labelSelector || beside.fieldSelector || (beside.namespace && !namespace))
      throw new TypeError("in: pass a namespace after the kind, and a selector to the call");
    checkSurplus("in", arguments, 2);
    if (namespace) checkName("in", "namespace", namespace);
    return new CheckedResource(this.transport, of, namespace, this);
  }

  /**
   * Creates or updates the object with server-side apply. Fields that this client applied earlier
   * and now omits are removed. Other managers' fields are kept, unless this sets them too.
   * @throws StatusError if the API server rejects the request
   */
  apply<T extends KubeObject>(
    of: Collection<T>,
    object: T,
    options?: ApplyOptions,
  ): Promise<Stored<T>>;
  apply<K extends KindOrCollection>(
    kind: K,
    object: PartialObject<ObjectOf<K>> & KubeObject,
    options?: ApplyOptions,
  ): Promise<Stored<ObjectOf<K>>>;
  apply(kind: KindOrCollection, object: KubeObject, options: ApplyOptions = {}): Promise<unknown> {
    const of = collectionOf(kind);
    checkCollection("apply", "the first argument", of);
    checkArgument("apply", "metadata", object?.metadata, "object");
    checkSurplus("apply", arguments, 3);
    checkBody("apply", object);
    const { owner, subresource, dryRun, force = true, fieldManager } = options;
    const defaultNamespace = owner?.metadata?.namespace ?? this.namespace;
    const { name, namespace = of.namespaced ? defaultNamespace : undefined } = object.metadata;
    // Server-side apply always refuses unknown fields.
    checkOptions("apply", options, applyRules, {
      ...connectionOptions.get(this.transport),
      namespace,
      fieldValidation: "Strict",
    });
    if (!name) throw new TypeError(`a ${of.kind} without metadata.name can't be applied`);
    if (object.kind && object.kind !== of.kind) {
      const mismatch = `apply: the object is a ${object.kind}, not a ${of.kind}`;
      // A ClusterRole is often the template for Roles, which grant less.
      if (object.kind !== `Cluster${of.kind}`) throw new TypeError(mismatch);
      warnOnce(`${mismatch}, and is applied as a ${of.kind}`);
    }
    if (owner) checkArgument("apply", "owner.metadata", owner.metadata, "object");
    const existing = owner && this.#cachedDependent(of, keyOf({ metadata: { name, namespace } }));
    const isTakeover =
      existing && this.#handovers.check({ ...existing, kind: of.kind }, owner, force);
    const metadata = owner
      ? { ...object.metadata, ownerReferences: ownerReferencesWith(owner, object, namespace) }
      : object.metadata;
    const target = {
      group: of.group,
      version: of.version,
      resource: of.resource,
      name,
      namespace,
      subresource,
    };
    const manifest = { ...object, apiVersion: apiVersion(of), kind: of.kind, metadata };
    const writeOptions = { fieldManager: fieldManager || this.name, force, dryRun };
    const request = this.transport.patch<KubeObject>(target, "apply", manifest, writeOptions);
    if (!isTakeover || dryRun) return resultOf(target, request);
    return resultOf(target, request).then((stored) => {
      this.#handovers.record(stored, owner, this.environment.clock.elapsed());
      return stored;
    });
  }

  #cachedDependent({ group, resource }: Collection, key: string): KubeObject | undefined {
    for (const [cache, of] of this.dependents)
      if (of.group === group && of.resource === resource && cache.get(key)) return cache.get(key);
    return undefined;
  }

  /** Yields the text of a pod's log, in pieces that need not be whole lines. */
  logs(pod: string, options: LogOptions = {}): AsyncIterable<string> {
    checkArgument("logs", "pod", pod, "string");
    checkOptions("logs", options, logRules);
    if (!this.transport.logs) throw new TypeError("logs: this client's transport cannot read logs");
    const { namespace = this.namespace, signal = new AbortController().signal, ...rest } = options;
    const stop = AbortSignal.any([signal, this.environment.signal]);
    return this.transport.logs({ ...rest, namespace, pod }, stop);
  }

  /** Closes the client's own connection, which ends its requests, informers and operators. */
  [Symbol.dispose](): void {
    void this.#ownEnvironment.end();
    this.#close();
  }
}
