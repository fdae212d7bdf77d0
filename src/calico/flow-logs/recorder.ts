// The flow log collector, which records the connections of a node's pods. It never drops or changes
// a packet, and works with or without policies.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { protocols } from "../../api/rules/calico-values.ts";
import { InformerFactory } from "../../client/informer.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Conntrack } from "../../network/conntrack.ts";
import { Nft } from "../../network/nft.ts";
import { NftTable } from "../../network/table.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { PacketLog } from "../../platform/linux/packet-log.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock, Timer } from "../../platform/time/clock.ts";
import {
  ListFlowsRequestSchema,
  ListFlowsResponseSchema,
} from "../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import { ownAddresses } from "../felix/felix.ts";
import type { Flow as Connection } from "../felix/graph/verdict.ts";
import { families } from "../felix/rules/base.ts";
import { ClusterView } from "./cluster-view.ts";
import { FlowLog } from "./log.ts";
import { connectionOf, loggingBase } from "./packets.ts";

export interface RecorderOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The name of the logging tables. */
  tableName: string;
  /** The pods' bridge, or the pattern of their interfaces. */
  links: string;
  ipv4Only: boolean;
  clock: Clock;
  log: Logger;
}

/**
 * Every READ_PERIOD milliseconds, up to MAX_PER_READ logged packets are read. That allows 5,000
 * connections per second.
 */
const READ_PERIOD = 100;
const MAX_PER_READ = 500;
/**
 * A connection with an unknown address is buffered for this many milliseconds, in case its pod is
 * not in the cache yet.
 */
const UNKNOWN_DELAY = 2_000;
const MAX_UNRESOLVED = 1_000;
/** Milliseconds between checks that the tables are still there. */
const CHECK_PERIOD = 3000;

interface Observation {
  connection: Connection;
  time: number;
}

export class FlowRecorder {
  /** Resolves when recording has started. */
  readonly ready: Promise<void>;
  readonly #o: RecorderOptions;
  readonly #nft = new Nft();
  readonly #packets = new PacketLog();
  readonly #informers: InformerFactory;
  readonly #view: ClusterView;
  readonly #families: readonly (keyof typeof families)[];
  readonly #tables: readonly NftTable[];
  readonly #startedAt: number;
  readonly #flows: FlowLog;
  readonly #stopped = Promise.withResolvers<void>();
  #isStopped = false;
  #unresolved: Observation[] = [];
  #readTimer: Timer | undefined;
  #checkTimer: Timer | undefined;
  #applying: Promise<void> = Promise.resolve();
  #generation: number | undefined;

  constructor(options: RecorderOptions) {
    const { transport, nodeName, tableName: name, links, ipv4Only, clock, log } = options;
    this.#o = options;
    this.#informers = new InformerFactory(transport, { clock, log });
    this.#view = new ClusterView(this.#informers, nodeName, log);
    this.#families = ipv4Only ? ["IPv4"] : ["IPv4", "IPv6"];
    const base = loggingBase(links, this.#packets.group, name);
    this.#tables = this.#families.map(
      (family) => new NftTable({ family: families[family].ip, name }, base),
    );
    this.#startedAt = clock.now();
    this.#flows = new FlowLog(this.#startedAt);
    this.ready = this.#start();
  }

