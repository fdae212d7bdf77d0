// Plays a case through one proxy, as its client and as its backends, and records what both saw.

import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import { until } from "../../../src/testing/until.ts";
import { BACKENDS, type Case, type Header, type Request } from "./generate.ts";
import type { RunningProxy } from "./proxies.ts";
import { type Head, headerValue, Reader, serialize } from "./wire.ts";

/** By what was observed, such as "status" or "request header cookie". */
export type Observation = Record<string, string>;

interface Received {
  status: string;
  headers: Header[];
  /** Undefined if it was cut off. */
  body?: string | undefined;
}

/** Only a proxy that hangs takes this long. */
const TIMEOUT = 20_000;
/** Each hop chooses these itself. */
const framing = new Set(["connection", "content-length", "transfer-encoding"]);
const forwarding = ["x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-real-ip"];

const summary = (body: string | undefined): string =>
  body === undefined ? "cut off" : `${body.length} bytes, ${Bun.hash.crc32(body)}`;

/** Records the value and the spelling of each header that was sent. */
function observeHeaders(
  seen: Observation,
  side: string,
  names: readonly string[],
  received: readonly Header[],
): void {
  for (const name of new Set(names.map((each) => each.trim().toLowerCase())).difference(framing)) {
    seen[`${side} header ${name}`] = headerValue(received, name) ?? "absent";
    const spelling = received.find(([other]) => other.toLowerCase() === name)?.[0];
    if (spelling) seen[`${side} spelling ${name}`] = spelling;
  }
}

export class Backends implements AsyncDisposable {
  readonly ports: number[] = [];
  /** Requests that belong to no case, which only smuggling produces. */
  readonly strays: string[] = [];
  readonly #servers: net.Server[] = [];
  readonly #sockets = new Set<net.Socket>();
  readonly #running = new Map<string, { played: Case; seen: Observation }>();
  #played = 0;

