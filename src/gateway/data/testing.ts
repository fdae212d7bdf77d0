// A port of the gateway between real clients and servers, with a routing table from the planner.

import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { HttpClient } from "../../platform/http/client.ts";
import type { FetchOptions } from "../../platform/http/request.ts";
import { buildPlan } from "../core/plan.ts";
import type { HttpMatch, RouteRule } from "../model/api.ts";
import { gateway, ingress, type Objects, route, service, slice, snapshot } from "../testing.ts";
import { Balancer } from "./balancer.ts";
import { type DataPath, Port } from "./port.ts";
import { Router } from "./router.ts";
import { Telemetry } from "./telemetry.ts";

export const cleanups: (() => unknown)[] = [];
export const cleanUp = () => Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));

export async function portOf(server: net.Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  server.on("connection", (socket) => cleanups.push(() => socket.destroy()));
  cleanups.push(() => void server.close());
  return (server.address() as net.AddressInfo).port;
}

export function serve(fetch: (request: Request) => Response | Promise<Response>): number {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, maxRequestBodySize: 2 ** 30 });
  cleanups.push(() => void server.stop(true));
  return server.port!;
}

export interface Echo {
  url: string;
  headers: Record<string, string>;
  body: string;
}
export const echo = () =>
  serve(async (request) =>
    Response.json({
      url: request.url,
      headers: request.headers.toJSON(),
      body: await request.text(),
    }),
  );

/** A TCP server that calls `respond` for each chunk. */
export const rawServer = (respond: (text: string, socket: net.Socket) => unknown) =>
  portOf(
    net.createServer((socket) =>
      socket.on("error", () => {}).on("data", (chunk) => respond(chunk.toString("latin1"), socket)),
    ),
  );

export const OK = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";

export function dataPath(
  slices: Record<string, discovery.EndpointSlice[]>,
  more: Partial<DataPath> = {},
): DataPath {
  const balancer = new Balancer((key) => slices[key.replace("default/", "")] ?? []);
  cleanups.push(() => balancer.close());
  return {
    balancer,
    telemetry: new Telemetry(false),
    trustedProxies: [],
    maxHeaderBytes: 8192,
    clientTimeout: 60_000,
    ...more,
  };
}

export const frontendsOf = (objects: Objects) =>
  buildPlan(snapshot({ services: [service("a"), service("b")], ...objects })).frontends;
export const catchAllIngress = { ingresses: [ingress("i", ["- Prefix / a"])] };
export const gatewayWithRules = (...rules: RouteRule<HttpMatch>[]) => ({
  gateways: [gateway("gw")],
  httpRoutes: [route("r", rules)],
});

/** @param endpoints the ports of Service a's endpoints */
export async function open(
  endpoints: number[],
  objects: Objects = catchAllIngress,
  { b = 0, secure = false, path: more = {} as Partial<DataPath> } = {},
) {
  const slices = { a: endpoints.map((port) => slice(port)), b: [slice(b)] };
  const path = dataPath(slices, more);
  const routerOf = (given: Objects) =>
    new Router(frontendsOf(given).filter(({ tls }) => tls === secure));
  const port = new Port(path, routerOf(objects), { tls: secure, publicPort: secure ? 443 : 80 });
  await port.listen(["127.0.0.1"], 0);
  cleanups.push(() => port.close(0));
  const url = `http://127.0.0.1:${port.number}`;
  const http = new HttpClient({ follows: () => false });
  const get = (target = "/", init?: FetchOptions) => http.fetch(url + target, init);
  const connect = () => {
    const socket = net.connect(port.number, "127.0.0.1").on("error", () => {});
    cleanups.push(() => socket.destroy());
    return socket;
  };
  return {
    ...path,
    dataPath: path,
    url,
    slices,
    get,
    connect,
    number: port.number,
    update: (given: Objects) => port.update(routerOf(given)),
    echoed: async (target?: string, init?: FetchOptions) =>
      (await (await get(target, init)).json()) as Echo,
    /** Sends the text and reads until the gateway closes the connection. */
    async raw(text: string): Promise<string> {
      const socket = connect();
      let received = "";
      socket.on("data", (chunk) => (received += chunk.toString("latin1"))).write(text);
      await new Promise((resolve) => socket.on("close", resolve));
      return received;
    },
  };
}

export async function overHttp2(
  url: string,
  headers: http2.OutgoingHttpHeaders,
  body?: string,
  options: http2.SecureClientSessionOptions = {},
) {
  const session = http2.connect(url, { rejectUnauthorized: false, ...options });
  cleanups.push(() => session.destroy());
  const stream = session.request(headers, { endStream: body === undefined });
  const result = {
    head: {} as http2.IncomingHttpHeaders,
    body: "",
    trailers: {} as http2.IncomingHttpHeaders,
  };
  stream
    .on("response", (head) => (result.head = head))
    .on("trailers", (trailers) => (result.trailers = trailers));
  stream.on("data", (chunk) => (result.body += chunk));
  if (body !== undefined) stream.end(body);
  await once(stream, "close");
  return result;
}
