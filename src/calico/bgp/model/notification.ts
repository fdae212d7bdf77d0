// NOTIFICATION error codes (RFC 4271 section 4.5), with the Cease subcodes of RFC 4486 and
// RFC 9384.

export const Code = {
  header: 1,
  open: 2,
  update: 3,
  holdTimer: 4,
  fsm: 5,
  cease: 6,
  refresh: 7,
  sendHoldTimer: 8,
} as const;

export const Header = { notSynchronized: 1, badLength: 2, badType: 3 } as const;

export const Open = {
  unsupportedVersion: 1,
  badPeerAs: 2,
  badIdentifier: 3,
  unsupportedParameter: 4,
  unacceptableHoldTime: 6,
  unsupportedCapability: 7,
} as const;

export const Update = {
  malformedAttributes: 1,
  unrecognizedWellKnown: 2,
  missingWellKnown: 3,
  attributeFlags: 4,
  attributeLength: 5,
  invalidOrigin: 6,
  invalidNextHop: 8,
  optionalAttribute: 9,
  invalidNetwork: 10,
  malformedAsPath: 11,
} as const;

/** The subcodes for an unexpected message (RFC 6608). */
export const Fsm = { inOpenSent: 1, inOpenConfirm: 2, inEstablished: 3 } as const;

export const Cease = {
  maximumPrefixes: 1,
  administrativeShutdown: 2,
  peerDeconfigured: 3,
  administrativeReset: 4,
  connectionRejected: 5,
  otherConfigurationChange: 6,
  collisionResolution: 7,
  outOfResources: 8,
  hardReset: 9,
  bfdDown: 10,
} as const;

/** Indexed by code and subcode. Subcode 0 describes the code itself. */
const descriptions: Readonly<Record<number, Readonly<Record<number, string>>>> = {
  [Code.header]: {
    0: "Message header error",
    1: "Connection not synchronized",
    2: "Bad message length",
    3: "Bad message type",
  },
  [Code.open]: {
    0: "OPEN message error",
    1: "Unsupported version number",
    2: "Bad peer AS",
    3: "Bad BGP identifier",
    4: "Unsupported optional parameter",
    6: "Unacceptable hold time",
    7: "Required capability missing",
  },
  [Code.update]: {
    0: "UPDATE message error",
    1: "Malformed attribute list",
    2: "Unrecognized well-known attribute",
    3: "Missing mandatory attribute",
    4: "Invalid attribute flags",
    5: "Invalid attribute length",
    6: "Invalid ORIGIN attribute",
    8: "Invalid NEXT_HOP attribute",
    9: "Optional attribute error",
    10: "Invalid network field",
    11: "Malformed AS_PATH",
  },
  [Code.holdTimer]: { 0: "Hold timer expired" },
  [Code.fsm]: {
    0: "Finite state machine error",
    1: "Unexpected message in OpenSent state",
    2: "Unexpected message in OpenConfirm state",
    3: "Unexpected message in Established state",
  },
  [Code.cease]: {
    0: "Cease",
    1: "Maximum number of prefixes reached",
    2: "Administrative shutdown",
    3: "Peer de-configured",
    4: "Administrative reset",
    5: "Connection rejected",
    6: "Other configuration change",
    7: "Connection collision resolution",
    8: "Out of resources",
    9: "Hard reset",
    10: "BFD session down",
  },
  [Code.sendHoldTimer]: { 0: "Send hold timer expired" },
  [Code.refresh]: { 0: "ROUTE-REFRESH message error", 1: "Invalid ROUTE-REFRESH message length" },
};

export interface Notification {
  code: number;
  /** 0 means unspecific. */
  subcode: number;
  data: Uint8Array;
}

const none = new Uint8Array(0);

export const notification = (code: number, subcode = 0, data: Uint8Array = none): Notification => ({
  code,
  subcode,
  data,
});

const MAX_COMMUNICATION_BYTES = 255;

/**
 * Builds a Cease with a shutdown communication (RFC 9003), which is truncated at a character
 * boundary.
 */
export function shutdownNotification(subcode: number, message = ""): Notification {
  let text = Buffer.from(message);
  if (text.length > MAX_COMMUNICATION_BYTES) {
    let end = MAX_COMMUNICATION_BYTES;
    while ((text[end]! & 0xc0) === 0x80) end--;
    text = text.subarray(0, end);
  }
  return notification(
    Code.cease,
    subcode,
    text.length === 0 ? none : Buffer.concat([Uint8Array.of(text.length), text]),
  );
}

/** Returns the shutdown communication, if there is a valid one. */
export function shutdownCommunicationOf({ code, subcode, data }: Notification): string | undefined {
  if (
    code !== Code.cease ||
    (subcode !== Cease.administrativeShutdown && subcode !== Cease.administrativeReset)
  )
    return undefined;
  const length = data[0] ?? 0;
  if (length === 0 || length + 1 > data.length) return undefined;
  // Remove control characters, because the text goes to logs and terminals.
  return new TextDecoder().decode(data.subarray(1, 1 + length)).replace(/\p{Cc}+/gu, " ");
}

/** Describes a NOTIFICATION for logs, including its shutdown communication. */
export function describe(n: Notification): string {
  const known = descriptions[n.code];
  const text = known?.[n.subcode] ?? `${known?.[0] ?? "Unknown error"} (${n.code}.${n.subcode})`;
  const communication = shutdownCommunicationOf(n);
  return communication === undefined ? text : `${text} (${JSON.stringify(communication)})`;
}

/** An error that ends the session with a NOTIFICATION. */
export class BgpError extends Error {
  override name = "BgpError";
  readonly notification: Notification;
  constructor(code: number, subcode = 0, data: Uint8Array = none) {
    const notified = notification(code, subcode, data);
    super(describe(notified));
    this.notification = notified;
  }
}
