// The plain HTTP endpoints, served on the client port and on --listen-metrics-urls.
import { serveFetch } from "../../rpc/fetch.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { Address, TlsServerOptions } from "../../rpc/model/types.ts";
import { type Http2Listener, listen } from "../../rpc/transport/server.ts";
import { VERSION } from "../model/version.ts";
import { health, probe } from "./health.ts";
import { type MetricsSource, metricsText } from "./metrics.ts";

type Handler = (scrape: MetricsSource, query: URLSearchParams) => Response | Promise<Response>;

const paths: Record<string, Handler> = {
  "/health": ({ member }, query) => health(member, query),
  "/version": ({ member }) => {
    const { clusterVersion } = member.state;
    return Response.json({
      etcdserver: VERSION,
      etcdcluster: clusterVersion,
      storage: clusterVersion,
    });
  },
  "/metrics": (scrape) =>
    new Response(metricsText(scrape), {
      headers: { "content-type": "text/plain; version=0.0.4; charset=utf-8" },
    }),
};

const notFound = () =>
  new Response("404 page not found\n", {
    status: 404,
    headers: { "content-type": "text/plain; charset=utf-8" },
  });

export async function handleHttp(scrape: MetricsSource, request: Request): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const handler = paths[pathname];
  if (handler) {
    if (request.method === "GET") return handler(scrape, searchParams);
    return new Response("Method Not Allowed\n", { status: 405, headers: { allow: "GET" } });
  }
  return (await probe(scrape.member, pathname, searchParams)) ?? notFound();
}

/** Milliseconds after which a scraper's unused connection is closed. */
const MAX_IDLE = 90_000;

/** Starts a separate HTTP or HTTPS server for these endpoints. */
export function serveHealth(
  scrape: MetricsSource,
  address: Address,
  tls?: TlsServerOptions,
): Promise<Http2Listener> {
  const serve = (exchange: Exchange, fields: readonly string[]) =>
    serveFetch(exchange, fields, (request) => handleHttp(scrape, request));
  return listen(address, { tls, limits: { maxIdle: MAX_IDLE }, request: serve, request1: serve });
}
