// Node's sockets and streams, for features of the API server that the web build leaves out.
import type { Server, ServerOpts, Socket } from "node:net";
import type { Duplex } from "node:stream";

export const createTcpServer = (
  options: ServerOpts,
  onConnection: (socket: Socket) => void,
): Server => process.getBuiltinModule("node:net").createServer(options, onConnection);

/** Returns two connected streams: each reads what is written to the other. */
export const duplexPair = (): [Duplex, Duplex] =>
  process.getBuiltinModule("node:stream").duplexPair();
