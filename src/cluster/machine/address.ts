import { networkInterfaces } from "node:os";
import type { Family } from "../../api/rules/ip.ts";
import { readText } from "../../platform/files.ts";

const CLUSTER_LINK = /^(k[bnfx]|c[vw])6?-[0-9a-f]{8}$/;

/** The columns of each line of a table in /proc. */
export const rowsOf = (file: string): string[][] =>
  (readText(file)?.split("\n") ?? []).map((line) => line.split(/\s+/));

export const defaultRouteLink = (family: Family): string | undefined =>
  family === "IPv4"
    ? rowsOf("/proc/net/route").find((c) => c[1] === "00000000" && c[7] === "00000000")?.[0]
    : rowsOf("/proc/net/ipv6_route").find((c) => c[1] === "00" && c[9] !== "lo")?.[9];

/**
 * The address at which other machines reach this one: that of the default route's interface, or
 * else the first non-loopback address.
 */
export function nodeAddress(family: Family = "IPv4"): string | undefined {
  const all = networkInterfaces();
  const route = defaultRouteLink(family);
  const candidates = [
    ...(route ? (all[route] ?? []) : []),
    ...Object.entries(all).flatMap(([link, a = []]) => (CLUSTER_LINK.test(link) ? [] : a)),
  ];
  return candidates.find(
    (a) => a.family === family && !a.internal && !a.address.startsWith("fe80:"),
  )?.address;
}

export const isOwnAddress = (ip: string): boolean =>
  Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === ip));
