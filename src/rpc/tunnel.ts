// Connections that a node opens to an API server, so that the server can reach a node behind NAT or
// a firewall. Each carries one TCP connection, so TCP provides flow control, and a slow reader does
// not block other tunnels.
//
// After the upgrade, both ends send lines. Empty ones are heartbeats. The server requests a
// connection with "HOST PORT". The node replies with an error message or with "OK", after which the
// tunnel carries that connection's bytes.

import { Buffer } from "../platform/buffer.ts";
import type { ByteChannel } from "./model/bytes.ts";

export const TUNNEL_PATH = "/kubun/v1/tunnel";
export const TUNNEL_PROTOCOL = "kubun-tunnel";
export const CONNECTED = "OK";

/** Milliseconds between heartbeats, which keep a NAT mapping alive. */
const HEARTBEAT = 15_000;
const HEARTBEAT_TIMEOUT = 3 * HEARTBEAT;
const MAX_LINE = 1024;
const NEWLINE = 10;

export interface TunnelEvents {
  line(text: string): void;
  /** Called once, unless the tunnel has been spliced. */
  closed(): void;
}

export class TunnelEnd {
  events: TunnelEvents;
  readonly #channel: ByteChannel;
  readonly #heartbeat: ReturnType<typeof setInterval>;
  #lastReceivedAt = performance.now();
  #buffered: Buffer = Buffer.alloc(0);
  #spliced: ByteChannel | undefined;

  constructor(channel: ByteChannel, events: TunnelEvents) {
    this.#channel = channel;
    this.events = events;
    this.#heartbeat = setInterval(
      () =>
        performance.now() - this.#lastReceivedAt > HEARTBEAT_TIMEOUT ? this.close() : this.send(""),
      HEARTBEAT,
    );
  }

  start(): void {
    this.#channel.start({
      data: (chunk) => this.#receive(chunk),
      drain: () => this.#spliced?.resume(),
      closed: () => {
        clearInterval(this.#heartbeat);
        if (this.#spliced) this.#spliced.end();
        else this.events.closed();
      },
    });
  }

  send(line: string): void {
    this.#channel.write(Buffer.from(`${line.replaceAll("\n", " ")}\n`));
  }

  /**
   * Call this once the connection is requested, or a heartbeat could end up among the connection's
   * bytes.
   */
  stopHeartbeats(): void {
    clearInterval(this.#heartbeat);
  }

  /** From now on, copies bytes both ways until either side ends. */
  splice(other: ByteChannel): void {
    const channel = this.#channel;
    this.stopHeartbeats();
    this.#spliced = other;
    other.start({
      data: (chunk) => void (channel.write(chunk) || other.pause()),
      drain: () => channel.resume(),
      closed: () => channel.end(),
    });
  }

  close(): void {
    clearInterval(this.#heartbeat);
    this.#channel.destroy();
  }

  #receive(chunk: Uint8Array): void {
    if (this.#spliced) return void (this.#spliced.write(chunk) || this.#channel.pause());
    this.#lastReceivedAt = performance.now();
    this.#buffered = Buffer.concat([this.#buffered, chunk]);
    for (
      let end = this.#buffered.indexOf(NEWLINE);
      end >= 0 && !this.#spliced;
      end = this.#buffered.indexOf(NEWLINE)
    ) {
      const line = this.#buffered.toString("utf8", 0, Math.min(end, MAX_LINE));
      this.#buffered = this.#buffered.subarray(end + 1);
      if (line !== "") this.events.line(line);
    }
    if (this.#spliced && this.#buffered.length > 0) this.#receive(this.#buffered);
    else if (this.#buffered.length > MAX_LINE) this.close();
  }
}
