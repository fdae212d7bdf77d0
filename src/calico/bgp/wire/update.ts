// Decodes UPDATE messages (RFC 4271 section 4.3, RFC 4760).
import { getUint16 } from "../../../platform/big-endian.ts";
import { copyBytes } from "../../../platform/bytes.ts";
import type { Attributes } from "../model/attributes.ts";
import { type Family, familyOf, IPV4, IPV6 } from "../model/family.ts";
import { BgpError, Code, Update } from "../model/notification.ts";
import { type DecodedAttributes, decodeAttributes } from "./attributes.ts";
import { isWellFormed, type Nlri } from "./nlri.ts";
import type { Session } from "./session.ts";

export interface Announcement {
  nlri: Nlri;
  attributes: Attributes;
}

/** The NLRI are views of the message's bytes. */
export interface UpdateMessage {
  withdrawn: Nlri[];
  announced: Announcement[];
  /** All routes of the family have been sent (RFC 4724 section 2). */
  endOfRib?: Family;
  /** Errors that did not end the session. */
  faults: string[];
}

function validateNlri(nlri: Nlri, subcode: number): Nlri {
  if (!isWellFormed(nlri)) throw new BgpError(Code.update, subcode);
  return nlri;
}

/** Decodes the body. Throws BgpError if the session must be reset. */
export function decodeUpdate(body: Uint8Array, session: Session): UpdateMessage {
  const withdrawnLength = getUint16(body, 0);
  const attributesAt = 4 + withdrawnLength;
  if (attributesAt > body.length) throw new BgpError(Code.update, Update.malformedAttributes);
  const nlriAt = attributesAt + getUint16(body, attributesAt - 2);
  if (nlriAt > body.length) throw new BgpError(Code.update, Update.malformedAttributes);
  if (body.length === 4) return { withdrawn: [], announced: [], endOfRib: IPV4, faults: [] };

  const ipv4Nlri = (bytes: Uint8Array): Nlri =>
    validateNlri(
      { family: IPV4, bytes, hasPathIds: session.addPathReceive.has(IPV4) },
      Update.invalidNetwork,
    );
  const withdrawnNlri = [ipv4Nlri(body.subarray(2, 2 + withdrawnLength))];
  const announcedIpv4 = ipv4Nlri(body.subarray(nlriAt));
  const read = decodeAttributes(body.subarray(attributesAt, nlriAt), session);
  const unreach = read.mpUnreach && decodeUnreach(read.mpUnreach, session);
  if (unreach) {
    const isAlone =
      nlriAt === body.length && withdrawnLength === 0 && read.missing.length > 0 && !read.mpReach;
    if (unreach.bytes.length === 0 && isAlone)
      return { withdrawn: [], announced: [], endOfRib: unreach.family, faults: read.faults };
    withdrawnNlri.push(unreach);
  }
  const reach = read.mpReach && decodeReach(read.mpReach, session);
  const announcements = [
    ...(announcedIpv4.bytes.length > 0 ? [{ nlri: announcedIpv4, nextHop: read.nextHop }] : []),
    ...(reach && reach.nlri.bytes.length > 0 ? [reach] : []),
  ];
  // Treat-as-withdraw is not possible without NLRI (RFC 7606 section 5.2).
  if (read.treatAsWithdraw && announcements.length === 0)
    throw new BgpError(Code.update, Update.malformedAttributes);
  const withdrawn = withdrawnNlri.filter(
    ({ family, bytes }) => bytes.length > 0 && session.families.has(family),
  );
  const inNegotiatedFamilies = announcements.filter(({ nlri }) =>
    session.families.has(nlri.family),
  );
  return { withdrawn, ...classifyRoutes(inNegotiatedFamilies, read, withdrawn) };
}

/** Returns the valid announcements, and adds the others to `withdrawn`. */
function classifyRoutes(
  announcements: readonly { nlri: Nlri; nextHop?: Uint8Array | undefined }[],
  read: DecodedAttributes,
  withdrawn: Nlri[],
) {
  const faults = [...read.faults];
  const announced: Announcement[] = [];
  for (const { nlri, nextHop } of announcements) {
    const missing = [...read.missing, ...(nextHop ? [] : ["NEXT_HOP"])];
    if (missing.length > 0)
      faults.push(`${missing.join(" and ")} missing, so the routes are treated as withdrawn`);
    const isUsable = nextHop !== undefined && isHost(nextHop);
    if (nextHop && !isUsable)
      faults.push("the next hop is not a host address, so the routes are treated as withdrawn");
    if (read.treatAsWithdraw || missing.length > 0 || !isUsable) withdrawn.push(nlri);
    else announced.push({ nlri, attributes: { ...read.attributes, nextHop } });
  }
  return { announced, faults };
}

/** Whether an address is not unspecified, loopback or multicast. */
function isHost(address: Uint8Array): boolean {
  if (address.length === 4) return address[0] !== 0 && address[0] !== 127 && address[0]! < 224;
  const isUnspecifiedOrLoopback =
    address.subarray(0, 15).every((byte) => byte === 0) && address[15]! <= 1;
  return !isUnspecifiedOrLoopback && address[0] !== 0xff;
}

function decodeUnreach(value: Uint8Array, session: Session): Nlri | undefined {
  if (value.length < 3) throw new BgpError(Code.update, Update.optionalAttribute);
  const family = familyOf(getUint16(value, 0), value[2]!);
  if (family === undefined) return undefined;
  return validateNlri(
    { family, bytes: value.subarray(3), hasPathIds: session.addPathReceive.has(family) },
    Update.optionalAttribute,
  );
}

function decodeReach(
  value: Uint8Array,
  session: Session,
): { nlri: Nlri; nextHop: Uint8Array } | undefined {
  const attributeError = () => new BgpError(Code.update, Update.optionalAttribute);
  if (value.length < 5) throw attributeError();
  const family = familyOf(getUint16(value, 0), value[2]!);
  if (family === undefined) return undefined;
  const length = value[3]!;
  const isIpv6Length = length === 16 || length === 32;
  const isValidLength =
    family === IPV6 ? isIpv6Length : length === 4 || (session.extendedNextHop && isIpv6Length);
  // A reserved byte follows the next hop.
  const at = 5 + length;
  if (!isValidLength || at > value.length) throw attributeError();
  const nlri = validateNlri(
    { family, bytes: value.subarray(at), hasPathIds: session.addPathReceive.has(family) },
    Update.optionalAttribute,
  );
  return { nlri, nextHop: copyBytes(value, 4, 4 + length) };
}