  async #start(): Promise<void> {
    await Promise.race([this.#view.start(), this.#stopped.promise]);
    if (this.#isStopped) return;
    this.#applying = this.#apply();
    await this.#applying;
    await this.#addExistingConnections();
    if (this.#isStopped) return;
    this.#read();
    this.#scheduleCheck();
  }

  /** Creates the tables that are missing. The first call also replaces those of an earlier run. */
  async #apply(): Promise<void> {
    const generation = nftablesGeneration();
    if (generation !== undefined && generation === this.#generation) return;
    for (const table of this.#tables) {
      if (this.#nft.isFlushed(table) || (await this.#nft.list(table.id, true)) === undefined)
        table.invalidate();
      const script = table.script();
      if (!script) continue;
      await this.#nft.apply(script.text);
      script.commit();
    }
    this.#generation = generation;
  }

  #scheduleCheck(): void {
    if (this.#isStopped) return;
    this.#checkTimer = this.#o.clock.after(CHECK_PERIOD, () => {
      this.#applying = this.#apply()
        .catch((error: unknown) =>
          this.#o.log.error("Failed to restore the nftables tables of flow logs", error),
        )
        .then(() => this.#scheduleCheck());
    });
  }

  /**
   * Include existing connections, so that a policy generated from the log does not break connection
   * pools.
   */
  async #addExistingConnections(): Promise<void> {
    const conntrack = new Conntrack(
      [],
      this.#o.log,
      "flow logs lack the connections that were already open",
    );
    const localAddresses = ownAddresses();
    for (const family of this.#families)
      for (const {
        protocol: name,
        source,
        sourcePort,
        backend,
        backendPort,
        established,
      } of await conntrack.list(family)) {
        const protocol = protocols[name];
        // Skip closed connections. Conntrack keeps them for minutes, so their addresses may have
        // been reassigned to other pods.
        if (!established || protocol === undefined || localAddresses.has(source)) continue;
        const connection = {
          family,
          protocol,
          source,
          sourcePort,
          destination: backend,
          destinationPort: backendPort,
        };
        this.#add({ connection, time: this.#startedAt });
      }
  }

  #read(): void {
    const { clock, tableName, log } = this.#o;
    const time = clock.now();
    const observations = this.#unresolved.splice(0);
    try {
      this.#packets.read(MAX_PER_READ, (prefix, packet) => {
        const connection = prefix === tableName ? connectionOf(packet) : undefined;
        if (connection) observations.push({ connection, time });
      });
      for (const observation of observations) {
        const isKnown =
          this.#view.isKnownAddress(observation.connection.source) &&
          this.#view.isKnownAddress(observation.connection.destination);
        if (
          isKnown ||
          time - observation.time >= UNKNOWN_DELAY ||
          this.#unresolved.length >= MAX_UNRESOLVED
        )
          this.#add(observation);
        else this.#unresolved.push(observation);
      }
    } catch (error) {
      log.error("Failed to record flows", error);
    }
    this.#readTimer = clock.after(READ_PERIOD, () => this.#read());
  }

  #add({ connection, time }: Observation): void {
    const flow = this.#view.toFlow(connection);
    if (flow) this.#flows.add(flow, time);
  }

  admit(pod: coreV1.Pod, addresses: readonly string[]): void {
    this.#view.admit(pod, addresses);
  }

  /** Answers a binary ListFlowsRequest with a binary ListFlowsResponse. */
  list(bytes: Uint8Array): Uint8Array {
    const request = fromBinary(ListFlowsRequestSchema, bytes);
    const { nodeName: node } = this.#o;
    const { cursor, evicted } = this.#flows;
    const state = {
      node,
      cursor,
      started: BigInt(Math.floor(this.#startedAt)),
      dropped: BigInt(this.#packets.dropped),
      evicted: BigInt(evicted),
    };
    const flows = this.#flows.list(request, request.cursors[node] ?? 0n);
    return toBinary(
      ListFlowsResponseSchema,
      create(ListFlowsResponseSchema, { flows, nodes: [state] }),
    );
  }

  /** Stops recording, and deletes the logging tables. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopped.resolve();
    this.#readTimer?.cancel();
    this.#checkTimer?.cancel();
    await this.#informers.stop();
    await Promise.allSettled([this.ready, this.#applying]);
    this.#packets[Symbol.dispose]();
    for (const { id } of this.#tables)
      await this.#nft
        .delete(id)
        .catch((error: unknown) =>
          this.#o.log.error("Failed to remove an nftables table of flow logs", error),
        );
  }
}
