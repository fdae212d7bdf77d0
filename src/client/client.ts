// One connection to a cluster, for programs such as operators and scripts.
import { apiVersion, type GroupVersionResource, type KubeObject } from "../api/object.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import {
  checkArgument,
  checkCollection,
  checkOptions,
  type OptionRules,
} from "./check-arguments.ts";
import { CheckedResource } from "./checked-resource.ts";
import { HttpTransport } from "./http.ts";
import { defaultConfig, type KubeconfigOptions } from "./kubeconfig.ts";
import type { Collection, Resource } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

/** The options of `Client.connect`. */
export interface ConnectOptions extends KubeconfigOptions {
  /**
   * The path of a kubeconfig. Defaults to the first file of $KUBECONFIG, the pod's service account,
   * or ~/.kube/config.
   */
  kubeconfig?: string;
  /**
   * Returns an integer beyond 2^53 in a custom resource or in raw JSON as a `bigint`, instead of
   * the nearest number.
   */
  bigInts?: boolean;
}

/** The options of `Client.apply`. */
export interface ApplyOptions {
  /**
   * Set as the controller ownerReference, so deleting the owner deletes the object. Must be in the
   * same namespace or cluster-scoped.
   */
  owner?: KubeObject;
  /** A subresource to apply to, such as "status". */
  subresource?: string;
}

/**
 * Without one of its options, a program would connect to another cluster.
 * @internal
 */
export const connectRules: OptionRules<ConnectOptions> = {
  types: { kubeconfig: "string", context: "string", server: "string", bigInts: "boolean" },
  critical: ["kubeconfig", "context", "server"],
};

const applyRules: OptionRules<ApplyOptions> = { types: { owner: "object", subresource: "string" } };

/**
 * What the clients of one cluster in the library have in common. Their operators share a leader
 * election.
 * @internal
 */
export interface ClientEnvironment {
  readonly clock: Clock;
}

/**
 * A connection to a cluster. Create one with `Client.connect`.
 *
 * ```ts
 * using client = await Client.connect("my-program");
 * const { items } = await client.in(builtin("v1/Pod"), "default").list();
 * ```
 */
export class Client implements Disposable {
  readonly transport: ApiTransport;
  /** The field manager and User-Agent. */
  readonly name: string;
  /** The namespace of the pod or of the kubeconfig's context. */
  readonly namespace: string;
  /** @internal */
  environment: ClientEnvironment = { clock: realClock };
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
    checkOptions("Client.connect", options, connectRules);
    const config = await defaultConfig(options.kubeconfig, options);
    const transport = new HttpTransport(config, { userAgent: name, bigInts: options.bigInts });
    return new Client(transport, name, config.namespace, () => transport.close());
  }

  /**
   * Returns a client for one resource, as in `client.in(pods, "default").list()`. Without a
   * namespace, lists and watches cover all namespaces, and other calls use the object's namespace
   * or the client's.
   */
  in<T extends KubeObject>(
    of: GroupVersionResource & { item?: T },
    namespace?: string,
  ): Resource<T> {
    checkCollection("in", "the first argument", of);
    if (namespace) checkArgument("in", "namespace", namespace, "string");
    return new CheckedResource<T>(this.transport, of, namespace, this.namespace);
  }

  /**
   * Creates or updates the object with server-side apply. Fields that this client applied earlier
   * and now omits are removed. Other managers' fields are kept.
   * @throws StatusError if the API server rejects the request
   */
  apply<T extends KubeObject>(
    of: Collection<T>,
    object: T,
    options: ApplyOptions = {},
  ): Promise<T> {
    checkCollection("apply", "the first argument", of);
    checkArgument("apply", "metadata", object?.metadata, "object");
    checkOptions("apply", options, applyRules);
    const { owner, subresource } = options;
    const { name, namespace = of.namespaced ? this.namespace : undefined } = object.metadata;
    if (!name) throw new TypeError(`a ${of.kind} without metadata.name can't be applied`);
    const metadata = owner
      ? { ...object.metadata, ownerReferences: [ownerReference(owner)] }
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
    return this.transport.patch<T>(target, "apply", manifest, {
      fieldManager: this.name,
      force: true,
    });
  }

  /** Aborts all requests in flight. */
  [Symbol.dispose](): void {
    this.#close();
  }
}

function ownerReference(owner: KubeObject) {
  const { apiVersion, kind, metadata } = owner;
  if (!apiVersion || !kind || !metadata.name || !metadata.uid)
    throw new TypeError("an owner needs apiVersion, kind, name and uid, as the server gave them");
  return {
    apiVersion,
    kind,
    name: metadata.name,
    uid: metadata.uid,
    controller: true,
    blockOwnerDeletion: true,
  };
}
