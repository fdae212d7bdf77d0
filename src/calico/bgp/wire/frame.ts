// Message framing (RFC 4271 section 4.1).

import { copyBytes } from "../../../platform/bytes.ts";
import { BgpError, Code, Header } from "../model/notification.ts";

export const MessageType = {
  open: 1,
  update: 2,
  notification: 3,
  keepalive: 4,
  routeRefresh: 5,
} as const;

export const HEADER_LENGTH = 19;
export const MAX_MESSAGE_LENGTH = 4096;

/**
 * The minimum length of each message type. The length of a ROUTE-REFRESH is checked in
 * decodeRouteRefresh().
 */
const minLengths: Readonly<Record<number, number>> = {
  [MessageType.open]: 29,
  [MessageType.update]: 23,
  [MessageType.notification]: 21,
  [MessageType.keepalive]: HEADER_LENGTH,
  [MessageType.routeRefresh]: HEADER_LENGTH,
};

export interface Message {
  type: number;
  /** The bytes after the header. They are only valid until the next push(). */
  body: Uint8Array;
}

/** Splits a byte stream into messages. */
export class MessageFramer {
  /** The start of an incomplete message. */
  #partialMessage: Uint8Array = new Uint8Array(0);

  /**
   * Calls `onMessage` for each complete message, until it returns false. Throws BgpError for an
   * invalid header.
   */
  push(bytes: Uint8Array, onMessage: (message: Message) => boolean): void {
    const all =
      this.#partialMessage.length === 0 ? bytes : Buffer.concat([this.#partialMessage, bytes]);
    let at = 0;
    while (all.length - at >= HEADER_LENGTH) {
      const length = validateHeader(all, at);
      if (all.length - at < length) break;
      const message = { type: all[at + 18]!, body: all.subarray(at + HEADER_LENGTH, at + length) };
      at += length;
      if (!onMessage(message)) return;
    }
    // Copy the remainder, because the caller owns `bytes`.
    this.#partialMessage = new Uint8Array(all.subarray(at));
  }
}

/** Validates a header, and returns the message's length. */
function validateHeader(bytes: Uint8Array, at: number): number {
  for (let i = 0; i < 16; i++)
    if (bytes[at + i] !== 0xff) throw new BgpError(Code.header, Header.notSynchronized);
  const length = (bytes[at + 16]! << 8) | bytes[at + 17]!;
  const type = bytes[at + 18]!;
  const minLength = minLengths[type];
  const isValidLength =
    length >= (minLength ?? HEADER_LENGTH) &&
    length <= MAX_MESSAGE_LENGTH &&
    (type !== MessageType.keepalive || length === HEADER_LENGTH);
  if (!isValidLength)
    throw new BgpError(Code.header, Header.badLength, copyBytes(bytes, at + 16, at + 18));
  if (minLength === undefined) throw new BgpError(Code.header, Header.badType, Uint8Array.of(type));
  return length;
}

/** Prepends the BGP header to a message body. */
export function frame(type: number, body: Uint8Array): Uint8Array {
  const message = new Uint8Array(HEADER_LENGTH + body.length);
  message.fill(0xff, 0, 16);
  message[16] = message.length >> 8;
  message[17] = message.length & 0xff;
  message[18] = type;
  message.set(body, HEADER_LENGTH);
  return message;
}

export const keepalive: Uint8Array = frame(MessageType.keepalive, new Uint8Array(0));
