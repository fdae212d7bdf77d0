// The BGP daemon. It connects the speaker to sockets and timers, and programs its routes into the
// kernel.

import { deepEqual } from "../../api/equal.ts";
import { isSubnetOf, type Network } from "../../api/rules/ip.ts";
import type { Component } from "../../platform/component.ts";
import type { RouteEvents } from "../../platform/linux/route-events.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { BfdMonitor } from "./bfd-monitor.ts";
import { Connections } from "./connections.ts";
import type { ControlContext } from "./control/context.ts";
import { Kernel } from "./kernel/kernel.ts";
import { families, familyByName } from "./model/family.ts";
import { ownAttributes } from "./model/priority.ts";
import type { NextHop } from "./rib/hops.ts";
import type { SpeakerConfig, Transport } from "./speaker/config.ts";
import { Speaker } from "./speaker/speaker.ts";

export interface BgpConfig {
  speaker: SpeakerConfig;
  /** The TCP connection settings of each neighbour, keyed by neighbour name. */
  transports: ReadonlyMap<string, Transport>;
  /**
   * The IP pools. A local pod gets its own route if its address is in a pool but outside this
   * node's IPAM blocks.
   */
  pools: readonly Network[];
  /** Why peers that are not among the neighbours cannot start, by name. */
  failedPeers?: ReadonlyMap<string, string>;
}

export interface BgpOptions {
  config: BgpConfig;
  port: number;
  /** The addresses to listen on. All by default. */
  listen?: readonly string[];
  /** The rtm_protocol of the kernel routes. With false, no routes are programmed. */
  protocol: number | false;
}

/** Milliseconds between checks for link and route changes. */
const POLL_INTERVAL = 250;
/** Milliseconds between unconditional resyncs with the kernel. */
const RESYNC_INTERVAL = 60_000;
/**
 * The minimum delay between resyncs, as a multiple of the last resync's duration. This limits
 * resyncing to 5% of the time.
 */
const RESYNC_BACKOFF_FACTOR = 19;
/**
 * After a restart, keep the old routes for at most this many milliseconds while waiting for
 * End-of-RIB.
 */
const SELECTION_DEFERRAL = 15_000;
/** The number of rejected routes that are logged per resync. */
const MAX_LOGGED_FAILURES = 5;
/**
 * If a timer fires more than LATE_THRESHOLD ms late, the tick is delayed by READ_GRACE ms so that
 * pending messages are read first.
 */
const LATE_THRESHOLD = 200;
const READ_GRACE = 10;
const MAX_TIMER_DELAY = 2 ** 31 - 1;

export class Bgp implements Component {
  readonly name = "bgp";
  readonly speaker: Speaker;
  readonly #o: BgpOptions;
  readonly #log: Logger = logger("bgp");
  readonly #connections: Connections;
  readonly #kernel: Kernel | undefined;
  readonly #bfd: BfdMonitor;
  #events: RouteEvents | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #readGraceTimer: ReturnType<typeof setTimeout> | undefined;
  #pollTimer: ReturnType<typeof setInterval> | undefined;
  #immediate: ReturnType<typeof setImmediate> | undefined;
  #isRunning = false;
  #resyncAt = 0;
  #resyncNotBefore = 0;
  /** The number of routes that the kernel has rejected since the last resync. */
  rejectedRouteCount = 0;
  #config: BgpConfig;
  /** The routes of individual pods, such as those with a borrowed address. */
  #pods: readonly Network[] = [];

