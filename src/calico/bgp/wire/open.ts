// OPEN, and the capabilities in it (RFC 4271 section 4.2, RFC 5492).

import { getUint16, getUint32 } from "../../../platform/big-endian.ts";
import { afiOf, type Family, families, familyOf, IPV4, IPV6, UNICAST } from "../model/family.ts";
import { BgpError, Code, Open } from "../model/notification.ts";
import { frame, MessageType } from "./frame.ts";

/** The two-octet placeholder for a four-octet AS number (RFC 6793). */
export const AS_TRANS = 23_456;

export const CapabilityCode = {
  multiprotocol: 1,
  routeRefresh: 2,
  extendedNextHop: 5,
  gracefulRestart: 64,
  fourOctetAs: 65,
  addPath: 69,
} as const;

export interface GracefulRestart {
  /** The Restart State bit. */
  restarted: boolean;
  /** The Restart Time in seconds, up to 4095. */
  time: number;
  /** The families whose routes may be retained, with their Forwarding State bits. */
  families: ReadonlyMap<Family, boolean>;
}

export interface Capabilities {
  /**
   * The supported address families. Defaults to IPv4 if the peer sends no Multiprotocol capability.
   */
  families: ReadonlySet<Family>;
  fourOctetAs: boolean;
  routeRefresh: boolean;
  /** IPv4 routes may have IPv6 next hops (RFC 8950). */
  extendedNextHop: boolean;
  gracefulRestart?: GracefulRestart;
  /** Whether several paths to a prefix may be sent, and received (RFC 7911). */
  addPath: ReadonlyMap<Family, { send: boolean; receive: boolean }>;
}

export interface OpenMessage {
  as: number;
  /** Seconds; 0 for a session without keepalives. */
  holdTime: number;
  identifier: number;
  capabilities: Capabilities;
}

const VERSION = 4;
/** The type code of the Capabilities optional parameter. */
const CAPABILITIES = 2;
/** Marks extended, two-byte parameter lengths (RFC 9072). */
const EXTENDED = 255;

export const encodeU16 = (n: number) => [n >> 8, n & 0xff];
export const encodeU32 = (n: number) => [n >>> 24, (n >>> 16) & 0xff, (n >>> 8) & 0xff, n & 0xff];

/**
 * Decodes an OPEN body, and throws BgpError if it is invalid. The caller checks the result against
 * the peer's configuration.
 */
export function decodeOpen(body: Uint8Array): OpenMessage {
  if (body[0] !== VERSION)
    throw new BgpError(Code.open, Open.unsupportedVersion, Uint8Array.from(encodeU16(VERSION)));
  const holdTime = getUint16(body, 3);
  if (holdTime === 1 || holdTime === 2) throw new BgpError(Code.open, Open.unacceptableHoldTime);
  const identifier = getUint32(body, 5);
  if (identifier === 0) throw new BgpError(Code.open, Open.badIdentifier);
  const parser = new CapabilityParser();
  for (const { type, value } of parameters(body)) {
    if (type !== CAPABILITIES) throw new BgpError(Code.open, Open.unsupportedParameter);
    for (let at = 0; at < value.length;) {
      const end = at + 2 + (value[at + 1] ?? Number.POSITIVE_INFINITY);
      if (end > value.length) throw new BgpError(Code.open);
      parser.add(value[at]!, value.subarray(at + 2, end));
      at = end;
    }
  }
  return {
    as: parser.as ?? getUint16(body, 1),
    holdTime,
    identifier,
    capabilities: parser.result(),
  };
}

function parameters(body: Uint8Array): { type: number; value: Uint8Array }[] {
  const extended = body[9] === EXTENDED && body[10] === EXTENDED;
  const start = extended ? 13 : 10;
  const length = extended ? getUint16(body, 11) : body[9]!;
  if (body.length !== start + length) throw new BgpError(Code.open);
  const found = [];
  const head = extended ? 3 : 2;
  for (let at = start; at < body.length;) {
    const end = at + head + (extended ? getUint16(body, at + 1) : body[at + 1]!);
    // If the parameter is truncated, `end` is NaN or too large. The negated comparison catches both
    // cases.
    if (!(end <= body.length)) throw new BgpError(Code.open);
    found.push({ type: body[at]!, value: body.subarray(at + head, end) });
    at = end;
  }
  return found;
}

