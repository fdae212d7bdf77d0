// The objects that the controller watches.
import type * as core from "../api/gen/core/v1.ts";
import type * as discovery from "../api/gen/discovery/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { timestamp } from "../api/rules/time.ts";
import { SERVICE_NAME_LABEL } from "../api/rules/well-known.ts";
import { referenceTo } from "../client/events.ts";
import { Informer, InformerFactory } from "../client/informer.ts";
import {
  type Collection,
  endpointSlices,
  keyOf,
  namespaces,
  nodes,
  pods,
  secrets,
  services,
} from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { logger } from "../platform/log.ts";
import type { Snapshot } from "./core/model.ts";
import { gatewayClasses, gateways, grpcRoutes, httpRoutes, referenceGrants } from "./model/api.ts";
import { OptionalInformer } from "./model/definitions.ts";
import { hostPortsOf } from "./model/host-ports.ts";
import { sourceAddressesOf } from "./model/node-addresses.ts";
import { ingressClasses, ingresses, SERVICE_LABEL } from "./model/ownership.ts";
import { passwordCheck } from "./model/passwords.ts";
import type { RuleSource } from "./model/table.ts";

export interface CacheEvents {
  /** Something that the plan depends on has changed. */
  onChange(): void;
  onEndpointsChange(service: string): void;
}

const BY_SERVICE = "service";
const serviceOf = ({ metadata }: KubeObject) =>
  `${metadata.namespace}/${metadata.labels?.[SERVICE_NAME_LABEL]}`;
const identity = ({ metadata: { namespace, name, uid, resourceVersion } }: KubeObject) => ({
  namespace,
  name,
  uid,
  resourceVersion,
});

const MAX_ENCODED_HASH = 256;

const isCredential = ([key, value]: [string, string]): boolean =>
  ["tls.crt", "tls.key", "auth"].includes(key) ||
  (value.length <= MAX_ENCODED_HASH &&
    passwordCheck(Buffer.from(value, "base64").toString("latin1").trim()) !== undefined);

/**
 * Keeps certificates and password hashes, so that no other secret stays in the memory of a process
 * that faces the network.
 */
const onlyCredentials = (secret: core.Secret): core.Secret =>
  ({
    metadata: identity(secret),
    data: Object.fromEntries(Object.entries(secret.data ?? {}).filter(isCredential)),
  }) as core.Secret;

const onlyHostPorts = (pod: core.Pod): core.Pod =>
  hostPortsOf(pod).length > 0
    ? pod
    : ({ metadata: identity(pod), spec: { containers: [] as core.Container[] } } as core.Pod);

const BY_ADDRESS = "address";

const onlyAddresses = (node: core.Node): core.Node =>
  ({
    metadata: { ...identity(node), annotations: node.metadata.annotations },
    spec: { podCIDRs: node.spec?.podCIDRs },
    status: { addresses: node.status?.addresses },
  }) as core.Node;

export class Caches {
  readonly informers: InformerFactory;
  readonly services: Informer<core.Service>;
  readonly endpointSlices: Informer<discovery.EndpointSlice>;
  readonly #secrets: Informer<core.Secret>;
  readonly #namespaces: Informer<core.Namespace>;
  readonly #nodes: Informer<core.Node>;
  /** A separately started gateway may have a role without nodes. */
  readonly #nodesForbidden = Promise.withResolvers<Error>();
  readonly #pods: Informer<core.Pod> | undefined;
  readonly #ingressClasses;
  readonly #ingresses;
  readonly #gatewayApi;
  /**
   * The Services, Secrets and namespaces that the last plan looked up. Changes to unreferenced
   * objects do not trigger a new plan.
   */
  #referenced = new Set<string>();

