// Keeps one family's desired nftables table in sync with the calculation graph.

import { deepEqual } from "../../../api/equal.ts";
import { type Family, type Network, parseAddress } from "../../../api/rules/ip.ts";
import type { ListedRoute } from "../../../network/kernel/routes.ts";
import { type NftFragment, NftTable } from "../../../network/table.ts";
import {
  type Changes,
  type EndpointPolicies,
  type Graph,
  portNamesOf,
  selectorsOf,
} from "../graph/graph.ts";
import type { Selection } from "../graph/label-index.ts";
import type { Direction } from "../model/types.ts";
import { type BaseOptions, families, policyBase } from "./base.ts";
import { type EndpointChains, endpointChains, policyChains } from "./chains.ts";
import type { PodGuards } from "./guards.ts";
import { emptyWildcardChains, type Failsafe, hostPiece } from "./hosts.ts";
import { selectsNetworks } from "./match.ts";
import { addressSet, networkSet, portSet } from "./names.ts";
import { OverlapSuppressor } from "./overlap-suppressor.ts";
import { routedSources } from "./reverse-path.ts";

export interface PolicyTableOptions extends BaseOptions {
  name: string;
}

export class PolicyTable {
  readonly family: Family;
  readonly table: NftTable;
  /**
   * Whether the table must exist. The IPv6 table is left out while nothing uses IPv6, because the
   * kernel may lack it.
   */
  needed: boolean;
  /** The endpoints that use each group of shared chains, by its dispatch verdict. */
  readonly #chainUsers = new Map<string, Set<string>>();
  readonly #chainsOf = new Map<string, readonly string[]>();

  /** The networks of each selection, by its ID. */
  readonly #networks = new Map<
    string,
    { suppressor: OverlapSuppressor; members: ReadonlyMap<string, readonly Network[]> }
  >();

  #base: BaseOptions;
  /** Host endpoints of this node. */
  readonly #hosts = new Set<string>();

