// The address families whose routes are exchanged: IPv4 and IPv6, unicast.
import type { Family as IpFamily } from "../../../api/rules/ip.ts";

/** 0 is IPv4 and 1 is IPv6, so that it can index arrays. */
export type Family = 0 | 1;

export const IPV4 = 0;
export const IPV6 = 1;
export const families = [IPV4, IPV6] as const;

/** IANA address family numbers. */
export const afiOf = [1, 2] as const;
export const UNICAST = 1;

/**
 * Converts an AFI and SAFI to a Family. Returns undefined for anything but IPv4 or IPv6 unicast.
 */
export const familyOf = (afi: number, safi: number): Family | undefined =>
  safi !== UNICAST || (afi !== 1 && afi !== 2) ? undefined : ((afi - 1) as Family);

/** The address length in bits. */
export const familyAddressBits = [32, 128] as const;

export const familyNames: readonly IpFamily[] = ["IPv4", "IPv6"];
export const familyByName = (name: IpFamily): Family => (name === "IPv4" ? IPV4 : IPV6);
