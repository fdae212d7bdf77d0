// Serves DNS over UDP and TCP on one address.
import { parseAddress } from "../api/rules/ip.ts";
import { type Logger, logger } from "../platform/log.ts";
import { listenTcp, type TcpSocket } from "../platform/sockets.ts";
import { flush, withLengthPrefix } from "./frames.ts";
import type { Handler } from "./handler.ts";
import type { Metrics } from "./metrics.ts";
import type { Answer } from "./model/answer.ts";
import { FairScheduler } from "./model/fair-queue.ts";
import { type Enter, MainThreadUdp, stayInNamespace, type UdpServer } from "./udp/main-thread.ts";
import { UdpThread } from "./udp/thread.ts";
import type { Zone } from "./zone.ts";

export interface ListenAddress {
  /** An address of this machine. */
  host: string;
  /** 0 picks a port that is free for both UDP and TCP. */
  port: number;
  enter?: Enter;
}

/** A longer query has unique options, such as a cookie, so caching its response is useless. */
const MAX_CACHEABLE_QUERY_SIZE = 300;
const MAX_CONNECTIONS = 1000;
/** Seconds without a message after which a TCP connection ends. */
const IDLE_TIMEOUT = 10;
/** The maximum number of pipelined queries on one TCP connection (RFC 7766). */
const MAX_PIPELINED = 100;
/**
 * The maximum number of responses to buffer for a TCP client that is not reading. The connection is
 * closed at this limit.
 */
const MAX_UNSENT = 256;
/**
 * The limit per client IP on TCP connections, and on in-flight forwarded queries. It is half of
 * each default overall limit.
 */
export const MAX_PER_SOURCE = 500;
const MAX_BIND_ATTEMPTS = 20;

