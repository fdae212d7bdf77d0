// A deterministic network simulation for the speaker's tests and benchmarks.
import { bytesOf, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { seeded } from "../../testing/seed.ts";
import type { Attributes } from "./model/attributes.ts";
import { IPV4, IPV6 } from "./model/family.ts";
import { Filter } from "./policy/filter.ts";
import type { NeighborConfig, OriginatedRoute, SpeakerConfig } from "./speaker/config.ts";
import { Speaker } from "./speaker/speaker.ts";

export const address = (text: string): Uint8Array => bytesOf(parseAddress(text)!);

const acceptAll = new Filter([]);

/** Returns a neighbour with default settings. */
export const neighbor = (ip: string, overrides: Partial<NeighborConfig> = {}): NeighborConfig => ({
  name: ip,
  address: address(ip),
  families: [ip.includes(":") ? IPV6 : IPV4],
  remoteAs: 64_512,
  passive: false,
  holdTime: 90_000,
  connectRetryTime: 5000,
  delayOpenTime: 0,
  idleHoldTime: [250, 30_000],
  restartTime: 0,
  isReflectorClient: false,
  nextHop: "auto",
  allowedLocalAs: 0,
  addPaths: false,
  import: [acceptAll, acceptAll],
  export: [acceptAll, acceptAll],
  ...overrides,
});

export const ownRoute = (
  network: string,
  overrides: Partial<Attributes> = {},
): OriginatedRoute => ({
  network: parseNetwork(network),
  attributes: { origin: 0, asPath: [], nextHop: new Uint8Array(0), ...overrides },
});

/** A speaker at 10.0.x.y. */
export const speakerConfig = (
  ip: string,
  overrides: Partial<SpeakerConfig> = {},
): SpeakerConfig => {
  const bytes = address(ip);
  const identifier = Buffer.from(bytes).readUInt32BE(0);
  return {
    as: 64_512,
    identifier,
    clusterId: identifier,
    addresses: [bytes, undefined],
    priority: [1024, 1024] as const,
    maxPaths: 8,
    neighbors: [],
    routes: [],
    fibExcludedCidrs: [],
    ...overrides,
  };
};

interface Event {
  at: number;
  node: Node;
  act(): void;
}

interface Connection {
  from: Node;
  to: Node | undefined;
  /** The connection ID at the other end. */
  peer: number;
}

export class Node {
  readonly ip: string;
  readonly config: SpeakerConfig;
  speaker: Speaker;
  readonly connections = new Map<number, Connection>();
  readonly log: string[] = [];
  /** Whether the node's connections have stopped reading. */
  isStuck = false;
  /** When its next timer is due. */
  nextDeadline = 0;

  constructor(
    ip: string,
    config: SpeakerConfig,
    options: ConstructorParameters<typeof Speaker>[1],
  ) {
    this.ip = ip;
    this.config = config;
    this.speaker = new Speaker(config, options);
  }

  /** Returns the next hop of each selected route, or "own" for local ones. */
  routes(family: 0 | 1 = IPV4): Map<string, string> {
    const rib = this.speaker.ribs[family];
    const found = new Map<string, string>();
    for (let prefix = 1; prefix < rib.prefixes.idLimit; prefix++) {
      const best = rib.bestOf(prefix);
      if (best === 0) continue;
      const { nextHop } = this.speaker.attributes.get(rib.paths.acceptedAttributes[best]!);
      found.set(rib.prefixes.textOf(prefix), nextHop.length === 0 ? "own" : nextHop.join("."));
    }
    return found;
  }
}

/**
 * A simulated network in which all speakers can reach each other, unless the link between two
 * speakers is cut.
 */
export class Simulation {
  now = 0;
  readonly random: () => number;
  readonly nodes = new Map<string, Node>();
  readonly #cut = new Set<string>();
  readonly #silent = new Set<string>();
  /** The event queue. It stays sorted, because all events have the same delay. */
  readonly #queue: Event[] = [];
  #first = 0;

  constructor(seed: number) {
    this.random = seeded(seed);
  }

  add(
    ip: string,
    config: Partial<SpeakerConfig>,
    selectionDeferralTime?: number,
    awaitingBfd: readonly Uint8Array[] = [],
  ): Node {
    const options = {
      now: () => this.now,
      random: this.random,
      awaitingBfd,
      ...(selectionDeferralTime === undefined ? {} : { selectionDeferralTime }),
    };
    const node = new Node(ip, speakerConfig(ip, config), options);
    this.nodes.set(ip, node);
    this.#processEffects(node);
    return node;
  }

  /** Simulates the exit of a speaker's process, which closes its connections. */
  remove(node: Node): void {
    this.nodes.delete(node.ip);
    for (const [id, connection] of [...node.connections]) this.#break(node, id, connection);
  }

  /** Stops a speaker's host, without closing its connections. */
  powerOff(node: Node): void {
    this.nodes.delete(node.ip);
    for (const { to, peer } of node.connections.values()) {
      const connection = to?.connections.get(peer);
      if (connection) connection.to = undefined;
    }
  }

  #key = (a: string, b: string) => [a, b].sort().join(" ");

  isUp(a: string, b: string): boolean {
    return this.nodes.has(a) && this.nodes.has(b) && !this.#cut.has(this.#key(a, b));
  }

  cut(a: string, b: string): void {
    this.#cut.add(this.#key(a, b));
    const node = this.nodes.get(a);
    for (const [id, connection] of [...(node?.connections ?? [])])
      if (connection.to?.ip === b) this.#break(node!, id, connection);
    for (const ip of [a, b]) this.#resolve(this.nodes.get(ip), true);
  }

  /** Silently drops all traffic between two speakers. */
  blackhole(a: string, b: string): void {
    this.#silent.add(this.#key(a, b));
  }

  /** Injects bytes into the stream between two speakers. */
  inject(from: Node, to: Node, bytes: Uint8Array): void {
    const connection = [...from.connections.values()].find((c) => c.to === to)!;
    to.speaker.onData(connection.peer, bytes);
    this.#processEffects(to);
  }

  heal(a: string, b: string): void {
    this.#cut.delete(this.#key(a, b));
    this.#silent.delete(this.#key(a, b));
    for (const ip of [a, b]) this.#resolve(this.nodes.get(ip), true);
  }

  configure(node: Node, config: Partial<Pick<SpeakerConfig, "neighbors" | "routes">>): void {
    Object.assign(node.config, config);
    node.speaker.configure(node.config);
    this.#processEffects(node);
  }

  /** Runs an action on a speaker, and processes its effects. */
  act(node: Node, act: () => void): void {
    act();
    this.#processEffects(node);
  }

  /** Advances the simulation by this many milliseconds. */
  run(ms: number): void {
    const end = this.now + ms;
    for (;;) {
      let next = this.#queue[this.#first];
      for (const node of this.nodes.values()) {
        if (!next || node.nextDeadline < next.at)
          next = { at: node.nextDeadline, node, act: () => node.speaker.tick() };
      }
      if (!next || next.at > end) break;
      this.now = Math.max(this.now, next.at);
      if (next === this.#queue[this.#first] && ++this.#first > 1000) {
        this.#queue.splice(0, this.#first);
        this.#first = 0;
      }
      if (this.nodes.get(next.node.ip) !== next.node) continue;
      next.act();
      this.#processEffects(next.node);
    }
    this.now = end;
  }

  #schedule(node: Node, act: () => void): void {
    this.#queue.push({ at: this.now + 1, node, act });
  }

  #processEffects(node: Node): void {
    this.#resolve(node, false);
    node.speaker.processChanges();
    for (const effect of node.speaker.takeEffects()) {
      if (effect.type === "log") node.log.push(`${effect.neighbor}: ${effect.message}`);
      else if (effect.type === "connect")
        this.#connect(node, effect.connection, effect.neighbor.address.join("."));
      else if (effect.type === "send") {
        const { connection: id, bytes } = effect;
        const connection = node.connections.get(id);
        const { to, peer } = connection ?? {};
        const isDelivered = to && !this.#silent.has(this.#key(node.ip, to.ip));
        if (isDelivered) this.#schedule(to, () => to.speaker.onData(peer!, bytes));
        if (!node.isStuck) this.#schedule(node, () => node.speaker.onWritten(id));
      } else {
        const connection = node.connections.get(effect.connection);
        node.connections.delete(effect.connection);
        const { to, peer } = connection ?? {};
        const isDelivered = to && !this.#silent.has(this.#key(node.ip, to.ip));
        if (isDelivered)
          this.#schedule(to, () => to.connections.delete(peer!) && to.speaker.onClosed(peer!));
      }
    }
    node.nextDeadline = node.speaker.nextDeadline();
  }

  #connect(node: Node, id: number, ip: string): void {
    const to = this.nodes.get(ip);
    if (!to || !this.isUp(node.ip, ip) || this.#silent.has(this.#key(node.ip, ip)))
      return this.#schedule(node, () => node.speaker.onClosed(id, "No route to host"));
    this.#schedule(to, () => {
      const peer = this.isUp(node.ip, ip) ? to.speaker.accept(address(node.ip)) : undefined;
      if (peer === undefined)
        return this.#schedule(node, () => node.speaker.onClosed(id, "Connection reset by peer"));
      to.connections.set(peer, { from: to, to: node, peer: id });
      node.connections.set(id, { from: node, to, peer });
      this.#schedule(node, () => node.speaker.onConnected(id));
    });
  }

  #break(node: Node, id: number, { to, peer }: Connection): void {
    node.connections.delete(id);
    if (this.nodes.get(node.ip) === node) this.#schedule(node, () => node.speaker.onClosed(id));
    if (to?.connections.delete(peer)) this.#schedule(to, () => to.speaker.onClosed(peer));
  }

  /**
   * Resolves a node's next hops. A next hop is directly connected, even if its speaker is down,
   * unless the link to it is cut.
   */
  #resolve(node: Node | undefined, again: boolean): void {
    if (!node) return;
    const { hops } = node.speaker.attributes;
    const fresh = hops.takeUnresolved();
    for (const hop of again ? hops.all() : fresh) {
      const isCut = this.#cut.has(this.#key(node.ip, hop.address.join(".")));
      node.speaker.setGateways(
        hop,
        !isCut ? [{ gateway: hop.address, link: 1, name: "eth0" }] : undefined,
        1,
      );
    }
    if (again) this.#processEffects(node);
  }
}
