// Encodes and decodes lease attributes in upstream's etcd format (pkg/lease.LeaseAttrs).
import { type Family, formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { isBackendType } from "../model/config.ts";
import type { LeaseAttributes } from "../model/types.ts";

/** As upstream, a lease omits the type of the udp backend. */
export const encodeBackendType = (type: LeaseAttributes["backendType"]): string =>
  type === "udp" ? "" : type;

/** Returns undefined for an unsupported backend. */
export const decodeBackendType = (text: string): LeaseAttributes["backendType"] | undefined =>
  text === "" ? "udp" : isBackendType(text) ? text : undefined;

/**
 * Returns the canonical address, or undefined if it is invalid, of another family or unspecified.
 */
export function parsePublicAddress(text: unknown, family: Family): string | undefined {
  const address = typeof text === "string" ? parseAddress(text) : undefined;
  return address?.family === family && address.value !== 0n ? formatAddress(address) : undefined;
}

export function encodeAttributes(a: LeaseAttributes): string {
  return JSON.stringify({
    PublicIP: a.publicIP ?? "0.0.0.0",
    PublicIPv6: a.publicIPv6 ?? null,
    BackendType: encodeBackendType(a.backendType) || undefined,
    BackendData: a.backendData ?? undefined,
    BackendV6Data: a.backendV6Data ?? undefined,
  });
}

/** `publicIP` identifies the owner even if the backend is unsupported. */
export type DecodedAttributes = { publicIP?: string } & (
  | { attributes: LeaseAttributes }
  | { attributes?: undefined; problem: string }
);

export function decodeAttributes(text: string): DecodedAttributes {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { problem: "its value is not JSON" };
  }
  if (typeof value !== "object" || value === null)
    return { problem: "its value is not a JSON object" };
  const fields = Object.fromEntries(
    Object.entries(value).map(([name, v]) => [name.toLowerCase(), v as unknown]),
  );
  const publicIP = parsePublicAddress(fields.publicip, "IPv4");
  const publicIPv6 = parsePublicAddress(fields.publicipv6, "IPv6");
  if (!publicIP && !publicIPv6) return { problem: "it has no public IP address" };
  const host = publicIP ? { publicIP } : {};
  const storedType = fields.backendtype ?? "";
  const backendType = typeof storedType === "string" ? decodeBackendType(storedType) : undefined;
  if (!backendType)
    return {
      ...host,
      problem: `its backend is ${JSON.stringify(storedType)}, which is not supported`,
    };
  const attributes: LeaseAttributes = {
    backendType,
    ...host,
    ...(publicIPv6 ? { publicIPv6 } : {}),
    ...(fields.backenddata == null ? {} : { backendData: fields.backenddata }),
    ...(fields.backendv6data == null ? {} : { backendV6Data: fields.backendv6data }),
  };
  return { ...host, attributes };
}