export class Listener {
  readonly #handler: Handler;
  readonly #zone: Zone;
  readonly #metrics: Metrics;
  readonly #log: Logger;
  #udp: UdpServer | undefined;
  #tcp: { close(): void } | undefined;
  readonly #connections = new SourceCounter();
  readonly #forwarded = new SourceCounter();
  readonly #tcpScheduler = new FairScheduler<{ socket: TcpSocket<Connection>; message: Buffer }>(
    (q) => this.#serveTcpQuery(q.socket, q.message),
  );

  constructor(handler: Handler, zone: Zone, metrics: Metrics, log: Logger = logger("kube-dns")) {
    this.#handler = handler;
    this.#zone = zone;
    this.#metrics = metrics;
    this.#log = log;
  }

  get port(): number {
    return this.#udp?.port ?? 0;
  }

  /**
   * Throws an Error with code EADDRINUSE or EACCES that names the address.
   * @param options.useThread whether a thread of its own serves UDP, which only speeds up answers
   *   from the zone
   */
  async open(address: ListenAddress, { useThread = true } = {}): Promise<void> {
    const { host, port, enter = stayInNamespace } = address;
    for (let attempt = 1; ; attempt++) {
      this.#udp = await this.#bind({ host, port, enter }, useThread);
      const boundPort = this.#udp.port;
      try {
        this.#tcp = enter(() => this.#listen(host, boundPort));
        return;
      } catch (error) {
        await this.#udp.close();
        // A port that was free for UDP may be in use for TCP.
        if (port !== 0 || attempt === MAX_BIND_ATTEMPTS) throw listenError(error, host, port);
      }
    }
  }

  async #bind(
    { host, port, enter }: Required<ListenAddress>,
    useThread: boolean,
  ): Promise<UdpServer> {
    const options = {
      answer: (data: Uint8Array, from: string) => this.#answer(data, false, from),
      isCacheable: (data: Uint8Array) => data.length < MAX_CACHEABLE_QUERY_SIZE,
      seriesIndexOf: (query: Uint8Array, answer: Answer) =>
        this.#metrics.seriesIndexOf("udp", query, answer),
      counts: this.#metrics.counts,
      generation: this.#zone.sharedGeneration,
      log: this.#log,
    };
    const address = parseAddress(host);
    try {
      // Servers for several namespaces share a process, where a thread each would cost much memory.
      return address && useThread && enter === stayInNamespace
        ? new UdpThread(address, port, options)
        : await MainThreadUdp.open({ host, port }, options, enter);
    } catch (error) {
      throw listenError(error, host, port);
    }
  }

  async close(): Promise<void> {
    const udp = this.#udp;
    this.#tcp?.close();
    this.#udp = undefined;
    this.#tcp = undefined;
    await udp?.close();
  }

  #answer(
    data: Uint8Array,
    tcp: boolean,
    from: string,
  ): Answer | Promise<Answer | undefined> | undefined {
    if (this.#forwarded.get(from) >= MAX_PER_SOURCE) return undefined;
    const startedAt = performance.now();
    const recordMetrics = (answer: Answer) => {
      this.#metrics.recordResponse(tcp ? "tcp" : "udp", data, answer, from);
      this.#metrics.observeDuration(performance.now() - startedAt);
      return answer;
    };
    const answer = this.#handler.serveDns(data, tcp, from);
    if (!(answer instanceof Promise)) return answer && recordMetrics(answer);
    this.#forwarded.add(from, 1);
    return answer
      .finally(() => this.#forwarded.add(from, -1))
      .then(recordMetrics, (error: unknown) => {
        this.#log.error("Failed to answer DNS query", error);
        return undefined;
      });
  }

  #listen(host: string, port: number): { close(): void } {
    return listenTcp<Connection>(
      { host, port },
      {
        open: (socket) => {
          const source = socket.remoteAddress;
          socket.data = {
            received: Buffer.alloc(0),
            unsent: [],
            pending: 0,
            source,
            isClosed: false,
          };
          this.#connections.add(source, 1);
          if (
            this.#connections.total > MAX_CONNECTIONS ||
            this.#connections.get(source) > MAX_PER_SOURCE
          )
            socket.terminate();
          else socket.timeout(IDLE_TIMEOUT);
        },
        data: (socket, data) => {
          socket.timeout(IDLE_TIMEOUT);
          this.#onTcpData(socket, data);
        },
        drain: (socket) => flush(socket, socket.data.unsent),
        timeout: (socket) => void socket.end(),
        close: ({ data: c }) => {
          c.isClosed = true;
          this.#connections.add(c.source, -1);
        },
        error: (_socket, error) =>
          this.#log.info("TCP connection failed", { err: error.message }, 4),
      },
    );
  }

  #onTcpData(socket: TcpSocket<Connection>, data: Uint8Array): void {
    const { data: c } = socket;
    c.received = c.received.length === 0 ? Buffer.from(data) : Buffer.concat([c.received, data]);
    while (c.received.length >= 2 && !c.isClosed) {
      const length = c.received.readUInt16BE(0);
      if (c.received.length < 2 + length) return;
      const message = c.received.subarray(2, 2 + length);
      c.received = c.received.subarray(2 + length);
      this.#tcpScheduler.submit(c.source, { socket, message })?.socket.terminate();
    }
  }

  #serveTcpQuery(socket: TcpSocket<Connection>, message: Buffer): void {
    const { data: c } = socket;
    if (c.isClosed) return;
    if (c.pending >= MAX_PIPELINED || c.unsent.length >= MAX_UNSENT) return socket.terminate();
    const answer = this.#answer(message, true, c.source);
    if (answer instanceof Promise) {
      c.pending++;
      void answer.then((a) => {
        c.pending--;
        if (a) write(socket, a.bytes);
      });
    } else if (answer) write(socket, answer.bytes);
    else socket.end();
  }
}

/** Keeps a count for each client IP address, and the total over all clients. */
class SourceCounter {
  readonly #counts = new Map<string, number>();
  total = 0;

  get(source: string): number {
    return this.#counts.get(source) ?? 0;
  }

  add(source: string, change: 1 | -1): void {
    const count = this.get(source) + change;
    this.total += change;
    if (count === 0) this.#counts.delete(source);
    else this.#counts.set(source, count);
  }
}

/** Bun's socket errors omit the port. */
function listenError(error: unknown, host: string, port: number): Error {
  const { code, message } = error as NodeJS.ErrnoException;
  return Object.assign(
    new Error(`failed to listen on ${host}:${port} for DNS: ${message}`, { cause: error }),
    { code },
  );
}

interface Connection {
  received: Buffer;
  unsent: Uint8Array[];
  pending: number;
  /** The address of the client. */
  source: string;
  isClosed: boolean;
}

function write(socket: TcpSocket<Connection>, message: Uint8Array): void {
  socket.data.unsent.push(withLengthPrefix(message));
  flush(socket, socket.data.unsent);
}
