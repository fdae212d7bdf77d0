// The daemon of a host: it drives the speaker by sockets and a clock, and keeps the
// kernel's routes as the speaker has them.
import { deepEqual } from "../../api/equal.ts";
import { contains, type Network } from "../../api/rules/ip.ts";
import type { Component } from "../../platform/component.ts";
import type { RouteEvents } from "../../platform/linux/route-events.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { Connections } from "./connections.ts";
import type { Asked } from "./control/asked.ts";
import { Detection } from "./detection.ts";
import { Kernel } from "./kernel/kernel.ts";
import { Origin } from "./model/attributes.ts";
import { families } from "./model/family.ts";
import type { Hop } from "./rib/hops.ts";
import type { SpeakerConfig, Transport } from "./speaker/config.ts";
import { Speaker } from "./speaker/speaker.ts";

export interface BgpConfig {
  speaker: SpeakerConfig;
  /** How each neighbour is reached, by name. */
  transports: ReadonlyMap<string, Transport>;
  /** Where pods have their addresses from: peers are told of each of this host's that is in none of its own networks. */
  pools: readonly Network[];
}

export interface BgpOptions {
  config: BgpConfig;
  port: number;
  /** Where it takes connections; all of the host's addresses without it. */
  listen?: readonly string[];
  /** What routes in the kernel are marked with (rtm_protocol); false leaves the kernel alone. */
  protocol: number | false;
}

/** Milliseconds between questions whether somebody has changed links or routes. */
const LOOK = 250;
/** Milliseconds after which the kernel's routes are compared whatever it says. */
const RESYNC = 60_000;
/** How many times as long as a comparison took no other follows. */
const REST = 19;
/** Milliseconds for which routes of an earlier run stay, at most, until all peers have told theirs. */
const RESTART = 15_000;
/** Refused routes that the log names, of those since the last comparison. */
const SHOWN = 5;
/** Milliseconds after which a timer is late, and those that sockets have then to be read. */
const LATE = 200;
const READ = 10;
const FOREVER = 2 ** 31 - 1;

export class Bgp implements Component {
  readonly name = "bgp";
  readonly speaker: Speaker;
  readonly #o: BgpOptions;
  readonly #log: Logger = logger("bgp");
  readonly #connections: Connections;
  readonly #kernel: Kernel | undefined;
  readonly #detection: Detection;
  #events: RouteEvents | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #late: ReturnType<typeof setTimeout> | undefined;
  #watch: ReturnType<typeof setInterval> | undefined;
  #turn: ReturnType<typeof setImmediate> | undefined;
  #isRunning = false;
  /** When the kernel's routes are compared next. */
  #resyncAt = 0;
  #resyncNotBefore = 0;
  /** Routes that the kernel has refused, since the last comparison. */
  refused = 0;
  #config: BgpConfig;
  /** Networks of single pods, such as that have borrowed an address from another node. */
  #pods: readonly Network[] = [];

