// Sends one query to an upstream server: over UDP from a fresh port, over TCP after truncation, or
// over TLS (RFC 5452, 7766, 7858).
import { connectUdp } from "../platform/sockets.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { Stream, StreamClosed } from "./stream.ts";
import { encodeQuery, Rcode, scanResponse } from "./wire.ts";

export interface Question {
  /** The question section. */
  section: Uint8Array;
  dnssecOk: boolean;
  checkingDisabled: boolean;
  /** Whether to send the query without EDNS. */
  disableEdns?: boolean;
}

const randomId = () => crypto.getRandomValues(new Uint16Array(1))[0]!;
const lower = (byte: number) => (byte >= 65 && byte <= 90 ? byte + 32 : byte);

/** Whether the response matches the query's ID and question. */
function matchesQuery(response: Uint8Array, id: number, section: Uint8Array): boolean {
  if (response.length < 12 || ((response[0]! << 8) | response[1]!) !== id) return false;
  // A FORMERR response may consist of the header alone.
  if (response.length === 12) return (response[3]! & 15) === Rcode.FORMERR;
  return (
    response.length >= 12 + section.length &&
    section.every((byte, i) => lower(byte) === lower(response[12 + i]!))
  );
}

function timeout(ms: number, upstream: UpstreamAddress, reject: (e: Error) => void) {
  return setTimeout(
    () => reject(new Error(`no response from ${upstream.host}:${upstream.port} in ${ms} ms`)),
    ms,
  );
}

async function exchangeUdp(
  to: UpstreamAddress,
  question: Question,
  ms: number,
): Promise<Uint8Array> {
  const id = randomId();
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  // Avoid an unhandled rejection: the promise is never awaited if opening the socket or sending
  // fails.
  promise.catch(() => {});
  const timer = timeout(ms, to, reject);
  let socket: { close(): void } | undefined;
  try {
    const opened = await connectUdp(to, {
      data(_socket, data) {
        // A mismatched response may be late or forged, so keep listening.
        if (matchesQuery(data, id, question.section)) resolve(new Uint8Array(data));
      },
      error: reject,
    });
    socket = opened;
    opened.send(encodeQuery(id, question.section, question));
    return await promise;
  } finally {
    clearTimeout(timer);
    socket?.close();
  }
}

/** The open connection to each upstream server. */
const streams = new WeakMap<UpstreamAddress, Stream>();

/** Reuses the open connection, and retries on a new one if the server has just closed it. */
async function exchangeStream(
  to: UpstreamAddress,
  question: Question,
  ms: number,
): Promise<Uint8Array> {
  const send = async (stream: Stream) => {
    const response = await stream.query((id) => encodeQuery(id, question.section, question), ms);
    if (!matchesQuery(response, (response[0]! << 8) | response[1]!, question.section))
      throw new Error(`${to.host}:${to.port} responded to a different query`);
    return response;
  };
  const open = streams.get(to);
  if (open?.isOpen) {
    try {
      return await send(open);
    } catch (error) {
      if (!(error instanceof StreamClosed)) throw error;
    }
  }
  const stream = new Stream(to);
  streams.set(to, stream);
  return await send(stream);
}

/**
 * The response codes of servers without EDNS support, such as old routers (RFC 6891, section 7).
 */
const noEdnsRcodes: readonly number[] = [Rcode.FORMERR, Rcode.NOTIMP];

/** Returns the server's response. Throws if none arrives within `ms` milliseconds. */
export async function exchange(
  to: UpstreamAddress,
  question: Question,
  ms: number,
): Promise<Uint8Array> {
  const isStream = to.tcp || to.tls !== undefined;
  const send = (request: Question) =>
    isStream ? exchangeStream(to, request, ms) : exchangeUdp(to, request, ms);
  let response = await send(question);
  if (noEdnsRcodes.includes(response[3]! & 15))
    response = await send({ ...question, disableEdns: true });
  if (response.length === 12)
    throw new Error(`${to.host}:${to.port} rejected the query as malformed`);
  return scanResponse(response).truncated && !isStream
    ? exchangeStream(to, question, ms)
    : response;
}
