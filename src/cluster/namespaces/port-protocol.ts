// The protocol for forwarding host ports into the network namespace of a cluster that is rootless
// or has isolated nodes. No process can have sockets in both, so each connection passes through a
// Unix socket:
//
//   client → forwarder, on the machine → dialer, in the cluster → target
//
// Image pulls from localhost, and DNS queries, go the other way. Both sides are processes of their
// own, so that connections do not depend on the control plane.
//
// On both Unix sockets, a connection begins with one line of JSON.
import type { Socket } from "node:net";
import { join } from "node:path";

export interface Address {
  host: string;
  port: number;
  /** Defaults to TCP. */
  protocol?: "UDP" | undefined;
}

/**
 * Forwards a host port (`from`) to an address in the cluster (`to`). Host port 0 selects a free
 * port.
 */
export interface Forward {
  from: Address;
  to: Address;
  /** The port that the forwarder has opened. */
  openPort?: number;
}

/** Replaces all forwards of a holder, such as the API server or the Services. */
export interface ForwardRequest {
  holder: string;
  forwards: readonly Forward[];
}

/** The error codes of the ports that could not be opened. */
export type ListenErrors = Record<number, string>;

/**
 * Asks for a connection to the machine's loopback. The response is `{ error?: string }`, and the
 * connection's bytes follow.
 */
export interface LoopbackRequest {
  loopbackPort: number;
}

/**
 * Asks for a connection to the DNS server that the forwarder runs for the cluster. There is no
 * response line.
 */
export interface DnsRequest {
  dns: "TCP" | "UDP";
}

/** The names and addresses of the nodes, for that DNS server, in the format of /etc/hosts. */
export const nodeHostsFile = (runDir: string): string => join(runDir, "hosts");

/** The holder of the spec's port mappings. */
export const PORT_MAPPINGS_HOLDER = "mappings";

/** The forwarder's open ports, as a list of ForwardRequests. */
export const forwardsFile = (runDir: string): string => join(runDir, "forwards.json");

/**
 * The forwarder's socket. It accepts a LoopbackRequest, a DnsRequest, or a ForwardRequest to which
 * it responds with ListenErrors.
 */
export const forwarderSocket = (runDir: string): string => join(runDir, "forward.sock");

/**
 * The dialer's socket. A client sends the target Address as one JSON line, and the rest of the
 * stream is relayed to that target.
 */
export const dialerSocket = (runDir: string): string => join(runDir, "dial.sock");

export const jsonLine = (message: unknown): string => `${JSON.stringify(message)}\n`;

/**
 * Reads the first line, and leaves the socket paused with the rest. Rejects if the connection ends
 * before.
 */
export function readJsonLine<T>(socket: Socket): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  let received = Buffer.alloc(0);
  const onData = (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    const end = received.indexOf("\n");
    if (end < 0) return;
    socket.pause().off("data", onData);
    if (end + 1 < received.length) socket.unshift(received.subarray(end + 1));
    resolve(received.subarray(0, end));
  };
  socket.on("data", onData).on("error", reject);
  socket.once("end", () => reject(new Error("the connection ended")));
  return promise.then((bytes) => JSON.parse(bytes.toString()) as T);
}