  /** @param nodeName the node whose pods' host ports are watched; "" for none */
  constructor(
    transport: ApiTransport,
    nodeName: string,
    { onChange, onEndpointsChange }: CacheEvents,
  ) {
    const informers = new InformerFactory(transport, { log: logger("gateway") });
    const watch = <T extends KubeObject>(
      informer: Informer<T>,
      handler: (object: T) => unknown,
    ) => {
      informer.on({
        add: handler,
        delete: handler,
        update: (before, after) => [before, after].forEach(handler),
      });
      return informer;
    };
    const ifReferenced = (collection: Collection) => (object: KubeObject) =>
      (this.#referenced.has(`${collection.kind} ${keyOf(object)}`) ||
        object.metadata.labels?.[SERVICE_LABEL]) &&
      onChange();
    this.informers = informers;
    this.#ingressClasses = watch(informers.for(ingressClasses), onChange);
    this.#ingresses = watch(informers.for(ingresses), onChange);
    this.services = watch(informers.for(services), ifReferenced(services));
    this.#namespaces = watch(informers.for(namespaces), ifReferenced(namespaces));
    this.#secrets = watch(
      informers.for(secrets, { fieldSelector: "type!=helm.sh/release.v1", keep: onlyCredentials }),
      ifReferenced(secrets),
    );
    this.endpointSlices = watch(
      informers.for(endpointSlices).addIndex(BY_SERVICE, (slice) => [serviceOf(slice)]),
      (slice) => {
        onEndpointsChange(serviceOf(slice));
        ifReferenced(endpointSlices)(slice);
      },
    );
    this.#nodes = new Informer<core.Node>(transport, nodes, {
      keep: onlyAddresses,
      onForbidden: this.#nodesForbidden.resolve,
    }).addIndex(BY_ADDRESS, sourceAddressesOf);
    if (nodeName)
      this.#pods = watch(
        informers.for(pods, { fieldSelector: `spec.nodeName=${nodeName}`, keep: onlyHostPorts }),
        (pod) => hostPortsOf(pod).length > 0 && onChange(),
      );
    this.#gatewayApi = {
      classes: new OptionalInformer(informers, gatewayClasses, onChange),
      gateways: new OptionalInformer(informers, gateways, onChange),
      httpRoutes: new OptionalInformer(informers, httpRoutes, onChange),
      grpcRoutes: new OptionalInformer(informers, grpcRoutes, onChange),
      grants: new OptionalInformer(informers, referenceGrants, onChange),
    };
  }

  async start(): Promise<void> {
    this.informers.start();
    this.#nodes.start();
    const err = await Promise.race([this.#nodes.synced, this.#nodesForbidden.promise]);
    if (err)
      logger("gateway").warn(
        "Cannot list nodes; source ranges will apply to the nodes that pass connections on",
        { err },
      );
    // Do not require every informer to sync: Secrets cannot be listed while their KMS plugin is
    // down, and routes without Secrets must work meanwhile.
    await this.informers.settled();
    // Wait again, for the informers of the CRDs that were just found.
    await this.informers.settled();
  }

  async stop(): Promise<void> {
    await Promise.all([this.informers.stop(), this.#nodes.stop()]);
  }

  /**
   * Whether Gateway API objects are still being listed. A plan made now would withdraw their
   * routes.
   */
  get isLoading(): boolean {
    return Object.values(this.#gatewayApi).some(({ isLoading }) => isLoading);
  }

  get pods(): core.Pod[] {
    return this.#pods?.lister.list() ?? [];
  }

  nodesAt(ip: string): core.Node[] {
    return this.#nodes.lister.byIndex(BY_ADDRESS, ip);
  }

  ingress(key: string): KubeObject | undefined {
    return this.#ingresses.lister.get(key);
  }

  /** Undefined if the Ingress or route was deleted. */
  referenceTo(source: RuleSource): core.ObjectReference | undefined {
    const key = keyOf({ metadata: source });
    if (source.kind === ingresses.kind) {
      const ingress = this.ingress(key);
      return ingress && referenceTo(ingress, ingresses);
    }
    const isGrpc = source.kind === grpcRoutes.kind;
    const routes: readonly KubeObject[] =
      this.#gatewayApi[isGrpc ? "grpcRoutes" : "httpRoutes"].list();
    const route = routes.find((each) => keyOf(each) === key);
    return route && referenceTo(route, isGrpc ? grpcRoutes : httpRoutes);
  }

  slicesOf(service: string): discovery.EndpointSlice[] {
    return this.endpointSlices.lister.byIndex(BY_SERVICE, service);
  }

  snapshot(serviceErrors: Snapshot["serviceErrors"]): Snapshot {
    const referenced = new Set<string>();
    this.#referenced = referenced;
    const tracked = <T extends KubeObject>({ kind }: Collection, { lister }: Informer<T>) => ({
      get(key: string) {
        referenced.add(`${kind} ${key}`);
        return lister.get(key);
      },
    });
    const api = this.#gatewayApi;
    return {
      now: timestamp(Date.now()),
      ingressClasses: this.#ingressClasses.lister.list(),
      ingresses: this.#ingresses.lister.list(),
      gatewayClasses: api.classes.list(),
      gateways: api.gateways.list(),
      httpRoutes: api.httpRoutes.list(),
      grpcRoutes: api.grpcRoutes.list(),
      referenceGrants: api.grants.list(),
      namespaces: tracked(namespaces, this.#namespaces),
      services: tracked(services, this.services),
      endpointSlices: tracked(endpointSlices, this.endpointSlices),
      secrets: tracked(secrets, this.#secrets),
      serviceErrors,
    };
  }
}
