// The message stream to one peer, which reconnects when it ends. Messages that can't be sent soon
// are dropped, because Raft retries.
import { logger } from "../../platform/log.ts";
import { type Clock, UNREF } from "../../platform/time/clock.ts";
import {
  type Channel,
  connect,
  createClient,
  openRequestStream,
  type RequestStream,
} from "../../rpc/client.ts";
import { Peer } from "../../rpc/gen/kubun/store/member_pb.ts";
import { Raft } from "../../rpc/gen/kubun/store/raft_pb.ts";
import type { Address, Client, RpcError, TlsClientOptions } from "../../rpc/model/types.ts";
import type { Message } from "../raft/messages.ts";
import { encodeMessages } from "../raft/wire.ts";
import type { Identity } from "../wal/format.ts";
import { Probe } from "./probe.ts";
import { type SnapshotSource, sendSnapshot } from "./snapshot.ts";
import { addressOf } from "./url.ts";

export interface LinkOptions {
  readonly id: bigint;
  readonly urls: readonly string[];
  /** Identifies the caller and the receiver. */
  readonly headers: Record<string, string>;
  readonly tls: TlsClientOptions | undefined;
  /** The idle timeout of a connection, in milliseconds. */
  readonly idleTimeout: number;
  readonly clock: Clock;
  /** Called when messages were lost. */
  onUnreachable(): void;
  onRoundTrip(seconds: number): void;
  /** Called with the error that ended the stream. */
  onStreamError(error: RpcError): void;
}

const MAX_QUEUED_MESSAGES = 4096;
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;
const BATCH_BYTES = 1024 * 1024;
/** The number of distinct errors that are logged per outage. */
const MAX_LOGGED_ERRORS = 8;
const MAX_MESSAGE = 512 * 1024 * 1024;

export class PeerLink {
  readonly options: LinkOptions;
  #channel: Channel;
  #nextUrlIndex = 0;
  #queue: Message[] = [];
  #bytes = 0;
  /** Set while connected. */
  #requests: RequestStream | undefined;
  /** Whether the connection applies backpressure. */
  #backpressured = false;
  #streaming = false;
  #connectedAt: number | undefined;
  #closed = false;
  /** Whether the peer has announced its shutdown. Reconnecting clears it. */
  isPeerStopping = false;
  /** For metrics: the bytes sent, and the number of lost messages and connections. */
  sentBytes = 0;
  failures = 0;
  /** The number of established connections that ended. */
  disconnects = 0;
  readonly #probe: Probe;
  /** The errors logged during this outage. Each URL may fail differently. */
  readonly #loggedErrors = new Set<string>();

