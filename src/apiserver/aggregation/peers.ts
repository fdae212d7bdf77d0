// Discovers the resources that peer API servers serve, for use during version skew
// (UnknownVersionInteroperabilityProxy; k8s.io/apiserver/pkg/util/peerproxy).
import { decodeKubernetesReply } from "../../api/codec/reply.ts";
import { type GroupDiscovery, groupNameOf } from "../../api/discovery/peer-discovery.ts";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { APIService } from "../../api/gen/apiregistration/v1.ts";
import type { Lease } from "../../api/gen/coordination/v1.ts";
import { messageSchema } from "../../api/schema.ts";
import type { Target } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import type { Registry } from "../registry/registry.ts";
import { objectKey } from "../storage/keys.ts";
import { identityHeaders } from "./headers.ts";
import { originOf, peerLeases } from "./peer-lease.ts";
import { sendRequest } from "./relay.ts";
import { type Backend, isRemote, type ProxyClient } from "./service-resolver.ts";

const groupDiscoveryList = messageSchema("k8s.io.api.apidiscovery.v2.APIGroupDiscoveryList");

const log = logger("kube-apiserver");

const TIMEOUT = 5000;
const ACCEPT_LOCAL_DISCOVERY =
  "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList;profile=nopeer";
const apiServerUser = {
  name: "system:apiserver",
  uid: "system:apiserver",
  groups: ["system:authenticated"],
};

export interface PeersOptions {
  /** PEM; verifies the serving certificates of peers. */
  readonly ca: string;
  readonly client: ProxyClient;
  /** Called when `groups()` has changed. */
  onGroupsChanged(): void;
}

interface Peer {
  readonly origin: string;
  /** The holder of the peer's identity Lease, which changes with each start. */
  readonly holder: string | undefined;
  /** Empty until the peer has responded. */
  groups: readonly GroupDiscovery[];
}

export class Peers {
  readonly #registry: Registry;
  readonly #options: PeersOptions;
  readonly #peers = new Map<string, Peer>();
  readonly #stopping = new AbortController();
  #unlisten: (() => void) | undefined;

  constructor(registry: Registry, options: PeersOptions) {
    this.#registry = registry;
    this.#options = options;
  }

  /**
   * Starts discovering peers in the background.
   * @param identity of this server
   */
  start(identity: string): void {
    this.#unlisten = peerLeases(this.#registry).listen(() => this.#sync(identity));
    this.#sync(identity);
  }

  stop(): void {
    this.#unlisten?.();
    this.#stopping.abort();
  }

  /** The built-in groups of all peers, without the core group. A group can occur several times. */
  groups(): GroupDiscovery[] {
    return [...this.#peers.values()].flatMap(({ groups }) => groups.filter(groupNameOf));
  }

  /** A random peer that serves a resource. */
  backendOf({ group, version, resource }: Target): Backend | undefined {
    const serving = [...this.#peers.values()].filter(({ groups }) => {
      const served = groups
        .find((each) => groupNameOf(each) === group)
        ?.versions?.find((each) => each.version === version);
      return served?.resources?.some((each) => each.resource === resource);
    });
    const peer = serving[Math.floor(Math.random() * serving.length)];
    return peer && this.#backendAt(peer.origin);
  }

  #backendAt(origin: string): Backend {
    const { client, ca } = this.#options;
    return { origin, tls: { ...client, ca, serverName: "kubernetes.default.svc" } };
  }

  #sync(identity: string): void {
    const leases = peerLeases(this.#registry);
    const identities = this.#registry.resources.mustFind(
      "coordination.k8s.io",
      "v1",
      "leases",
    ).watchCache;
    for (const name of this.#peers.keys())
      if (!leases.get(name) && this.#peers.delete(name)) this.#options.onGroupsChanged();
    for (const { key: name, object } of leases.all()) {
      const origin = originOf(object);
      const holder = (identities.get(objectKey("kube-system", name))?.object as Lease | undefined)
        ?.spec?.holderIdentity;
      const known = this.#peers.get(name);
      if (name === identity || !origin || (known?.origin === origin && known.holder === holder))
        continue;
      const peer: Peer = { origin, holder, groups: known?.groups ?? [] };
      this.#peers.set(name, peer);
      void this.#discover(name, peer);
    }
  }

  async #discover(name: string, peer: Peer): Promise<void> {
    const { origin } = peer;
    try {
      // Exclude CRDs and aggregated APIs. Every server watches them directly, and the cached peer
      // discovery document would still list them after they are deleted.
      const before = this.#extensions();
      const groups = (
        await Promise.all(["/api", "/apis"].map((path) => this.#fetchGroups(origin, path)))
      ).flat();
      await this.#registry.storage.waitUntilFresh();
      const extensions = before.union(this.#extensions());
      peer.groups = groups.flatMap((group) => {
        const versions = group.versions?.filter(
          ({ version }) => !extensions.has(`${version}.${groupNameOf(group)}`),
        );
        return versions?.length ? [{ ...group, versions }] : [];
      });
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      log.warn("Failed to discover the resources of a peer API server; retrying", {
        origin,
        err: error as Error,
      });
      // The peer's next lease renewal triggers another attempt.
      if (this.#peers.get(name) === peer) this.#peers.delete(name);
    }
    this.#options.onGroupsChanged();
  }

  async #fetchGroups(origin: string, path: string): Promise<GroupDiscovery[]> {
    const headers = [
      ["accept", ACCEPT_LOCAL_DISCOVERY] as const,
      ...identityHeaders(apiServerUser),
    ];
    const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(TIMEOUT)]);
    const { status, body } = await sendRequest(
      { ...this.#backendAt(origin), method: "GET", path, headers },
      signal,
    );
    const text = await new Response(body).text();
    if (status !== 200) throw new Error(`GET ${path}: HTTP ${status}`);
    const list = decodeKubernetesReply<{ items?: GroupDiscovery[] }>(text, groupDiscoveryList, {
      apiVersion: "apidiscovery.k8s.io/v2",
      kind: "APIGroupDiscoveryList",
    });
    return list.items ?? [];
  }

  /** Returns the group versions of all CRDs and aggregated APIs, formatted as "VERSION.GROUP". */
  #extensions(): Set<string> {
    const all = <T>(group: string, plural: string): T[] =>
      this.#registry.resources
        .mustFind(group, "v1", plural)
        .watchCache.all()
        .map(({ object }) => object as T);
    const definitions = all<CustomResourceDefinition>(
      "apiextensions.k8s.io",
      "customresourcedefinitions",
    );
    const services = all<APIService>("apiregistration.k8s.io", "apiservices").filter(isRemote);
    return new Set([
      ...definitions.flatMap(({ spec }) =>
        spec.versions.map(({ name }) => `${name}.${spec.group}`),
      ),
      ...services.map(({ metadata }) => metadata.name!),
    ]);
  }
}
