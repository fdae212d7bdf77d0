// Receives and sends datagrams together with the local address that they use (IP_PKTINFO).
import { addressOf, libc, ptr } from "../../platform/ffi.ts";
import { isIPv4, SOCKADDR_SIZE } from "./sockets.ts";

/** Room for one control message with an in6_pktinfo. */
const CONTROL_SIZE = 40;
/** The offset of the interface's index in that control message, for IPv4 and for IPv6. */
const INTERFACE_V4 = 16;
const INTERFACE_V6 = 32;

/** The words of struct msghdr. */
const header = new BigUint64Array(7);
const headerWords = new Uint32Array(header.buffer);
const NAME_LENGTH = 2;
const CONTROL_LENGTH = 10;
const vector = new BigUint64Array(2);
const vectorWords = new Uint32Array(vector.buffer);
const DATA_LENGTH = 2;

/** The payload of the last datagram that this thread received. */
export const payload = new Uint8Array(new ArrayBuffer(65_536));
/** The client's sockaddr, and then the control message. Together they identify a flow. */
export const flowAddresses = Buffer.from(new ArrayBuffer(SOCKADDR_SIZE + CONTROL_SIZE));

// The engine may move the bytes of an array that was created without an ArrayBuffer.
vector[0] = BigInt(addressOf(payload));
header[0] = BigInt(addressOf(flowAddresses));
header[2] = BigInt(addressOf(new Uint8Array(vector.buffer)));
header[3] = 1n;
header[4] = header[0] + BigInt(SOCKADDR_SIZE);

function setLengths(data: number): void {
  headerWords[NAME_LENGTH] = SOCKADDR_SIZE;
  headerWords[CONTROL_LENGTH] = CONTROL_SIZE;
  vectorWords[DATA_LENGTH] = data;
}

/** Fills `payload` and `flowAddresses`. Returns the payload's length, or -1. */
export function receiveFromClient(fd: number): number {
  flowAddresses.fill(0);
  setLengths(payload.length);
  const length = libc().recvmsg(fd, ptr(header), 0);
  // A reply follows the routes, which may lead to another interface.
  const index = isIPv4(flowAddresses) ? INTERFACE_V4 : INTERFACE_V6;
  flowAddresses.writeUInt32LE(0, SOCKADDR_SIZE + index);
  return length;
}

/**
 * Sends the start of `payload`. A full socket drops it.
 * @param addresses a copy of `flowAddresses` of the client's datagram
 */
export function sendToClient(fd: number, addresses: Uint8Array, length: number): void {
  flowAddresses.set(addresses);
  setLengths(length);
  headerWords[CONTROL_LENGTH] = flowAddresses.readUInt32LE(SOCKADDR_SIZE);
  libc().sendmsg(fd, ptr(header), 0);
}
