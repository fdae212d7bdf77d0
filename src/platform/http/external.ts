// Requests to external hosts, such as image pulls. They honor HTTP_PROXY, HTTPS_PROXY and NO_PROXY
// by Go's rules (golang.org/x/net/http/httpproxy), as containerd does.
import { BlockList, isIP } from "node:net";
import { domainToASCII } from "node:url";
import { certificatesIn, systemCAs } from "../tls-trust.ts";
import { hostOf, urlPort } from "../url-port.ts";
import { HttpClient, type HttpClientOptions } from "./client.ts";
import type { FetchOptions, TlsOptions } from "./request.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** The proxy for a URL, or undefined for a direct connection. Loopback is always direct. */
export function environmentProxy(
  url: URL,
  env: Environment = process.env,
): { url: string; variable: string } | undefined {
  const name = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = env[name] || env[name.toLowerCase()];
  if (!proxy) return undefined;
  if (isLoopback(url)) return undefined;
  const host = hostOf(url);
  const port = String(urlPort(url));
  const exceptions = (env.NO_PROXY || env.no_proxy || "")
    .split(",")
    .map((entry) => entry.trim().toLowerCase());
  if (exceptions.some((entry) => matchesNoProxy(entry, host, port))) return undefined;
  return {
    url: /^(https?|socks\w*):\/\//i.test(proxy) ? proxy : `http://${proxy}`,
    variable: name,
  };
}

const familyOf = (address: string) => (isIP(address) === 6 ? "ipv6" : "ipv4");

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8, "ipv4");
loopback.addAddress("::1", "ipv6");

/** Whether a URL names this machine by "localhost" or a loopback address. */
export function isLoopback(url: URL): boolean {
  const host = hostOf(url);
  return host === "localhost" || (isIP(host) !== 0 && loopback.check(host, familyOf(host)));
}

/** Whether a NO_PROXY entry matches: "*", a CIDR, or an IP or domain with an optional port. */
function matchesNoProxy(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  const [, network, bits] = /^([^/]+)\/(\d+)$/.exec(entry) ?? [];
  if (network && isIP(network))
    return (
      Number(bits) <= (isIP(network) === 6 ? 128 : 32) && inNetwork(network, Number(bits), host)
    );
  // domainToASCII would cut the name there.
  if (entry.includes("/")) return false;
  const [, bracketed, plain, entryPort] = /^(?:\[([^\]]*)\]|([^:]*)):(\d+)$/.exec(entry) ?? [];
  if (entryPort !== undefined && entryPort !== port) return false;
  const name = entryPort === undefined ? entry : (bracketed ?? plain!);
  if (isIP(name)) return inNetwork(name, isIP(name) === 6 ? 128 : 32, host);
  const domain = domainToASCII(name.replace(/^\*?\./, ""));
  return (
    domain !== "" && (host.endsWith(`.${domain}`) || (host === domain && !/^\*?\./.test(name)))
  );
}

function inNetwork(network: string, bits: number, host: string): boolean {
  if (isIP(host) === 0) return false;
  const list = new BlockList();
  list.addSubnet(network, bits, familyOf(network));
  return list.check(host, familyOf(host));
}

export interface ExternalTlsOptions extends Omit<TlsOptions, "ca"> {
  /** PEM. Trusted in addition to the machine's CAs. */
  readonly ca?: readonly string[];
}

export function withSystemCAs({ ca = [], ...others }: ExternalTlsOptions = {}): TlsOptions {
  if (ca.length === 0) return others;
  return { ...others, ca: [systemCAs(), ...certificatesIn(ca)].join("\n") };
}

/** A client that chooses the proxy for each URL by the environment. */
export const externalClient = (options?: HttpClientOptions): HttpClient =>
  new HttpClient({ ...options, proxy: (url) => environmentProxy(url) });

/** Sends a single request. Its connection ends with the response. */
export const externalFetch = (url: string | URL, options?: FetchOptions): Promise<Response> =>
  externalClient({ keepAlive: false }).fetch(url, options);
