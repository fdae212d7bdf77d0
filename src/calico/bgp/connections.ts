// Manages the speaker's TCP sockets.

import { bytesOf, parseAddress } from "../../api/rules/ip.ts";
import {
  connectPeer,
  listenForPeers,
  type PeerListener,
  sendWithMaxTtl,
  setTcpMd5Key,
  setTtlSecurity,
} from "../../platform/linux/tcp-peers.ts";
import { logger } from "../../platform/log.ts";
import type { TcpHandler, TcpSocket } from "../../platform/sockets.ts";
import type { Transport } from "./speaker/config.ts";
import type { Speaker } from "./speaker/speaker.ts";

interface Connection {
  /** The speaker's connection ID, or 0 once the connection is closed. */
  id: number;
  socket?: TcpSocket<Connection>;
  /** Bytes that are not written yet. */
  backlog: Uint8Array[];
  /** Received bytes that are not processed yet. */
  inbox: Uint8Array;
  attempt: AbortController;
  /** The address that the kernel chose for this end, if no source address is configured. */
  local?: Uint8Array | undefined;
}

/** Seconds to wait for the peer's FIN after a graceful close, before the connection is reset. */
const LINGER = 5;
/** The bytes that are processed per connection and event loop turn: about 10 000 routes. */
const READ_BUDGET = 65_536;
const empty = new Uint8Array(0);
const IPV4_ANY = "0.0.0.0";
const IPV6_ANY = "::";

/** Parses a socket address, without its zone. */
const bytesOfText = (text: string) => bytesOf(parseAddress(text.split("%")[0]!)!);

/**
 * Returns the source address that the kernel chose, or undefined for a link-local address, which
 * cannot be a route's only next hop.
 */
function chosenSource(
  socket: TcpSocket<Connection>,
  transport: Transport | undefined,
): Uint8Array | undefined {
  const { localAddress } = socket;
  return transport?.source || !localAddress || /^fe[89ab]/i.test(localAddress)
    ? undefined
    : bytesOfText(localAddress);
}

export class Connections {
  readonly #speaker: Speaker;
  /** Called when the speaker has work to do. */
  readonly #scheduleWork: () => void;
  readonly #connections = new Map<number, Connection>();
  #transports = new Map<string, Transport>();
  /** Connections with unprocessed input. */
  readonly #withPendingInput = new Set<Connection>();
  #immediate: ReturnType<typeof setImmediate> | undefined;
  #listeners: { width: 4 | 16; listener: PeerListener }[] = [];
  readonly #log = logger("bgp");

  constructor(speaker: Speaker, scheduleWork: () => void) {
    this.#speaker = speaker;
    this.#scheduleWork = scheduleWork;
  }

