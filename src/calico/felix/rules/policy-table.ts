// What one family's table in the kernel has to have, following the calculation graph.
import { deepEqual } from "../../../api/equal.ts";
import { type Family, type Network, parseAddress } from "../../../api/rules/ip.ts";
import { type NftPiece, NftTable } from "../../../network/table.ts";
import { type Applied, type Changes, type Graph, portNamesOf, selectorsOf } from "../graph/graph.ts";
import type { Selection } from "../graph/selections.ts";
import type { Direction } from "../model/types.ts";
import { type BaseOptions, families, policyBase } from "./base.ts";
import { type Frame, frameOf, policyChains } from "./chains.ts";
import type { PodGuards } from "./guards.ts";
import { type Failsafe, hostPiece, noneForAny } from "./hosts.ts";
import { selectsNetworks } from "./match.ts";
import { addressSet, networkSet, portSet } from "./names.ts";
import { Outermost } from "./outermost.ts";

export interface PolicyTableOptions extends BaseOptions {
  name: string;
}

export class PolicyTable {
  readonly family: Family;
  readonly table: NftTable;
  /** Whether anything has an address of the family; a kernel without IPv6 need not have a table for it. */
  needed: boolean;
  /** Chains that endpoints share, by the verdict that leads there, with who uses them. */
  readonly #frames = new Map<string, Set<string>>();
  readonly #framesOf = new Map<string, readonly string[]>();

  /** What selectors have of networks, by their ids. */
  readonly #networks = new Map<string, { outermost: Outermost; members: ReadonlyMap<string, readonly Network[]> }>();

  #base: BaseOptions;
  /** Host endpoints of this node. */
  readonly #hosts = new Set<string>();

