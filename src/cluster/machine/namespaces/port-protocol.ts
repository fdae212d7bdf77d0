// The protocol for forwarding host ports into the network namespace of a cluster that is rootless
// or has isolated nodes. No process can create sockets in both. So the forwarder, on the machine,
// listens and hands its sockets to the dialer, in the cluster, which relays their clients:
//
//   client → the forwarder's socket, in the dialer's relay → target
//
// DNS queries go the other way, and image pulls from localhost pass through the forwarder's Unix
// socket. Both sides are processes of their own, so that connections do not depend on the control
// plane.
//
// On both Unix sockets, a connection begins with one line of JSON.
import type { Socket } from "node:net";
import { join } from "node:path";

export interface Address {
  host: string;
  port: number;
  /** Defaults to TCP. */
  protocol?: "UDP" | undefined;
  /** Set on a target that has to see the addresses of other machines' clients. */
  remote?: RemoteTarget | undefined;
}

export interface RemoteTarget {
  /** The target's IP for those clients, which cannot be a loopback address. */
  host: string;
  /** The networks of the cluster's pods, Services and nodes. */
  clusterCidrs: readonly string[];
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

/**
 * Forwards a host port to a Unix socket, for root, the forwarder's user and the UIDs in `users`.
 * Other clients are sent `refusal`.
 */
export interface PrivateForward {
  from: Address;
  path: string;
  users: readonly number[];
  refusal: string;
}

/** Replaces all forwards of a holder, such as the API server or the Services. */
export interface ForwardRequest {
  holder: string;
  forwards: readonly (Forward | PrivateForward)[];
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
 * Lists all sockets that the receiver has to relay. The forwarder ignores `to`, except for its
 * protocol, and relays to the DNS server that it runs for the cluster.
 */
export interface RelayRequest {
  relay: readonly { id: string; to: Address }[];
}

/** The response: the IDs whose sockets must be sent to the inbox before the request is repeated. */
export type MissingSockets = readonly string[];

export interface MachineRoute {
  ip: string;
  /** The address of a node. */
  via: string;
  /** The machine's address in the nodes' network. */
  source: string;
}

/** Replaces the machine's routes to the cluster. Only root's forwarder can do that. */
export interface RouteRequest {
  routes: readonly MachineRoute[];
  clusterId: string;
  /** A process in the network namespace that has the nodes' bridge. */
  routerPid: number;
}

/** The response: why an IP has no route. */
export type RouteErrors = Record<string, string | undefined>;

/** Asks for a RelayRequest, after a start. The response is `{}`. */
export interface ResendRequest {
  resend: true;
}

/** The names and addresses of the nodes, for that DNS server, in the format of /etc/hosts. */
export const nodeHostsFile = (runDir: string): string => join(runDir, "hosts");

/** The holder of the spec's port mappings. */
export const PORT_MAPPINGS_HOLDER = "mappings";

/** The forwarder's open ports, as a list of ForwardRequests. */
export const forwardsFile = (runDir: string): string => join(runDir, "forwards.json");

/**
 * The forwarder's socket. It accepts every kind of request, and responds to a ForwardRequest with
 * ListenErrors.
 */
export const forwarderSocket = (runDir: string): string => join(runDir, "forward.sock");

/** The dialer's socket. It accepts a RelayRequest or a ResendRequest. */
export const dialerSocket = (runDir: string): string => join(runDir, "dial.sock");

/** Where the side with this socket receives descriptors. The path is no longer. */
export const inboxOf = (socket: string): string => socket.replace(/sock$/, "fds");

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

const MAX_LISTED_PORTS = 5;

const reasons: Readonly<Record<string, string>> = {
  EACCES: "only root may open it",
  EADDRINUSE: "it is in use",
  EADDRNOTAVAIL: "the machine does not have its address",
};

export function describeListenErrors(listenErrors: ListenErrors): string | undefined {
  const texts = Object.entries(listenErrors).map(
    ([port, code]) => `port ${port} is not open on the machine: ${reasons[code] ?? code}`,
  );
  const others = texts.length - MAX_LISTED_PORTS;
  return (
    [
      ...texts.slice(0, MAX_LISTED_PORTS),
      ...(others > 0 ? [`${others} more ports are not open`] : []),
    ].join("; ") || undefined
  );
}
