import { contains, parseAddress, parseNetwork, unmapIPv4 } from "../../api/rules/ip.ts";

/**
 * Parses the name in a proxy path: "web", "web:8080", "https:web:https" (apimachinery's
 * SplitSchemeNamePort).
 */
export function proxyTarget(text: string): {
  scheme: "http" | "https";
  name: string;
  port: string;
} {
  const parts = text.split(":");
  if (parts.length === 3 && (parts[0] === "http" || parts[0] === "https" || parts[0] === ""))
    return { scheme: parts[0] || "http", name: parts[1]!, port: parts[2]! };
  return { scheme: "http", name: parts[0]!, port: parts[1] ?? "" };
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
