import { contains, parseAddress, parseNetwork, unmapIPv4 } from "../../api/rules/ip.ts";

export interface ProxyTarget {
  readonly scheme: "http" | "https";
  readonly name: string;
  /** A number, a name, or empty. */
  readonly port: string;
}

/**
 * Parses the name in a proxy path: "web", "web:8080", "https:web:https" (apimachinery's
 * SplitSchemeNamePort). Undefined if it is malformed.
 */
export function proxyTarget(text: string): ProxyTarget | undefined {
  const parts = text.split(":");
  const scheme = (parts.length === 3 && parts.shift()) || "http";
  const [name, port = ""] = parts;
  if (!name || parts.length > 2 || (scheme !== "http" && scheme !== "https")) return undefined;
  return { scheme, name, port };
}

/** "http://10.0.0.5:8080" */
export const originOf = (scheme: string, ip: string, port: string): string =>
  `${scheme}://${ip.includes(":") ? `[${ip}]` : ip}:${port}`;

const nonUnicastNetworks = [
  "0.0.0.0/32",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/4",
  "255.255.255.255/32",
  "::/128",
  "::1/128",
  "fe80::/10",
  "ff00::/8",
].map(parseNetwork);

/** Like Go's IP.IsGlobalUnicast, which excludes loopback, link-local and multicast addresses. */
export function isGlobalUnicast(ip: string): boolean {
  const address = parseAddress(ip);
  return (
    address !== undefined &&
    !nonUnicastNetworks.some((network) => contains(network, unmapIPv4(address)))
  );
}
