// Asks a proxy for a TCP connection: HTTP's CONNECT (RFC 9110, section 9.3.6) or SOCKS5 (RFC 1928).
// The proxy resolves the host's name, as with Go's net/http. Afterwards, the socket is paused.
import type { Socket } from "node:net";
import { bytesOfIp } from "../tls/x509/addresses.ts";
import { hostOf, urlPort } from "../url-port.ts";
import type { Field } from "./request.ts";
import { encodeFields, formatHead } from "./request-writer.ts";
import { type ResponseReader, StreamReader } from "./response-reader.ts";

async function negotiate(
  socket: Socket,
  exchange: (reader: ResponseReader) => Promise<void>,
): Promise<void> {
  const reader = new StreamReader(socket);
  await exchange(reader);
  // Nothing follows the reply, because in a tunnel the client speaks first.
  reader.release();
}

export function requestConnect(socket: Socket, url: URL, fields: Field[]): Promise<void> {
  return negotiate(socket, async (reader) => {
    const authority = `${url.hostname}:${urlPort(url)}`;
    socket.write(formatHead("CONNECT", authority, encodeFields([["host", authority], ...fields])));
    if (await reader.isAtEnd()) throw new Error("the proxy closed the connection");
    const { status, statusText } = await reader.head();
    if (status < 200 || status > 299)
      throw new Error(`the proxy responded with ${status} ${statusText.slice(0, 100)}`);
  });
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

function withLength(text: string): number[] {
  const bytes = Buffer.from(decodeURIComponent(text));
  if (bytes.length > 255) throw new Error("SOCKS5 allows no name or password over 255 bytes");
  return [bytes.length, ...bytes];
}

function socksAddress(host: string): number[] {
  const ip = bytesOfIp(host);
  if (!ip) return [Socks.NAME, ...withLength(host)];
  return [ip.length === 4 ? Socks.IPV4 : Socks.IPV6, ...ip];
}

export function requestSocks(socket: Socket, url: URL, proxy: URL): Promise<void> {
  return negotiate(socket, async (reader) => {
    const read = async (length: number): Promise<number[]> => {
      const bytes: number[] = [];
      while (bytes.length < length) bytes.push(...(await reader.bytes(length - bytes.length)));
      return bytes;
    };
    const ask = (...bytes: number[]): Promise<number[]> => {
      socket.write(Uint8Array.from(bytes));
      return read(2);
    };
    const methods = proxy.username ? [Socks.NO_LOGIN, Socks.PASSWORD] : [Socks.NO_LOGIN];
    const [version, method] = await ask(Socks.VERSION, methods.length, ...methods);
    if (version !== Socks.VERSION) throw new Error("the proxy does not speak SOCKS5");
    if (!methods.includes(method!)) throw new Error("no acceptable authentication methods");
    if (method === Socks.PASSWORD) {
      // RFC 1929.
      const [, failure] = await ask(1, ...[proxy.username, proxy.password].flatMap(withLength));
      if (failure) throw new Error("username/password authentication failed");
    }
    const port = urlPort(url);
    const target = [...socksAddress(hostOf(url)), port >> 8, port & 0xff];
    const [, code] = await ask(Socks.VERSION, Socks.CONNECT, 0, ...target);
    if (code) throw new Error(socksFailures[code] ?? `unknown SOCKS5 reply ${code}`);
    // The reply ends with the proxy's own address and port.
    const [, type] = await read(2);
    const length = type === Socks.IPV4 ? 4 : type === Socks.IPV6 ? 16 : (await read(1))[0]!;
    await read(length + 2);
  });
}
