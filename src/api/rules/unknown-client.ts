import type { Family } from "./ip.ts";

/** Stands for a client whose address was lost: the dummy addresses of RFC 7600 and RFC 9780. */
export const unknownClient: Readonly<Record<Family, string>> = {
  IPv4: "192.0.0.8",
  IPv6: "100:0:0:1::1",
};

export const isUnknownClient = (ip: string): boolean =>
  ip === unknownClient.IPv4 || ip === unknownClient.IPv6;