  /** Throws a descriptive error if the port cannot be opened. */
  listen(port: number, addresses: readonly string[] = [IPV4_ANY, IPV6_ANY]): void {
    for (const address of addresses) {
      const width = address.includes(":") ? 16 : 4;
      try {
        const listener = listenForPeers(address, port, this.#handler);
        sendWithMaxTtl(listener, width);
        this.#listeners.push({ width, listener });
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if (code === "EADDRINUSE")
          throw new Error(`TCP port ${port} is in use by another program, such as BIRD`, {
            cause: error,
          });
        // Ignore the error on a kernel without IPv6, which can have no IPv6 peers.
        if (address !== IPV6_ANY)
          throw new Error(`failed to listen on ${address}: ${message}`, { cause: error });
        this.#log.info("Failed to listen on IPv6; accepting only IPv4 BGP peers", {
          reason: message,
        });
      }
    }
  }

  /** Sets the neighbours' transport options, by name. */
  configure(transports: ReadonlyMap<string, Transport>): void {
    const before = this.#transports;
    this.#transports = new Map(transports);
    for (const { width, listener } of this.#listeners) {
      const passwords = (of: ReadonlyMap<string, Transport>) =>
        new Map(
          [...of.values()].flatMap((t) =>
            t.password && t.address.length === width ? [[t.address.join("."), t] as const] : [],
          ),
        );
      const [old, next] = [passwords(before), passwords(transports)];
      for (const [key, { address }] of old) if (!next.has(key)) setTcpMd5Key(listener, address);
      for (const [key, { address, password }] of next)
        if (old.get(key)?.password !== password) setTcpMd5Key(listener, address, password);
    }
  }

  connect(id: number, name: string): void {
    const transport = this.#transports.get(name)!;
    const connection: Connection = {
      id,
      backlog: [],
      inbox: empty,
      attempt: new AbortController(),
    };
    this.#connections.set(id, connection);
    const { address: to, port, source: from, password, hops } = transport;
    const options = {
      ...(from ? { from } : {}),
      ...(password ? { password } : {}),
      ...(hops ? { hops } : {}),
    };
    const handler = {
      ...this.#handler,
      open: (socket: TcpSocket<Connection>) => this.#opened(socket, connection, transport),
    };
    connectPeer({ to, port, ...options, signal: connection.attempt.signal }, handler).catch(
      (error: Error) => {
        if (connection.id !== 0) this.#onClosed(connection, error.message);
      },
    );
  }

  /**
   * Returns a connection's local address. As in BIRD, it is used as the next hop, because the peer
   * may have no route to the node IP.
   */
  localAddress(id: number): Uint8Array | undefined {
    return this.#connections.get(id)?.local;
  }

  send(id: number, bytes: Uint8Array): void {
    const connection = this.#connections.get(id);
    if (!connection) return;
    connection.backlog.push(bytes);
    this.#write(connection);
  }

  /** Closes a connection gracefully, or resets it if the peer is not reading. */
  close(id: number): void {
    const connection = this.#connections.get(id);
    if (!connection) return;
    this.#connections.delete(id);
    connection.id = 0;
    connection.attempt.abort();
    const { socket, backlog } = connection;
    if (!socket) return;
    if (this.#withPendingInput.delete(connection)) socket.resume();
    if (backlog.length > 0) return socket.terminate();
    socket.timeout(LINGER);
    socket.end();
  }

  [Symbol.dispose](): void {
    clearImmediate(this.#immediate);
    for (const id of [...this.#connections.keys()]) this.close(id);
    for (const { listener } of this.#listeners) listener[Symbol.dispose]();
    this.#listeners = [];
  }

  readonly #handler: TcpHandler<Connection> = {
    open: (socket) => this.#accepted(socket),
    data: (socket, data) => this.#onData(socket.data, data),
    drain: (socket) => this.#write(socket.data),
    // Bun also reports a timeout 120 s after it has accepted a socket, whatever its traffic.
    timeout: (socket) => {
      if (!socket.data?.id) socket.terminate();
    },
    close: (socket) => {
      // `socket.data` is unset if the incoming connection was rejected.
      if (socket.data) this.#onClosed(socket.data);
    },
    error: (socket, error) => {
      if (socket.data) this.#onClosed(socket.data, error.message);
    },
  };

  #opened(socket: TcpSocket<Connection>, connection: Connection, transport: Transport): void {
    socket.data = connection;
    if (connection.id === 0) return socket.terminate();
    connection.socket = socket;
    connection.local = chosenSource(socket, transport);
    this.#speaker.onConnected(connection.id);
    this.#scheduleWork();
  }

  #accepted(socket: TcpSocket<Connection>): void {
    const { remoteAddress, fd } = socket;
    const address = bytesOfText(remoteAddress);
    const transport = [...this.#transports.values()].find(
      (t) => Buffer.compare(t.address, address) === 0,
    );
    try {
      if (transport?.hops) setTtlSecurity({ fd }, address, transport.hops);
    } catch (error) {
      this.#log.error("Failed to set TTL security on the BGP connection; closing it", error, {
        peer: remoteAddress,
      });
      return socket.terminate();
    }
    const id = this.#speaker.accept(address);
    if (id === undefined) {
      this.#log.info("Rejected incoming BGP connection", { peer: remoteAddress }, 2);
      return socket.terminate();
    }
    const connection: Connection = {
      id,
      socket,
      backlog: [],
      inbox: empty,
      attempt: new AbortController(),
    };
    connection.local = chosenSource(socket, transport);
    socket.data = connection;
    this.#connections.set(id, connection);
    this.#scheduleWork();
  }

  /** Large input is processed in steps, so that one peer cannot starve the other sessions. */
  #onData(connection: Connection, data: Uint8Array): void {
    if (connection.id === 0) return;
    if (connection.inbox.length === 0 && data.length <= READ_BUDGET)
      this.#speaker.onData(connection.id, data);
    else {
      connection.inbox = Buffer.concat([connection.inbox, data]);
      connection.socket?.pause();
      this.#withPendingInput.add(connection);
      this.#immediate ??= setImmediate(() => this.#readPending());
    }
    this.#scheduleWork();
  }

  #readPending(): void {
    this.#immediate = undefined;
    for (const connection of this.#withPendingInput) this.#read(connection, READ_BUDGET);
    if (this.#withPendingInput.size > 0) this.#immediate = setImmediate(() => this.#readPending());
    this.#scheduleWork();
  }

  #read(connection: Connection, maxBytes: number): void {
    const { id, inbox, socket } = connection;
    connection.inbox = inbox.subarray(maxBytes);
    if (id !== 0) this.#speaker.onData(id, inbox.subarray(0, maxBytes));
    if (connection.inbox.length > 0) return;
    this.#withPendingInput.delete(connection);
    socket?.resume();
  }

  #write(connection: Connection): void {
    const { socket, backlog } = connection;
    if (!socket) return;
    while (backlog.length > 0) {
      const bytes = backlog[0]!;
      const written = Math.max(0, socket.write(bytes));
      if (written < bytes.length) {
        backlog[0] = bytes.subarray(written);
        return;
      }
      backlog.shift();
    }
    if (connection.id === 0) return;
    this.#speaker.onWritten(connection.id);
    this.#scheduleWork();
  }

  #onClosed(connection: Connection, reason?: string): void {
    // The remaining input may contain a NOTIFICATION.
    if (this.#withPendingInput.has(connection)) this.#read(connection, connection.inbox.length);
    const { id } = connection;
    connection.id = 0;
    if (id === 0) return;
    this.#connections.delete(id);
    this.#speaker.onClosed(id, reason);
    this.#scheduleWork();
  }
}