  constructor(options: LinkOptions) {
    this.options = options;
    this.#channel = this.#dial();
    const { idleTimeout } = options;
    this.#probe = new Probe(
      () => this.peer.describe({}, { timeout: Math.max(idleTimeout, 1000) }),
      options.onRoundTrip,
      options.clock,
    );
  }

  /** When the current connection was established, in milliseconds. */
  get connectedSince(): number | undefined {
    return this.#connectedAt;
  }

  get peer(): Client<typeof Peer> {
    return createClient(Peer, this.#channel);
  }

  /** Resolves when the other member has stored the snapshot. Rejects with RpcError. */
  sendSnapshot(
    source: SnapshotSource,
    target: Identity & { to: bigint; term: number },
  ): Promise<void> {
    return sendSnapshot(createClient(Raft, this.#channel), source, target);
  }

  /** Queues a message for flush(). */
  send(message: Message): void {
    if (this.#closed) return;
    const size = sizeOf(message);
    if (
      this.#queue.length >= MAX_QUEUED_MESSAGES ||
      (this.#bytes > 0 && this.#bytes + size > MAX_QUEUED_BYTES)
    ) {
      this.failures++;
      this.options.onUnreachable();
      return;
    }
    this.#queue.push(message);
    this.#bytes += size;
    if (!this.#streaming) this.#stream();
  }

  /** Sends queued messages until the connection applies backpressure. */
  flush(): void {
    while (this.#requests && !this.#backpressured && this.#queue.length > 0) {
      const batch = encodeMessages(this.#dequeueBatch());
      this.sentBytes += batch.length;
      const drained = this.#requests.send(batch);
      if (!drained) continue;
      const requests = this.#requests;
      this.#backpressured = true;
      drained.then(() => {
        if (this.#requests !== requests) return;
        this.#backpressured = false;
        this.flush();
      });
    }
  }

  close(): void {
    this.#closed = true;
    this.#probe.stop();
    this.#channel.close();
  }

  #dial(): Channel {
    const { urls, headers, tls, idleTimeout, clock } = this.options;
    const url = urls[this.#nextUrlIndex++ % urls.length]!;
    const address: Address = addressOf(url);
    return connect(address, {
      tls: url.startsWith("https:") ? (tls ?? {}) : undefined,
      headers,
      clock,
      maxReceiveSize: MAX_MESSAGE,
      connectTimeout: Math.max(idleTimeout, 1000),
      backoff: { initial: 50, max: 1000 },
      keepalive: { interval: idleTimeout, timeout: idleTimeout, withoutStreams: true },
    });
  }

  #stream(): void {
    this.#streaming = true;
    const started = this.options.clock.elapsed();
    const controller = new AbortController();
    const onStreamEnd = (error?: RpcError) => {
      controller.abort();
      this.#requests = undefined;
      this.#backpressured = false;
      this.#probe.stop();
      if (this.#connectedAt !== undefined) this.disconnects++;
      this.#connectedAt = undefined;
      this.#queue = [];
      this.#bytes = 0;
      if (this.#closed) return;
      if (error) this.#reportError(error);
      this.failures++;
      this.options.onUnreachable();
      // Try the next URL.
      if (this.options.urls.length > 1) {
        this.#channel.close();
        this.#channel = this.#dial();
      }
      const wait = this.options.clock.elapsed() - started > 1000 ? 0 : 100;
      this.options.clock.after(
        wait,
        () => {
          this.#streaming = false;
          if (this.#queue.length > 0 && !this.#closed) this.#stream();
        },
        UNREF,
      );
    };
    const requests = openRequestStream(this.#channel, Raft.method.send, onStreamEnd);
    const onConnected = () => {
      if (controller.signal.aborted || this.#closed) return;
      this.#connectedAt = this.options.clock.elapsed();
      this.#requests = requests;
      this.#probe.start();
      this.isPeerStopping = false;
      if (this.#loggedErrors.size > 0)
        logger("etcd").info("Reconnected to peer", { peer: this.options.id.toString(16) });
      this.#loggedErrors.clear();
      this.flush();
    };
    const noConnection = () => {
      // `onStreamEnd` receives the error.
    };
    this.#channel.ready(controller.signal).then(onConnected, noConnection);
  }

  #reportError(error: RpcError): void {
    this.options.onStreamError(error);
    if (this.#loggedErrors.size >= MAX_LOGGED_ERRORS || this.#loggedErrors.has(error.message))
      return;
    this.#loggedErrors.add(error.message);
    // An announced shutdown needs no warning.
    if (this.isPeerStopping)
      return logger("etcd").info("Peer shut down", { peer: this.options.id.toString(16) }, 1);
    logger("etcd").warn("Failed to reach peer", {
      peer: this.options.id.toString(16),
      urls: this.options.urls.join(),
      error: error.message,
    });
  }

  #dequeueBatch(): Message[] {
    let n = 0;
    let bytes = 0;
    while (n < this.#queue.length && bytes < BATCH_BYTES) bytes += sizeOf(this.#queue[n++]!);
    const batch = n === this.#queue.length ? this.#queue : this.#queue.slice(0, n);
    this.#queue = n === this.#queue.length ? [] : this.#queue.slice(n);
    this.#bytes = Math.max(0, this.#bytes - bytes);
    return batch;
  }
}

/** About how many bytes a message takes. */
function sizeOf(m: Message): number {
  let size = 64;
  if (m.type === "append") for (const e of m.entries) size += e.data.length + 24;
  else if (m.type === "propose") for (const d of m.datas) size += d.length + 8;
  return size;
}
