// Opens a connection to a server: the lookup, a proxy's tunnel, TLS and the verification.
import type { Socket } from "node:net";
import { lookup } from "../runtime/lookup.ts";
import { unlessAborted } from "../time/wait.ts";
import { connectVerified } from "../tls/connect.ts";
import { keyPairError } from "../tls/key-pair.ts";
import { hostOf, urlPort } from "../url-port.ts";
import type { Field, Hop, TlsOptions } from "./request.ts";
import { requestConnect, requestSocks } from "./tunnel.ts";

export interface ProxyServer {
  /** With the scheme http, https, socks5 or socks5h. */
  readonly url: string;
  /** Gives the error for a connection that cannot be made through it. */
  describeFailure?(cause: Error): Error;
}

export interface Destination {
  /** Only the origin counts. */
  readonly url: URL;
  /** As in Go, it also applies to an https proxy. */
  readonly tls?: TlsOptions | undefined;
  readonly unix?: string | undefined;
  readonly proxy?: ProxyServer | undefined;
}

/** Milliseconds to connect, and without traffic before TCP's first keepalive, as in client-go. */
export const DIAL_TIMEOUT = 30_000;
export const KEEPALIVE_DELAY = 30_000;
const SOCKS_PORT = "1080";

/** The header value for the user and password of a URL, if it has any. */
export function basicAuthorization({ username, password }: URL): string | undefined {
  if (!username && !password) return undefined;
  return `Basic ${Buffer.from(decodeURIComponent(`${username}:${password}`)).toString("base64")}`;
}

/** @throws Error without the URL, which may hold a password */
function urlOf({ url }: ProxyServer): URL {
  // A URL parser would take a part of such a password for the host, or fail to decode it.
  if (/^[^/]*\/\/.*([#/?]|%(?![0-9a-f]{2})).*@/is.test(url))
    throw new Error("percent-encode the characters % # / and ? in the proxy's user and password");
  if (!/^(https?|socks5h?):\/\//i.test(url) || !URL.canParse(url))
    throw new Error("the proxy is not an http://, https:// or socks5:// URL");
  return new URL(url);
}

export function proxyFields(proxy: ProxyServer): Field[] {
  const login = basicAuthorization(urlOf(proxy));
  return login ? [["proxy-authorization", login]] : [];
}

/** An HTTP proxy forwards a plain request itself. Many allow tunnels only to port 443. */
export const isForwarded = ({ url, proxy }: Destination): boolean =>
  url.protocol === "http:" && /^http/i.test(proxy?.url ?? "");

/** Waits for one step on a socket, which is destroyed if the step fails. */
async function step<T>(socket: Socket, work: Promise<T>, signal: AbortSignal): Promise<T> {
  try {
    return await unlessAborted(work, signal);
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function connectPlain({ url, unix }: Destination, signal: AbortSignal): Promise<Socket> {
  const { connect } = process.getBuiltinModule("node:net");
  const socket = connect(unix ? { path: unix } : { host: hostOf(url), port: urlPort(url), lookup });
  // The listener stays, so that no error is uncaught between the later steps.
  const connected = new Promise((resolve, reject) =>
    socket.once("connect", resolve).on("error", reject),
  );
  await step(socket, connected, signal);
  return unix ? socket : socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_DELAY);
}

async function secured(
  socket: Socket,
  { url, tls }: Destination,
  signal: AbortSignal,
  protocols: readonly string[] = ["http/1.1"],
): Promise<Socket> {
  if (url.protocol !== "https:") return socket;
  const target = { host: hostOf(url), port: urlPort(url), socket, signal };
  const verified = connectVerified(target, { ...tls, protocols }).catch((error: unknown) => {
    throw keyPairError(tls ?? {}) ?? error;
  });
  return await step(socket, verified, signal);
}

async function connectToProxy({ proxy, tls }: Destination, signal: AbortSignal): Promise<Socket> {
  const url = urlOf(proxy!);
  if (url.protocol.startsWith("socks")) url.port ||= SOCKS_PORT;
  const socket = await connectPlain({ url }, signal).catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code ?? cause.message;
    throw new Error(`proxyconnect tcp: dial tcp ${url.host}: ${reason}`, { cause });
  });
  return await secured(socket, { url, tls }, signal);
}

async function openTunnel(destination: Destination, signal: AbortSignal): Promise<Socket> {
  const socket = await connectToProxy(destination, signal);
  const proxy = destination.proxy!;
  const opened = /^socks/i.test(proxy.url)
    ? requestSocks(socket, destination.url, urlOf(proxy))
    : requestConnect(socket, destination.url, proxyFields(proxy));
  await step(socket, opened, signal);
  return socket;
}

/** Runs an attempt to connect, with a signal that also aborts when its time is up. */
export async function withDialTimeout<T>(
  aborted: Hop["signal"],
  connect: (signal: AbortSignal) => Promise<T>,
  timeout: number = DIAL_TIMEOUT,
): Promise<T> {
  aborted?.throwIfAborted();
  const expired = new AbortController();
  const expire = (): void =>
    expired.abort(Object.assign(new Error("i/o timeout"), { code: "ETIMEDOUT" }));
  const timer = setTimeout(expire, timeout);
  try {
    return await connect(aborted ? AbortSignal.any([aborted, expired.signal]) : expired.signal);
  } finally {
    clearTimeout(timer);
  }
}

async function attempt(
  destination: Destination,
  aborted: Hop["signal"],
  protocols: readonly string[] | undefined,
  open: (signal: AbortSignal) => Promise<Socket>,
): Promise<Socket> {
  const { proxy } = destination;
  const connect = async (signal: AbortSignal): Promise<Socket> =>
    await secured(await open(signal), destination, signal, protocols);
  try {
    return await withDialTimeout(aborted, connect);
  } catch (error) {
    if (!proxy?.describeFailure || aborted?.aborted) throw error;
    throw proxy.describeFailure(error as Error);
  }
}

/**
 * Resolves with a socket to the server once that is verified, so the caller cannot write before.
 * @param signal aborts the attempt, but not the returned socket
 * @param protocols for ALPN. Default: HTTP/1.1.
 */
export function dial(
  destination: Destination,
  signal: Hop["signal"],
  protocols?: readonly string[],
): Promise<Socket> {
  const open = destination.proxy ? openTunnel : connectPlain;
  return attempt(destination, signal, protocols, (limit) => open(destination, limit));
}

/** Like `dial`, but the socket ends at the proxy, for requests that it forwards. */
export const dialProxy = (destination: Destination, signal: Hop["signal"]): Promise<Socket> =>
  attempt(destination, signal, undefined, (limit) => connectToProxy(destination, limit));
