// Carries the datagrams of one UDP client over a stream. Each datagram has a two-byte length
// prefix.
import { createSocket, type RemoteInfo, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6, type Socket } from "node:net";
import { logger } from "../../platform/log.ts";
import { LruCache } from "../../platform/lru-cache.ts";
import type { Address } from "./port-protocol.ts";

/** Milliseconds after which a silent client is forgotten, as in Docker's proxy. */
const IDLE_TIMEOUT = 90_000;
/**
 * The maximum number of clients per UDP port. Each client uses file descriptors in the forwarder
 * and in the main process.
 */
const MAX_CLIENTS = 512;
/** Datagrams are dropped while a stream has this many bytes queued. */
const MAX_QUEUED = 1 << 20;

function writeDatagram(stream: Socket, datagram: Buffer): void {
  if (stream.writableLength < MAX_QUEUED)
    stream.write(Buffer.concat([Buffer.of(datagram.length >> 8, datagram.length), datagram]));
}

function readDatagrams(stream: Socket, receive: (datagram: Buffer) => void): void {
  let rest = Buffer.alloc(0);
  stream.on("data", (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
      const end = 2 + rest.readUInt16BE();
      receive(rest.subarray(2, end));
      rest = rest.subarray(end);
    }
  });
  for (const event of ["end", "error"]) stream.on(event, () => stream.destroy());
  stream.resume();
}

const socketFor = ({ host }: Address): UdpSocket =>
  createSocket(isIPv6(host) ? "udp6" : "udp4").on("error", (err) =>
    logger("kubun").info("Failed to forward a datagram", { err }, 4),
  );

/** Opens a UDP port. `dial` opens the stream of a new client. */
export async function listenForDatagrams(address: Address, dial: () => Socket): Promise<UdpSocket> {
  const socket = socketFor(address);
  const streams = new LruCache<Socket>(MAX_CLIENTS);
  const streamOf = (client: RemoteInfo): Socket => {
    const key = `${client.address} ${client.port}`;
    const known = streams.get(key);
    if (known && !known.destroyed) return known;
    // The cache is about to evict its first entry.
    if (!known && streams.size === MAX_CLIENTS) streams.entries()[0]![1].destroy();
    const stream = dial().setTimeout(IDLE_TIMEOUT, () => stream.destroy());
    readDatagrams(stream, (reply) => socket.send(reply, client.port, client.address));
    return streams.set(key, stream);
  };
  socket.on("message", (datagram, client) => writeDatagram(streamOf(client), datagram));
  socket.once("close", () => {
    for (const [, stream] of streams.entries()) stream.destroy();
  });
  try {
    await once(socket.bind(address.port, address.host), "listening");
  } catch (error) {
    socket.close();
    throw error;
  }
  return socket;
}

/** Sends a stream's datagrams to their target, and the replies back. */
export function relayDatagrams(stream: Socket, to: Address): void {
  const socket = socketFor(to).on("message", (reply) => writeDatagram(stream, reply));
  stream.once("close", () => socket.close());
  readDatagrams(stream, (datagram) => socket.send(datagram, to.port, to.host));
}
