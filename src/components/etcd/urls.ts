// Parses etcd's listen and advertise URLs.
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { deepEqual } from "../../api/equal.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Address } from "../../rpc/model/types.ts";
import type { ListenAddress } from "../../store/model/listen-error.ts";

export interface ListenUrl {
  readonly url: string;
  readonly address: Address;
  readonly secure: boolean;
}

const invalidUrl = (flag: string, url: string, why: string) =>
  new UsageError(`invalid value ${JSON.stringify(url)} for flag --${flag}: ${why}`);

/** @throws UsageError unless each URL names a host and port, or a Unix socket */
export function parseUrls(flag: string, urls: readonly string[]): ListenUrl[] {
  return urls.map((url) => {
    const unix = /^unixs?:\/\/(.+)$/.exec(url);
    if (unix) {
      if (Buffer.byteLength(unix[1]!) > 107)
        throw invalidUrl(flag, url, "a socket path may be at most 107 bytes long");
      return { url, address: { unix: unix[1]! }, secure: url.startsWith("unixs:") };
    }
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    if (!parsed || !["http:", "https:"].includes(parsed.protocol))
      throw invalidUrl(flag, url, "must be an http://, https:// or unix:// URL");
    if (parsed.pathname !== "/" || parsed.search || parsed.username)
      throw invalidUrl(flag, url, "must have only a scheme, a host and a port");
    // `URL` omits the scheme's default port.
    const port = parsed.port
      ? Number(parsed.port)
      : /:(80|443)\/?$/.test(url)
        ? Number(/:(\d+)\/?$/.exec(url)![1])
        : undefined;
    if (port === undefined) throw invalidUrl(flag, url, "must have a port");
    return {
      url,
      address: { host: parsed.hostname.replace(/^\[|\]$/g, ""), port },
      secure: parsed.protocol === "https:",
    };
  });
}

/** Like `parseUrls`, but hosts must be IP addresses or localhost. */
export function parseListenUrls(flag: string, urls: readonly string[]): ListenUrl[] {
  return parseUrls(flag, urls).map((u) => {
    if ("unix" in u.address) return u;
    // Like etcd, bind "localhost" to 127.0.0.1 only: Go listens on just the first address that a
    // hostname resolves to.
    if (u.address.host === "localhost")
      return { ...u, address: { ...u.address, host: "127.0.0.1" } };
    if (!/^[\d.]+$|:/.test(u.address.host))
      throw invalidUrl(flag, u.url, `expected IP in URL for binding (${u.url})`);
    return u;
  });
}

/** @throws UsageError if one address is to serve both http and https */
export function listenAddresses(flag: string, urls: readonly ListenUrl[]): ListenAddress[] {
  const secureAddresses = urls.filter(({ secure }) => secure).map(({ address }) => address);
  return urls.map(({ url, address, secure }) => {
    if (secure || secureAddresses.length === 0) return address;
    const isAnyPort = "port" in address && address.port === 0;
    if (!isAnyPort && secureAddresses.some((other) => deepEqual(other, address)))
      throw invalidUrl(
        flag,
        url,
        "an https URL has the same address: use another IP address or port",
      );
    return { ...address, insecure: true };
  });
}

const isWildcard = (host: string) => host === "0.0.0.0" || host === "::";

/** Whether any URL has a wildcard address, which cannot be advertised. */
export const hasWildcardAddress = (urls: readonly ListenUrl[]) =>
  urls.some(({ address }) => "host" in address && isWildcard(address.host));

/** The address of the machine's default route, if it has one. */
function defaultHost(): string | undefined {
  let routes: string;
  try {
    routes = readFileSync("/proc/net/route", "utf8");
  } catch {
    // The routing table is unavailable on other systems than Linux.
    return undefined;
  }
  const device = /^(\S+)\t00000000\t/m.exec(routes)?.[1];
  return device && networkInterfaces()[device]?.find((a) => a.family === "IPv4")?.address;
}

/**
 * The URLs to advertise. Like etcd, replaces the default with the machine's address when listening
 * on 0.0.0.0.
 */
export function resolveAdvertiseUrls(
  urls: readonly string[],
  fallback: string,
  listen: readonly ListenUrl[],
): readonly string[] {
  const first = listen[0]?.address;
  if (
    urls.length !== 1 ||
    urls[0] !== fallback ||
    !first ||
    "unix" in first ||
    first.host !== "0.0.0.0"
  )
    return urls;
  const host = defaultHost();
  return host ? [`${new URL(fallback).protocol}//${host}:${first.port}`] : urls;
}

/**
 * Whether two lists of URLs are the same once their host names are resolved. A member of a
 * StatefulSet is listed by its DNS name, and advertises its IP address.
 */
export async function leadToSameAddresses(
  a: readonly string[],
  b: readonly string[],
): Promise<boolean> {
  if (a.length !== b.length) return false;
  if (a.every((url) => b.includes(url))) return true;
  const { lookup } = await import("node:dns/promises");
  const resolve = async (url: string): Promise<string[]> => {
    const { protocol, hostname, port } = new URL(url);
    // A name that cannot be resolved equals only itself.
    const found = await lookup(hostname.replace(/^\[|\]$/g, ""), { all: true }).catch(() => [
      { address: hostname },
    ]);
    return found.map(({ address }) => `${protocol} ${address} ${port}`);
  };
  const left = await Promise.all(a.map(resolve));
  const right = await Promise.all(b.map(resolve));
  const isCovered = (some: string[][], others: string[][]): boolean =>
    some.every((addresses) => addresses.some((address) => others.flat().includes(address)));
  return isCovered(left, right) && isCovered(right, left);
}