/** Collects capabilities. A capability with an invalid length is ignored. */
class CapabilityParser {
  as: number | undefined;
  readonly #families = new Set<Family>();
  #hasMultiprotocol = false;
  #routeRefresh = false;
  #extendedNextHop = false;
  #gracefulRestart: GracefulRestart | undefined;
  readonly #addPath = new Map<Family, { send: boolean; receive: boolean }>();

  add(code: number, value: Uint8Array): void {
    const { length } = value;
    if (code === CapabilityCode.multiprotocol && length === 4) {
      this.#hasMultiprotocol = true;
      const family = familyOf(getUint16(value, 0), value[3]!);
      if (family !== undefined) this.#families.add(family);
    } else if (code === CapabilityCode.routeRefresh && length === 0) this.#routeRefresh = true;
    else if (code === CapabilityCode.fourOctetAs && length === 4) this.as = getUint32(value, 0);
    else if (code === CapabilityCode.extendedNextHop && length % 6 === 0) {
      for (let at = 0; at < length; at += 6)
        if (
          familyOf(getUint16(value, at), getUint16(value, at + 2)) === IPV4 &&
          getUint16(value, at + 4) === afiOf[IPV6]
        )
          this.#extendedNextHop = true;
    } else if (code === CapabilityCode.gracefulRestart && length % 4 === 2) {
      const forwardingState = new Map<Family, boolean>();
      for (let at = 2; at < length; at += 4) {
        const family = familyOf(getUint16(value, at), value[at + 2]!);
        if (family !== undefined) forwardingState.set(family, (value[at + 3]! & 0x80) !== 0);
      }
      this.#gracefulRestart = {
        restarted: (value[0]! & 0x80) !== 0,
        time: getUint16(value, 0) & 0x0fff,
        families: forwardingState,
      };
    } else if (code === CapabilityCode.addPath && length % 4 === 0) {
      for (let at = 0; at < length; at += 4) {
        const family = familyOf(getUint16(value, at), value[at + 2]!);
        const modes = value[at + 3]!;
        if (family !== undefined && modes >= 1 && modes <= 3)
          this.#addPath.set(family, { receive: (modes & 1) !== 0, send: (modes & 2) !== 0 });
      }
    }
  }

  result(): Capabilities {
    return {
      families: this.#hasMultiprotocol ? this.#families : new Set([IPV4]),
      fourOctetAs: this.as !== undefined,
      routeRefresh: this.#routeRefresh,
      extendedNextHop: this.#extendedNextHop,
      ...(this.#gracefulRestart ? { gracefulRestart: this.#gracefulRestart } : {}),
      addPath: this.#addPath,
    };
  }
}

/** Encodes an OPEN message, including the BGP header. */
export function encodeOpen({ as, holdTime, identifier, capabilities: c }: OpenMessage): Uint8Array {
  const list: number[] = [];
  const add = (code: number, value: number[]) => list.push(code, value.length, ...value);
  for (const family of families)
    if (c.families.has(family)) add(CapabilityCode.multiprotocol, [0, afiOf[family], 0, UNICAST]);
  if (c.routeRefresh) add(CapabilityCode.routeRefresh, []);
  if (c.extendedNextHop)
    add(CapabilityCode.extendedNextHop, [0, afiOf[IPV4], 0, UNICAST, 0, afiOf[IPV6]]);
  if (c.gracefulRestart) {
    const { restarted, time, families: forwardingState } = c.gracefulRestart;
    const each = [...forwardingState].flatMap(([family, forwarding]) => [
      0,
      afiOf[family],
      UNICAST,
      forwarding ? 0x80 : 0,
    ]);
    add(CapabilityCode.gracefulRestart, [...encodeU16((restarted ? 0x8000 : 0) | time), ...each]);
  }
  if (c.fourOctetAs) add(CapabilityCode.fourOctetAs, encodeU32(as));
  if (c.addPath.size > 0) {
    const modes = [...c.addPath].flatMap(([family, mode]) => [
      0,
      afiOf[family],
      UNICAST,
      (mode.receive ? 1 : 0) | (mode.send ? 2 : 0),
    ]);
    add(CapabilityCode.addPath, modes);
  }
  const twoOctetAs = as > 0xffff ? AS_TRANS : as;
  const parameter = list.length === 0 ? [] : [CAPABILITIES, list.length, ...list];
  const body = [
    VERSION,
    ...encodeU16(twoOctetAs),
    ...encodeU16(holdTime),
    ...encodeU32(identifier),
    parameter.length,
    ...parameter,
  ];
  return frame(MessageType.open, Uint8Array.from(body));
}