  async start(): Promise<void> {
    for (let index = 0; index < BACKENDS; index++) {
      const server = net.createServer(
        { noDelay: true },
        (socket) => void this.#serve(index, socket),
      );
      await once(server.listen(0, "127.0.0.1"), "listening");
      this.#servers.push(server);
      this.ports.push((server.address() as net.AddressInfo).port);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(this.#servers.map((server) => once(server.close(), "close")));
  }

  async play(proxy: RunningProxy, played: Case): Promise<Observation> {
    const id = String(++this.#played);
    const seen: Observation = {};
    this.#running.set(id, { played, seen });
    const request = {
      ...played.request,
      headers: [...played.request.headers, ["X-Case", id] as Header],
    };
    const { status, headers, body } = await (request.version === "HTTP/2"
      ? overHttp2(proxy, request)
      : overHttp1(proxy, request));
    this.#running.delete(id);
    // A proxy may or may not have passed on the head by the time that it finds the body to be
    // broken.
    if (body === undefined) return { status: "cut off" };
    if (headerValue(headers, "x-backend") === undefined)
      return { status: `${status} from the proxy` };
    observeHeaders(
      seen,
      "response",
      played.response.headers.map(([name]) => name),
      headers,
    );
    return {
      ...seen,
      status,
      "response body": summary(body),
      "response has a date": String(headerValue(headers, "date") !== undefined),
    };
  }

  /** Waits until the proxies have dropped each connection that a backend has closed. */
  async untilClosed(): Promise<void> {
    await until(
      "the proxies to close their connections",
      () => ![...this.#sockets].some((socket) => socket.writableEnded),
    );
  }

  async #serve(index: number, socket: net.Socket): Promise<void> {
    this.#sockets.add(socket.on("close", () => this.#sockets.delete(socket)));
    const reader = new Reader(socket);
    for (
      let head = await reader.head();
      head && (await this.#respond(index, head, reader, socket));
    )
      head = await reader.head();
    socket.end();
  }

  /** Returns whether the connection can be used again. */
  async #respond(index: number, head: Head, reader: Reader, socket: net.Socket): Promise<boolean> {
    const id = headerValue(head.headers, "x-case");
    if (id === undefined) this.strays.push(head.line);
    const { played, seen } = this.#running.get(id ?? "") ?? {};
    if (!played || !seen) return false;
    const { request, response } = played;
    const [method = "", target = ""] = head.line.split(" ");
    Object.assign(seen, { backend: String(index), method, target });
    observeHeaders(
      seen,
      "request",
      [...request.headers.map(([name]) => name), ...forwarding],
      head.headers,
    );
    if (!response.early) {
      const body = await reader.body(head, false);
      if (body === undefined) return false;
      seen["request body"] = summary(body);
    }
    const protocol =
      /upgrade/i.test(headerValue(head.headers, "connection") ?? "") &&
      headerValue(head.headers, "upgrade");
    if (protocol && !response.early) {
      socket.write(
        serialize("HTTP/1.1 101 Switching Protocols", [
          ["Connection", "Upgrade"],
          ["Upgrade", protocol],
          ["X-Backend", "a"],
        ]),
      );
      socket.write((await reader.bytes(4))?.toUpperCase() ?? "");
      return false;
    }
    const hasNoBody = method === "HEAD" || / [23]04 /.test(response.statusLine);
    const text = serialize(response.statusLine, [["X-Backend", "a"], ...response.headers]);
    socket.write((response.edit?.(text) ?? text) + (hasNoBody ? "" : response.body), "latin1");
    return !response.closes && (!response.early || (await reader.body(head, false)) !== undefined);
  }
}

async function overHttp1(
  { port }: RunningProxy,
  { method, target, version, headers, body, edit }: Request,
): Promise<Received> {
  const socket = net.connect({ port, host: "127.0.0.1", noDelay: true });
  const reader = new Reader(socket);
  let hasTimedOut = false;
  const timer = setTimeout(() => {
    hasTimedOut = true;
    socket.destroy();
  }, TIMEOUT);
  const text = serialize(`${method} ${target} ${version}`, headers);
  socket.write((edit?.(text) ?? text) + body, "latin1");
  let head = await reader.head();
  while (head && / 10[^1]/.test(head.line)) head = await reader.head();
  const status = head?.line.split(" ")[1] ?? "";
  if (status === "101") socket.write("ping");
  const hasNoBody = method === "HEAD" || status === "204" || status === "304";
  const received =
    head &&
    (status === "101" ? await reader.bytes(4) : hasNoBody ? "" : await reader.body(head, true));
  clearTimeout(timer);
  socket.destroy();
  return hasTimedOut
    ? { status: "timeout", headers: [], body: "" }
    : { status, headers: head?.headers ?? [], body: received };
}

async function overHttp2(
  { http2Port }: RunningProxy,
  { method, target, headers, body }: Request,
): Promise<Received> {
  const session = http2.connect(`http://127.0.0.1:${http2Port}`).on("error", () => {});
  const fields = Object.entries(
    Object.groupBy(headers, ([name]) => (name === "Host" ? ":authority" : name.toLowerCase())),
  );
  const outgoing = Object.fromEntries(
    fields.map(([name, all = []]) => [
      name,
      all.length > 1 ? all.map(([, value]) => value) : all[0]![1],
    ]),
  );
  const stream = session.request(
    { ":method": method, ":path": target, ...outgoing },
    { endStream: body === "" },
  );
  if (body) stream.end(body);
  const received: Received = { status: "", headers: [] };
  let text = "";
  stream.on("response", ({ ":status": status, ...rest }) => {
    received.status = String(status);
    received.headers = Object.entries(rest).flatMap(([name, values]) =>
      [values].flat().map((value): Header => [name, String(value)]),
    );
  });
  const timer = setTimeout(() => session.destroy(), TIMEOUT);
  await new Promise((resolve) =>
    stream
      .on("data", (chunk) => (text += chunk))
      .on("end", resolve)
      .on("error", resolve)
      .on("close", resolve),
  );
  const isShort =
    method !== "HEAD" &&
    received.status !== "304" &&
    text.length < Number(headerValue(received.headers, "content-length"));
  if (received.status && !stream.rstCode && !isShort) received.body = text;
  clearTimeout(timer);
  session.destroy();
  return received;
}