  constructor(family: Family, { name, podNetworks, ...base }: PolicyTableOptions) {
    this.family = family;
    const familyNetworks = podNetworks.filter((n) => n.includes(":") === (family === "IPv6"));
    this.needed =
      family === "IPv4" ||
      familyNetworks.length > 0 ||
      (base.bridge !== undefined && !base.ipv4Only);
    this.#base = { ...base, podNetworks: familyNetworks };
    this.table = new NftTable(
      { family: families[family].ip, name },
      policyBase(family, this.#base, false),
    );
  }

  /** Failsafe rules only exist while there is a host endpoint. */
  setFailsafe(failsafe: Failsafe): void {
    if (deepEqual(failsafe, this.#base.failsafe)) return;
    this.#base = { ...this.#base, failsafe };
    if (this.#hosts.size > 0) this.table.setBase(policyBase(this.family, this.#base, true));
  }

  setGuards(guards: PodGuards): void {
    if (deepEqual(guards, this.#base.guards ?? {})) return;
    this.#base = { ...this.#base, guards };
    this.table.setBase(policyBase(this.family, this.#base, this.#hosts.size > 0));
  }

  /** Adapts the rules to what the kernel lacks. */
  avoid(lack: "lacksMarks" | "lacksRewriting"): void {
    if (this.#base[lack]) return;
    this.#base = { ...this.#base, [lack]: true };
    this.table.setBase(policyBase(this.family, this.#base, this.#hosts.size > 0));
  }

  /** Checks the pods' source addresses against these routes, on a kernel without fib. */
  setRoutes(routes: readonly ListedRoute[]): void {
    const { bridge, lacksFib } = this.#base;
    if (!bridge) return;
    const patterns = [bridge, ...(this.#base.guards?.otherInterfaces ?? [])];
    const elements = patterns.flatMap((pattern) => [
      ...routedSources(this.family, pattern, routes).elements!,
    ]);
    this.table.set("routes", { elements: new Map(elements) });
    if (lacksFib) return;
    this.#base = { ...this.#base, lacksFib: true };
    this.table.setBase(policyBase(this.family, this.#base, this.#hosts.size > 0));
  }

  /** Applies the graph's changes. */
  update(graph: Graph, changes: Changes): void {
    for (const name of changes.policies)
      this.table.set(`policy ${name}`, this.#policy(graph, name));
    for (const key of changes.members) this.table.set(`member ${key}`, this.#member(graph, key));
    for (const key of changes.endpoints) {
      const endpointPolicies = graph.endpoint(key);
      this.#updateHost(key, endpointPolicies?.member.host !== undefined);
      this.table.set(
        `endpoint ${key}`,
        this.#hosts.has(key) ? this.#host(graph, key) : this.#endpoint(key, endpointPolicies),
      );
    }
    for (const selection of changes.networks) this.#updateNetworks(graph, selection);
  }

  /**
   * Updates a selection's CIDR set. All selected network sets are processed together, because their
   * networks may overlap.
   */
  #updateNetworks(graph: Graph, selection: Selection): void {
    const { id, selector } = selection;
    const members = graph.networksOf(selection);
    const before = this.#networks.get(id);
    if (members.size === 0) {
      this.#networks.delete(id);
      return this.table.set(`networks ${id}`, undefined);
    }
    const suppressor = before?.suppressor ?? new OverlapSuppressor(this.family);
    for (const key of new Set([...(before?.members.keys() ?? []), ...members.keys()])) {
      const [old, current] = [before?.members.get(key), members.get(key)];
      if (old !== current) suppressor.replace(old ?? [], current ?? []);
    }
    this.#networks.set(id, { suppressor, members });
    const set = networkSet(selector);
    this.table.updateElements(
      `networks ${id}`,
      new Map(
        Array.from(suppressor.takeChanges(), ([network, isIn]) => [
          `${set} ${network}`,
          isIn ? "" : undefined,
        ]),
      ),
    );
  }

  #policy(graph: Graph, name: string): NftFragment | undefined {
    const policy = graph.policy(name);
    if (!policy) return undefined;
    const { address } = families[this.family];
    const sets = new Map<string, string>();
    for (const selector of selectorsOf(policy)) {
      sets.set(addressSet(selector), `{ type ${address}; }`);
      if (selectsNetworks(selector))
        sets.set(networkSet(selector), `{ type ${address}; flags interval; }`);
    }
    for (const port of portNamesOf(policy))
      sets.set(portSet(port), `{ type ${address} . inet_proto . inet_service; }`);
    return { sets, chains: policyChains(policy, this.family) };
  }

  #addresses(addresses: readonly string[]): string[] {
    return addresses.filter((a) => parseAddress(a)?.family === this.family);
  }

  #member(graph: Graph, key: string): NftFragment | undefined {
    const member = graph.member(key);
    const addresses = this.#addresses(member?.addresses ?? []);
    if (!member || addresses.length === 0) return undefined;
    this.needed = true;
    const elements = new Map<string, string>();
    for (const address of addresses) {
      for (const selector of graph.ipSetSelectorsOf(key))
        elements.set(`${addressSet(selector)} ${address}`, "");
      for (const { name, protocol, port } of member.ports ?? [])
        if (graph.usesPort(name))
          elements.set(`${portSet(name)} ${address} . ${protocol} . ${port}`, "");
    }
    return { elements };
  }

  /** The host chains only exist while an endpoint needs them, because every packet passes them. */
  #updateHost(key: string, isHost: boolean): void {
    const hadHosts = this.#hosts.size > 0;
    if (isHost) this.#hosts.add(key);
    else this.#hosts.delete(key);
    const hasHosts = this.#hosts.size > 0;
    if (hadHosts === hasHosts) return;
    this.needed ||= hasHosts;
    this.table.setBase(policyBase(this.family, this.#base, hasHosts));
    // This key sorts after the endpoints' keys, so their chains take precedence.
    this.table.set("none for any interface", hasHosts ? emptyWildcardChains : undefined);
  }

  #host(graph: Graph, key: string): NftFragment {
    const { piece, stageChains: rendered } = hostPiece(graph, key, this.family)!;
    this.#updateChainRefs(key, rendered);
    return piece;
  }

  #endpoint(key: string, endpointPolicies: EndpointPolicies | undefined): NftFragment | undefined {
    const rendered = endpointPolicies && {
      from: this.#renderChains(endpointPolicies, "egress"),
      to: this.#renderChains(endpointPolicies, "ingress"),
    };
    this.#updateChainRefs(key, rendered ? Object.values(rendered) : []);
    if (!rendered) return undefined;
    const hasPolicies = Object.values(rendered).some((f) => f.chains.size > 0);
    const elements = new Map<string, string>();
    const { addresses, interfaceName } = endpointPolicies.member;
    const { dispatchesByInterface } = this.#base;
    if (dispatchesByInterface) elements.set(`workload-interfaces "${interfaceName}"`, "");
    for (const address of this.#addresses(addresses)) {
      const endpointKey = dispatchesByInterface ? `"${interfaceName}" . ${address}` : address;
      for (const [map, { verdict }] of Object.entries(rendered))
        elements.set(`${map}-endpoint ${endpointKey}`, verdict);
      if (!hasPolicies) continue;
      elements.set(`policed ${address}`, "");
      elements.set(`itself ${address} . ${address}`, "");
    }
    return { elements };
  }

  #renderChains(endpointPolicies: EndpointPolicies, direction: Direction): EndpointChains {
    return endpointChains(endpointPolicies[direction], direction, this.family);
  }

  /** Updates the references to shared chains, and deletes unused ones. */
  #updateChainRefs(endpoint: string, rendered: readonly EndpointChains[]): void {
    const before = this.#chainsOf.get(endpoint) ?? [];
    const current = rendered.filter((f) => f.chains.size > 0);
    for (const { verdict, chains } of current) {
      const users = this.#chainUsers.get(verdict);
      if (users) users.add(endpoint);
      else {
        this.#chainUsers.set(verdict, new Set([endpoint]));
        this.table.set(`frame ${verdict}`, { chains });
      }
    }
    const kept = new Set(current.map((f) => f.verdict));
    for (const verdict of before) {
      if (kept.has(verdict)) continue;
      const users = this.#chainUsers.get(verdict)!;
      users.delete(endpoint);
      if (users.size > 0) continue;
      this.#chainUsers.delete(verdict);
      this.table.set(`frame ${verdict}`, undefined);
    }
    if (current.length > 0) this.#chainsOf.set(endpoint, [...kept]);
    else this.#chainsOf.delete(endpoint);
  }
}