  constructor(options: BgpOptions) {
    this.#o = options;
    this.#config = options.config;
    this.#kernel = options.protocol === false ? undefined : new Kernel(options.protocol);
    const isRestart = this.#kernel?.hasRoutes() ?? false;
    this.speaker = new Speaker(options.config.speaker, {
      now: () => performance.now(),
      random: Math.random,
      localAddress: (connection) => this.#connections.localAddress(connection),
      ...(isRestart
        ? {
            selectionDeferralTime: SELECTION_DEFERRAL,
            awaitingBfd: [...options.config.transports.values()]
              .filter((t) => t.bfd)
              .map((t) => t.address),
          }
        : {}),
    });
    this.#connections = new Connections(this.speaker, () => this.#schedule());
    this.#bfd = new BfdMonitor((address) => this.#routeTo(address)?.gateways, {
      onSessionUp: (address) => {
        this.speaker.bfdUp(address);
        this.#schedule();
      },
      onSessionDown: (address, independent) => {
        this.speaker.bfdDown(address, independent);
        this.#schedule();
      },
    });
  }

  async start(): Promise<void> {
    this.#isRunning = true;
    this.#connections.listen(this.#o.port, this.#o.listen);
    this.#connections.configure(this.#o.config.transports);
    if (this.#kernel) {
      this.#events = this.#kernel.subscribeToRouteEvents();
      this.#maybeResync();
      this.#pollTimer = setInterval(() => this.#maybeResync(), POLL_INTERVAL);
    } else this.#bfd.setNeighbors(this.#config.transports.values());
    for (const { address } of this.#config.transports.values())
      if (!this.#bfd.isMonitoring(address)) this.speaker.bfdUp(address);
    this.#schedule();
  }

  notReady(): string | undefined {
    // As upstream, only the mesh decides readiness.
    for (const [name, reason] of this.#config.failedPeers ?? [])
      if (name.startsWith("Mesh_")) return `BGP peer ${name} cannot start: ${reason}`;
    return this.speaker.isRestarting
      ? "waiting for the routes of peers after a restart"
      : undefined;
  }

  /** Returns the context for control socket commands. */
  controlContext(): ControlContext {
    return {
      speaker: this.speaker,
      timeOrigin: performance.timeOrigin,
      now: Date.now,
      scheduleWork: () => this.#schedule(),
      failedPeers: () => this.#config.failedPeers ?? [],
      bfdSessions: () => this.#bfd.sessions,
    };
  }

  configure(config: BgpConfig): void {
    this.#config = config;
    this.#connections.configure(config.transports);
    this.#bfd.setNeighbors(config.transports.values());
    this.#advertise(this.#pods);
  }

  /** Advertises the configured routes and those of individual pods. */
  #advertise(pods: readonly Network[]): void {
    this.#pods = pods;
    const { speaker } = this.#config;
    const podRoutes = pods.map((network) => ({
      network,
      attributes: ownAttributes(speaker.priority[familyByName(network.family)]),
    }));
    this.speaker.configure({ ...speaker, routes: [...speaker.routes, ...podRoutes] });
    this.#schedule();
  }

  /** Advertises the local pods whose addresses are outside this node's blocks. */
  #advertisePods(kernel: Kernel): void {
    const { pools, speaker } = this.#config;
    const pods = kernel
      .podRoutes(pools)
      .filter((pod) => !speaker.routes.some(({ network }) => isSubnetOf(pod, network)));
    if (!deepEqual(pods, this.#pods)) this.#advertise(pods);
  }

  /** Stops the daemon. The kernel's routes stay in place, and the next run adopts them. */
  async stop(): Promise<void> {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    clearInterval(this.#pollTimer);
    clearTimeout(this.#timer);
    clearTimeout(this.#readGraceTimer);
    clearImmediate(this.#immediate);
    this.#connections[Symbol.dispose]();
    this.#events?.[Symbol.dispose]();
    this.#kernel?.[Symbol.dispose]();
    await this.#bfd.stop();
  }

  /** Schedules the speaker's work for after the pending I/O. */
  #schedule(): void {
    if (this.#isRunning) this.#immediate ??= setImmediate(() => this.#processPending());
  }

  #processPending(): void {
    this.#immediate = undefined;
    const { speaker } = this;
    for (const hop of speaker.attributes.hops.takeUnresolved()) this.#resolve(hop);
    speaker.processChanges();
    for (const effect of speaker.takeEffects()) {
      if (effect.type === "send") this.#connections.send(effect.connection, effect.bytes);
      else if (effect.type === "close") this.#connections.close(effect.connection);
      else if (effect.type === "connect")
        this.#connections.connect(effect.connection, effect.neighbor.name);
      else this.#log.info(effect.message, { peer: effect.neighbor });
    }
    this.#program();
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    if (this.#readGraceTimer) return;
    clearTimeout(this.#timer);
    const due = this.speaker.nextDeadline();
    const expired = () => {
      // After a stall, read the sockets first, so that hold timers do not expire wrongly.
      if (performance.now() - due < LATE_THRESHOLD) this.#tick();
      else this.#readGraceTimer = setTimeout(() => this.#tick(), READ_GRACE);
    };
    this.#timer = setTimeout(
      expired,
      Math.min(MAX_TIMER_DELAY, Math.max(0, Math.ceil(due - performance.now()))),
    );
  }

  #tick(): void {
    this.#readGraceTimer = undefined;
    this.speaker.tick();
    this.#schedule();
  }

  #routeTo(address: Uint8Array): ReturnType<Kernel["routeTo"]> {
    // If kernel route programming is disabled, every address counts as directly connected.
    return this.#kernel
      ? this.#kernel.routeTo(address)
      : { gateways: [{ gateway: address, link: 0, name: "" }], cost: 0 };
  }

  #resolve(hop: NextHop): void {
    const route = this.#routeTo(hop.address);
    const before =
      hop.gateways && JSON.stringify([hop.gateways.map((w) => [[...w.gateway], w.link]), hop.cost]);
    const after =
      route && JSON.stringify([route.gateways.map((w) => [[...w.gateway], w.link]), route.cost]);
    if (before !== after) this.speaker.setGateways(hop, route?.gateways, route?.cost ?? 0);
  }

  /** Programs one batch of routes, and schedules the next. */
  #program(): void {
    const kernel = this.#kernel;
    if (!kernel || this.speaker.isRestarting) return;
    for (const family of families) {
      const [fib, { prefixes }] = [this.speaker.fibs[family], this.speaker.ribs[family]];
      for (const { change, errno } of kernel.apply(fib, prefixes) ?? []) {
        fib.markRejected(change);
        // Only the first failures are logged. The metric counts all of them.
        if (++this.rejectedRouteCount <= MAX_LOGGED_FAILURES)
          this.#log.warn("Failed to program route into the kernel", {
            route: prefixes.textOf(change.prefix),
            errno,
          });
      }
      if (!fib.isInSync) this.#schedule();
    }
    // Drain the netlink events, because each change produces one and the buffer is limited.
    this.#drainEvents();
  }

  /** Schedules a resync if another program has changed links, addresses or routes. */
  #drainEvents(): void {
    if (this.#events!.changed()) this.#resyncAt = Math.min(this.#resyncAt, performance.now());
  }

  #maybeResync(): void {
    this.#drainEvents();
    const now = performance.now();
    if (now < Math.max(this.#resyncAt, this.#resyncNotBefore)) return;
    const kernel = this.#kernel!;
    kernel.readLinks();
    this.#bfd.setNeighbors(this.#config.transports.values());
    for (const hop of this.speaker.attributes.hops.all()) this.#resolve(hop);
    this.rejectedRouteCount = 0;
    this.#advertisePods(kernel);
    for (const family of families)
      kernel.resync(this.speaker.fibs[family], this.speaker.ribs[family].prefixes);
    const duration = performance.now() - now;
    this.#resyncAt = now + duration + RESYNC_INTERVAL;
    this.#resyncNotBefore = now + duration * (1 + RESYNC_BACKOFF_FACTOR);
    this.#schedule();
  }
}
