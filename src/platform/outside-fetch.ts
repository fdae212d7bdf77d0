// Requests to external hosts, such as image pulls. They honor HTTP_PROXY, HTTPS_PROXY and NO_PROXY
// by Go's rules (golang.org/x/net/http/httpproxy), as containerd does.
import { BlockList, isIP } from "node:net";
import { domainToASCII } from "node:url";
import { portableFetch } from "./runtime/direct-fetch.ts";
import type { ClientTlsOptions } from "./runtime/model/sockets.ts";
import { certificatesIn, systemCAs, tlsTrustOptions } from "./tls-trust.ts";
import { hostOf, urlPort } from "./url-port.ts";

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

/**
 * Like `environmentProxy`, for `fetch`.
 * @throws Error for a SOCKS proxy
 */
export function proxyFor(url: URL, env: Environment = process.env): string | undefined {
  const proxy = environmentProxy(url, env);
  if (proxy && /^socks/i.test(proxy.url))
    throw new Error(
      `${proxy.variable} ${JSON.stringify(proxy.url)}: SOCKS is not supported; use an HTTP proxy`,
    );
  return proxy?.url;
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

const redirectCodes = new Set([301, 302, 303, 307, 308]);
/** The same redirect limit as Go's http.Client. */
const MAX_REDIRECTS = 10;

const connectErrors = new Set([
  "ECONNREFUSED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ETIMEDOUT",
]);

/** Attributes a connection error to the proxy, with Go's wording. */
function proxyError(proxy: string, error: unknown): unknown {
  const code = (error as { code?: string }).code ?? "";
  return connectErrors.has(code)
    ? new Error(`proxyconnect tcp: dial tcp ${new URL(proxy).host}: ${code}`, { cause: error })
    : error;
}

export interface ExternalTlsOptions {
  /** PEM. Trusted in addition to the machine's CAs. */
  readonly ca?: readonly string[];
  /** PEM. Trusted in place of the machine's CAs. */
  readonly roots?: string | undefined;
  readonly cert?: string;
  readonly key?: string;
  readonly rejectUnauthorized?: false;
}

function tlsOptions({
  ca = [],
  roots,
  rejectUnauthorized,
  ...client
}: ExternalTlsOptions = {}): ClientTlsOptions {
  return {
    ...client,
    ...tlsTrustOptions(
      [roots || systemCAs(), ...certificatesIn(ca)].join("\n"),
      rejectUnauthorized === false,
    ),
  };
}

/** The settings for one URL in a redirect chain. */
export interface PerUrlOptions {
  /** Replaces the request's Authorization header. */
  readonly authorization?: string | undefined;
  readonly tls?: ExternalTlsOptions | undefined;
}

export interface ExternalRequest {
  readonly method?: string;
  readonly headers?: HeadersInit;
  readonly body?: string | undefined;
  readonly signal?: AbortSignal;
  /** Called for the first URL and for each redirect. */
  readonly optionsForUrl?: (url: URL) => PerUrlOptions;
}

/**
 * Like `fetch`. Each URL of a chain of redirects has its own proxy, and only the first origin sees
 * the credentials in `headers`.
 */
export async function externalFetch(
  url: string | URL,
  request: ExternalRequest = {},
): Promise<Response> {
  const common = new Headers(request.headers);
  let { method = "GET", body } = request;
  let currentUrl = new URL(url);
  for (let redirects = 0; ; redirects++) {
    const proxy = proxyFor(currentUrl);
    const hop = request.optionsForUrl?.(currentUrl) ?? {};
    const headers = new Headers(common);
    if (hop.authorization !== undefined) headers.set("authorization", hop.authorization);
    const tls =
      currentUrl.protocol === "https:" || proxy?.startsWith("https:")
        ? tlsOptions(hop.tls)
        : undefined;
    const init = {
      method,
      headers,
      body,
      signal: request.signal,
      tls,
      redirect: "manual",
      proxy: proxy ?? false,
    } as const;
    const response = await portableFetch(currentUrl, init).catch((error: unknown) => {
      throw proxy ? proxyError(proxy, error) : error;
    });
    const location = response.headers.get("location");
    if (!redirectCodes.has(response.status) || !location) return response;
    await response.body?.cancel();
    if (redirects === MAX_REDIRECTS) throw new Error(`stopped after ${MAX_REDIRECTS} redirects`);
    const next = new URL(location, currentUrl);
    // Allow only HTTP and HTTPS redirects, because Bun's fetch would also read file: and s3: URLs.
    if (!["http:", "https:"].includes(next.protocol))
      throw new Error(`redirect to unsupported protocol scheme ${JSON.stringify(next.protocol)}`);
    if (next.origin !== currentUrl.origin)
      for (const name of ["authorization", "cookie"]) common.delete(name);
    if (method === "POST" && response.status < 307) [method, body] = ["GET", undefined];
    currentUrl = next;
  }
}