  constructor(family: Family, { name, podNetworks, ...base }: PolicyTableOptions) {
    this.family = family;
    const own = podNetworks.filter((n) => n.includes(":") === (family === "IPv6"));
    this.needed = family === "IPv4" || own.length > 0 || (base.bridge !== undefined && !base.ipv4Only);
    this.#base = { ...base, podNetworks: own };
    this.table = new NftTable({ family: families[family].ip, name }, policyBase(family, this.#base, false));
  }

  /** Of the host's interfaces, which have chains while an endpoint needs them. */
  setFailsafe(failsafe: Failsafe): void {
    if (deepEqual(failsafe, this.#base.failsafe)) return;
    this.#base = { ...this.#base, failsafe };
    if (this.#hosts.size > 0) this.table.rebase(policyBase(this.family, this.#base, true));
  }

  setGuards(guards: PodGuards): void {
    if (deepEqual(guards, this.#base.guards ?? {})) return;
    this.#base = { ...this.#base, guards };
    this.table.rebase(policyBase(this.family, this.#base, this.#hosts.size > 0));
  }

  /** Takes over what has changed in the graph. */
  follow(graph: Graph, changes: Changes): void {
    for (const name of changes.policies) this.table.set(`policy ${name}`, this.#policy(graph, name));
    for (const key of changes.members) this.table.set(`member ${key}`, this.#member(graph, key));
    for (const key of changes.endpoints) {
      const applied = graph.endpoint(key);
      this.#followHost(key, applied?.member.host !== undefined);
      this.table.set(`endpoint ${key}`, this.#hosts.has(key) ? this.#host(graph, key) : this.#endpoint(key, applied));
    }
    for (const selection of changes.networks) this.#followNetworks(graph, selection);
  }

  /** Together, as those of one member may lie in another's. */
  #followNetworks(graph: Graph, selection: Selection): void {
    const { id, selector } = selection;
    const members = graph.networksOf(selection);
    const before = this.#networks.get(id);
    if (members.size === 0) {
      this.#networks.delete(id);
      return this.table.set(`networks ${id}`, undefined);
    }
    const outermost = before?.outermost ?? new Outermost(this.family);
    for (const key of new Set([...(before?.members.keys() ?? []), ...members.keys()])) {
      const [old, now] = [before?.members.get(key), members.get(key)];
      if (old !== now) outermost.replace(old ?? [], now ?? []);
    }
    this.#networks.set(id, { outermost, members });
    const set = networkSet(selector);
    this.table.change(
      `networks ${id}`,
      new Map(Array.from(outermost.takeChanges(), ([network, isIn]) => [`${set} ${network}`, isIn ? "" : undefined])),
    );
  }

  #policy(graph: Graph, name: string): NftPiece | undefined {
    const policy = graph.policy(name);
    if (!policy) return undefined;
    const { address } = families[this.family];
    const sets = new Map<string, string>();
    for (const selector of selectorsOf(policy)) {
      sets.set(addressSet(selector), `{ type ${address}; }`);
      if (selectsNetworks(selector)) sets.set(networkSet(selector), `{ type ${address}; flags interval; }`);
    }
    for (const port of portNamesOf(policy)) sets.set(portSet(port), `{ type ${address} . inet_proto . inet_service; }`);
    return { sets, chains: policyChains(policy, this.family) };
  }

  #addresses(addresses: readonly string[]): string[] {
    return addresses.filter((a) => parseAddress(a)?.family === this.family);
  }

  #member(graph: Graph, key: string): NftPiece | undefined {
    const member = graph.member(key);
    const addresses = this.#addresses(member?.addresses ?? []);
    if (!member || addresses.length === 0) return undefined;
    this.needed = true;
    const elements = new Map<string, string>();
    for (const address of addresses) {
      for (const selector of graph.setsOf(key)) elements.set(`${addressSet(selector)} ${address}`, "");
      for (const { name, protocol, port } of member.ports ?? [])
        if (graph.usesPort(name)) elements.set(`${portSet(name)} ${address} . ${protocol} . ${port}`, "");
    }
    return { elements };
  }

  /** The chains of interfaces are there while an endpoint needs them: every packet of the host passes them. */
  #followHost(key: string, isHost: boolean): void {
    const before = this.#hosts.size > 0;
    if (isHost) this.#hosts.add(key);
    else this.#hosts.delete(key);
    const now = this.#hosts.size > 0;
    if (before === now) return;
    this.needed ||= now;
    this.table.rebase(policyBase(this.family, this.#base, now));
    // By name after those of endpoints, which win.
    this.table.set("none for any interface", now ? noneForAny : undefined);
  }

  #host(graph: Graph, key: string): NftPiece {
    const { piece, frames } = hostPiece(graph, key, this.family)!;
    this.#use(key, frames);
    return piece;
  }

  #endpoint(key: string, applied: Applied | undefined): NftPiece | undefined {
    const frames = applied && { from: this.#frame(applied, "egress"), to: this.#frame(applied, "ingress") };
    this.#use(key, frames ? Object.values(frames) : []);
    if (!frames) return undefined;
    const policed = Object.values(frames).some((f) => f.chains.size > 0);
    const elements = new Map<string, string>();
    for (const address of this.#addresses(applied.member.addresses)) {
      for (const [map, { verdict }] of Object.entries(frames)) elements.set(`${map}-endpoint ${address}`, verdict);
      if (!policed) continue;
      elements.set(`policed ${address}`, "");
      elements.set(`itself ${address} . ${address}`, "");
    }
    return { elements };
  }

  #frame(applied: Applied, direction: Direction): Frame {
    return frameOf(applied[direction], direction, this.family);
  }

  /** Keeps the chains of frames that any endpoint has. */
  #use(endpoint: string, frames: readonly Frame[]): void {
    const before = this.#framesOf.get(endpoint) ?? [];
    const now = frames.filter((f) => f.chains.size > 0);
    for (const { verdict, chains } of now) {
      const users = this.#frames.get(verdict);
      if (users) users.add(endpoint);
      else {
        this.#frames.set(verdict, new Set([endpoint]));
        this.table.set(`frame ${verdict}`, { chains });
      }
    }
    const kept = new Set(now.map((f) => f.verdict));
    for (const verdict of before) {
      if (kept.has(verdict)) continue;
      const users = this.#frames.get(verdict)!;
      users.delete(endpoint);
      if (users.size > 0) continue;
      this.#frames.delete(verdict);
      this.table.set(`frame ${verdict}`, undefined);
    }
    if (now.length > 0) this.#framesOf.set(endpoint, [...kept]);
    else this.#framesOf.delete(endpoint);
  }
}
