// The address and transport of an upstream DNS server.
import { isIP } from "../../platform/ip-version.ts";

export interface UpstreamAddress {
  /** An IPv6 address may have a zone: "fe80::1%eth0". */
  host: string;
  port: number;
  /** Use only TCP. */
  tcp?: boolean;
  /** Use DNS over TLS (RFC 7858). */
  tls?: UpstreamTls;
}

export interface UpstreamTls {
  /** The server name to verify. Default: the address. */
  name?: string;
  /** PEM CAs that replace the system's. */
  ca?: string;
  /** The PEM client certificate. */
  cert?: string;
  key?: string;
}

/** A canonical name for the server. */
export function upstreamName({ host, port, tls }: UpstreamAddress): string {
  const address = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  return tls ? `tls://${address}` : address;
}

/**
 * Parses "9.9.9.9", "9.9.9.9:5353" or "[2620:fe::fe]:53", with an optional "dns://" prefix. DNS
 * over TLS is written as "tls://9.9.9.9%dns.quad9.net", where the server name is optional. Throws a
 * RangeError on anything else.
 */
export function parseUpstream(text: string): UpstreamAddress {
  const [, scheme = "dns", rest = ""] = /^(?:([a-z0-9]+):\/\/)?(.*)$/.exec(text) ?? [];
  const fail = (reason: string) => new RangeError(`${JSON.stringify(text)} ${reason}`);
  if (scheme !== "dns" && scheme !== "tls")
    throw fail(`uses ${scheme}://, but only dns:// and tls:// are supported`);
  // A percent sign may also introduce the zone of a link-local address, so require a dotted name.
  const [, plainRest = rest, name] =
    scheme === "tls" ? (/^(.*?)%([^%:\]]*[a-z][^%:\]]*\.[^%:\]]+)$/i.exec(rest) ?? []) : [];
  const [, bracketed, plain, port = scheme === "tls" ? "853" : "53"] =
    /^(?:\[([^\]]+)\]|([^:]+))(?::(\d+))?$/.exec(
      isIP(plainRest) === 6 ? `[${plainRest}]` : plainRest,
    ) ?? [];
  const host = bracketed ?? plain ?? "";
  if (isIP(host) !== (bracketed ? 6 : 4) || Number(port) < 1 || Number(port) > 65535)
    throw fail("is not a DNS server address");
  return { host, port: Number(port), ...(scheme === "tls" ? { tls: name ? { name } : {} } : {}) };
}