  constructor(options: BgpOptions) {
    this.#o = options;
    this.#config = options.config;
    this.#kernel = options.protocol === false ? undefined : new Kernel(options.protocol);
    const isBack = this.#kernel?.hasRoutes() ?? false;
    this.speaker = new Speaker(options.config.speaker, {
      now: () => performance.now(),
      random: Math.random,
      localAddress: (connection) => this.#connections.localAddress(connection),
      ...(isBack ? { restart: RESTART, unfound: [...options.config.transports.values()].filter((t) => t.bfd).map((t) => t.address) } : {}),
    });
    this.#connections = new Connections(this.speaker, () => this.#soon());
    this.#detection = new Detection((address) => this.#wayTo(address)?.ways, {
      found: (address) => {
        this.speaker.found(address);
        this.#soon();
      },
      lost: (address, independent) => {
        this.speaker.lost(address, independent);
        this.#soon();
      },
    });
  }

  async start(): Promise<void> {
    this.#isRunning = true;
    this.#connections.listen(this.#o.port, this.#o.listen);
    this.#connections.configure(this.#o.config.transports);
    if (this.#kernel) {
      this.#events = this.#kernel.events();
      this.#look();
      this.#watch = setInterval(() => this.#look(), LOOK);
    } else this.#detection.watch(this.#config.transports.values());
    for (const { address } of this.#config.transports.values()) if (!this.#detection.watches(address)) this.speaker.found(address);
    this.#soon();
  }

  notReady(): string | undefined {
    return this.speaker.isRestarting ? "waiting for the routes of peers after a restart" : undefined;
  }

  /** What commands of the control socket ask. */
  asked(): Asked {
    return {
      speaker: this.speaker,
      epoch: performance.timeOrigin,
      now: Date.now,
      changed: () => this.#soon(),
      watched: () => this.#detection.sessions,
    };
  }

  /** Takes another configuration. */
  configure(config: BgpConfig): void {
    this.#config = config;
    this.#connections.configure(config.transports);
    this.#detection.watch(config.transports.values());
    this.#tell(this.#pods);
  }

  /** Has the speaker tell of the configured routes, and of those to single pods. */
  #tell(pods: readonly Network[]): void {
    this.#pods = pods;
    const { speaker } = this.#config;
    const single = pods.map((network) => ({ network, attributes: { origin: Origin.igp, asPath: [], nextHop: new Uint8Array(0) } }));
    this.speaker.configure({ ...speaker, routes: [...speaker.routes, ...single] });
    this.#soon();
  }

  /** Looks for pods outside of this host's own networks. */
  #findPods(kernel: Kernel): void {
    const { pools, speaker } = this.#config;
    const isWithin = (outer: Network, { family, base, prefix }: Network) =>
      outer.prefix <= prefix && contains(outer, { family, value: base });
    const pods = kernel.podRoutes(pools).filter((pod) => !speaker.routes.some(({ network }) => isWithin(network, pod)));
    if (!deepEqual(pods, this.#pods)) this.#tell(pods);
  }

  /** Leaves the kernel's routes where they are: the next run takes them over. */
  async stop(): Promise<void> {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    clearInterval(this.#watch);
    clearTimeout(this.#timer);
    clearTimeout(this.#late);
    clearImmediate(this.#turn);
    this.#connections[Symbol.dispose]();
    this.#events?.[Symbol.dispose]();
    this.#kernel?.[Symbol.dispose]();
    await this.#detection.stop();
  }

  /** Has the speaker settle once what has arrived by now is in. */
  #soon(): void {
    if (this.#isRunning) this.#turn ??= setImmediate(() => this.#settle());
  }

  #settle(): void {
    this.#turn = undefined;
    const { speaker } = this;
    for (const hop of speaker.attributes.hops.takeFresh()) this.#resolve(hop);
    speaker.settle();
    for (const effect of speaker.takeEffects()) {
      if (effect.type === "send") this.#connections.send(effect.connection, effect.bytes);
      else if (effect.type === "close") this.#connections.close(effect.connection);
      else if (effect.type === "connect") this.#connections.connect(effect.connection, effect.neighbor.name);
      else this.#log.info(effect.message, { peer: effect.neighbor });
    }
    this.#program();
    this.#wait();
  }

  #wait(): void {
    if (this.#late) return;
    clearTimeout(this.#timer);
    const due = this.speaker.next();
    const expired = () => {
      // After a long absence, peers' messages may lie in the sockets: they are read before anybody is taken for dead.
      if (performance.now() - due < LATE) this.#tick();
      else this.#late = setTimeout(() => this.#tick(), READ);
    };
    this.#timer = setTimeout(expired, Math.min(FOREVER, Math.max(0, Math.ceil(due - performance.now()))));
  }

  #tick(): void {
    this.#late = undefined;
    this.speaker.tick();
    this.#soon();
  }

  #wayTo(address: Uint8Array): ReturnType<Kernel["wayTo"]> {
    // Without a kernel every peer is a neighbour.
    return this.#kernel ? this.#kernel.wayTo(address) : { ways: [{ gateway: address, link: 0, name: "" }], cost: 0 };
  }

  #resolve(hop: Hop): void {
    const way = this.#wayTo(hop.address);
    const before = hop.ways && JSON.stringify([hop.ways.map((w) => [[...w.gateway], w.link]), hop.cost]);
    const after = way && JSON.stringify([way.ways.map((w) => [[...w.gateway], w.link]), way.cost]);
    if (before !== after) this.speaker.resolved(hop, way?.ways, way?.cost ?? 0);
  }

  /** Brings some routes into the kernel; the rest follows after what else waits. */
  #program(): void {
    const kernel = this.#kernel;
    if (!kernel || this.speaker.isRestarting) return;
    for (const family of families) {
      const [fib, { prefixes }] = [this.speaker.fibs[family], this.speaker.ribs[family]];
      for (const { change, errno } of kernel.apply(fib, prefixes) ?? []) {
        fib.failed(change);
        // The metric counts them all.
        if (++this.refused <= SHOWN)
          this.#log.warn("Failed to program route into the kernel", { route: prefixes.textOf(change.prefix), errno });
      }
      if (!fib.isSettled) this.#soon();
    }
    // The kernel tells of each change, and keeps only so many words for those who don't listen.
    this.#hear();
  }

  /** After a change of the kernel's links, addresses or routes by others, next hops and routes may be others. */
  #hear(): void {
    if (this.#events!.changed()) this.#resyncAt = Math.min(this.#resyncAt, performance.now());
  }

  #look(): void {
    this.#hear();
    const now = performance.now();
    if (now < Math.max(this.#resyncAt, this.#resyncNotBefore)) return;
    const kernel = this.#kernel!;
    kernel.readLinks();
    this.#detection.watch(this.#config.transports.values());
    for (const hop of this.speaker.attributes.hops.all()) this.#resolve(hop);
    this.refused = 0;
    this.#findPods(kernel);
    for (const family of families) kernel.resync(this.speaker.fibs[family], this.speaker.ribs[family].prefixes);
    const took = performance.now() - now;
    this.#resyncAt = now + took + RESYNC;
    this.#resyncNotBefore = now + took * (1 + REST);
    this.#soon();
  }
}
