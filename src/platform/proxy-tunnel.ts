// Opens a TCP connection through a proxy: HTTP's CONNECT (RFC 9110, section 9.3.6) or SOCKS5
// (RFC 1928). The proxy resolves the host's name, as with Go's net/http.
import { isIP, type Socket } from "node:net";
import { connectUrl } from "./connect-url.ts";
import type { ClientTlsOptions } from "./runtime/model/sockets.ts";
import { unlessAborted } from "./time/wait.ts";
import { hostOf, urlPort } from "./url-port.ts";

const MAX_REPLY_BYTES = 64 * 1024;
const SOCKS_PORT = "1080";

const isSocks = (proxy: URL): boolean => proxy.protocol.startsWith("socks5");

/** Sends a message, and reads the reply. Nothing follows it, because in a tunnel the client speaks first. */
function exchange(
  socket: Socket,
  message: Uint8Array | string,
  isComplete: (reply: Buffer) => boolean,
): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  let reply = Buffer.alloc(0);
  const onData = (chunk: Uint8Array): void => {
    reply = Buffer.concat([reply, chunk]);
    if (isComplete(reply)) resolve(reply);
    else if (reply.length > MAX_REPLY_BYTES) reject(new Error("the proxy's reply is too long"));
  };
  const onClose = (): void => reject(new Error("the proxy closed the connection"));
  socket.on("data", onData).on("error", reject).on("close", onClose).resume();
  socket.write(message);
  return promise.finally(() =>
    socket.pause().off("data", onData).off("error", reject).off("close", onClose),
  );
}

const decoded = (text: string): Buffer => Buffer.from(decodeURIComponent(text));

/** The header with the user and password of the proxy's URL. */
export function proxyHeaders({ username, password }: URL): Record<string, string> {
  if (!username && !password) return {};
  return {
    "Proxy-Authorization": `Basic ${decoded(`${username}:${password}`).toString("base64")}`,
  };
}

async function requestConnect(socket: Socket, proxy: URL, url: URL): Promise<void> {
  const authority = `${url.hostname}:${urlPort(url)}`;
  const fields = Object.entries({ Host: authority, ...proxyHeaders(proxy) });
  const lines = [`CONNECT ${authority} HTTP/1.1`, ...fields.map((field) => field.join(": "))];
  const reply = await exchange(socket, `${lines.join("\r\n")}\r\n\r\n`, (bytes) =>
    bytes.includes("\r\n\r\n"),
  );
  const status = /^HTTP\/1\.[01] (\d{3}[ -~]{0,100})/.exec(reply.toString("latin1"))?.[1];
  if (!status?.startsWith("2"))
    throw new Error(`the proxy responded with ${status ?? "something other than HTTP"}`);
}

const Socks = { VERSION: 5, NO_LOGIN: 0, PASSWORD: 2, CONNECT: 1, IPV4: 1, NAME: 3, IPV6: 4 };

/** By the code of the reply. */
const socksFailures = [
  "",
  "general SOCKS server failure",
  "connection not allowed by ruleset",
  "network unreachable",
  "host unreachable",
  "connection refused",
  "TTL expired",
  "command not supported",
  "address type not supported",
];

function withLength(bytes: Buffer): number[] {
  if (bytes.length > 255) throw new Error("SOCKS5 allows no name or password over 255 bytes");
  return [bytes.length, ...bytes];
}

/** @param host as URL writes it, so an IPv6 address has only hexadecimal groups */
function socksAddress(host: string): number[] {
  if (isIP(host) === 0) return [Socks.NAME, ...withLength(Buffer.from(host))];
  if (isIP(host) === 4) return [Socks.IPV4, ...host.split(".").map(Number)];
  const [head = "", tail = ""] = host
    .split("::")
    .map((part) => part.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, "0")));
  return [Socks.IPV6, ...Buffer.from(head.padEnd(32 - tail.length, "0") + tail, "hex")];
}

function isCompleteSocksReply(reply: Buffer): boolean {
  const [, code, , type, nameLength = 0] = reply;
  const addressLength = type === Socks.IPV4 ? 4 : type === Socks.IPV6 ? 16 : 1 + nameLength;
  return Boolean(code) || reply.length >= 6 + addressLength;
}

async function requestSocks(socket: Socket, proxy: URL, url: URL): Promise<void> {
  const ask = (...bytes: number[]): Promise<Buffer> =>
    exchange(socket, Uint8Array.from(bytes), ({ length }) => length >= 2);
  const methods = proxy.username ? [Socks.NO_LOGIN, Socks.PASSWORD] : [Socks.NO_LOGIN];
  const [version, method] = await ask(Socks.VERSION, methods.length, ...methods);
  if (version !== Socks.VERSION) throw new Error("the proxy does not speak SOCKS5");
  if (!methods.includes(method!)) throw new Error("no acceptable authentication methods");
  if (method === Socks.PASSWORD) {
    // RFC 1929.
    const login = [proxy.username, proxy.password].flatMap((text) => withLength(decoded(text)));
    const [, failure] = await ask(1, ...login);
    if (failure) throw new Error("username/password authentication failed");
  }
  const port = urlPort(url);
  const target = [...socksAddress(hostOf(url)), port >> 8, port & 0xff];
  const request = Uint8Array.of(Socks.VERSION, Socks.CONNECT, 0, ...target);
  const [, code] = await exchange(socket, request, isCompleteSocksReply);
  if (code) throw new Error(socksFailures[code] ?? `unknown SOCKS5 reply ${code}`);
}

/**
 * Resolves with a paused socket to the URL's host, without TLS.
 * @param tls for an https proxy
 */
export async function openTunnel(
  proxy: URL,
  url: URL,
  tls: ClientTlsOptions | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  const address = new URL(proxy);
  if (isSocks(proxy)) address.port ||= SOCKS_PORT;
  const socket = await connectUrl(address, tls, signal);
  try {
    await unlessAborted(
      (isSocks(proxy) ? requestSocks : requestConnect)(socket, proxy, url),
      signal,
    );
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
