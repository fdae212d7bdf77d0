// A server for the services in proto/. One port serves gRPC over HTTP/2, and gRPC-Web, Connect and
// grpc-gateway's JSON over HTTP/2 and HTTP/1.1.

import { createRequire, lacksRequire } from "../platform/require.ts";
import type { Clock } from "../platform/time/clock.ts";
import { type Fetch, serveFetch } from "./fetch.ts";
import { DEFAULT_MAX_MESSAGE } from "./grpc/protocol.ts";
import { serveGrpc } from "./grpc/server-call.ts";
import type { ConnectionOptions } from "./http2/options.ts";
import type { PingPolicy } from "./http2/pings.ts";
import type { Exchange } from "./model/exchange.ts";
import { memoizeByFields } from "./model/metadata.ts";
import type { Peer } from "./model/peer.ts";
import { type BoundMethod, bindMethods, type Service } from "./model/service.ts";
import type { Stream, StreamListener } from "./model/stream.ts";
import { type Address, Code, type HandlerContext, type TlsServerOptions } from "./model/types.ts";
import type { ConnectionLimits } from "./transport/connection-timeouts.ts";
import { listen } from "./transport/server.ts";
import type { Keepalive } from "./transport/session.ts";
import { connectGet } from "./web/connect.ts";
import { Cors } from "./web/cors.ts";
import type { Gateway } from "./web/gateway/routes.ts";
import { isWebContentType, serveWeb } from "./web/serve.ts";

export { PreparedMessage, raw, rawUnary, service } from "./model/service.ts";
export { writeOut } from "./transport/flush.ts";

/** The options of `createRpcHandler`. */
export interface RpcOptions {
  services: readonly Service[];
  /** The maximum size of a request. Default 4 MiB. */
  maxReceiveSize?: number;
  /** Compress responses of at least this many bytes, if the client accepts gzip. Default: never. */
  compressFrom?: number;
  /** Origins whose pages may call over gRPC-Web and Connect, "*" for all. Default: none. */
  cors?: readonly string[];
  /**
   * Enables gRPC server reflection, and authorizes each reflection call: a rejection denies it.
   * Default: no reflection.
   */
  reflection?(call: HandlerContext): Promise<unknown>;
  /** JSON routes in the style of grpc-gateway. Default: none. */
  gateway?: Gateway;
  /** Handles requests that are not RPCs, such as /health and /metrics. */
  fetch?: Fetch;
  /** Measure how long calls take (MethodStats.times). Default false. */
  timed?: boolean;
  /** The clock of the calls' deadlines. */
  clock?: Clock;
}

/** Returns why a request must not be served, in printable ASCII, or undefined to serve it. */
export type Refusal = (fields: readonly string[], peer: Peer) => string | undefined;

/** The options of `createRpcServer`. */
export interface RpcServerOptions extends RpcOptions {
  /** Checks every request of every protocol first. */
  refusal?: Refusal | undefined;
  tls?: TlsServerOptions;
  /** Sets SO_REUSEPORT, so that another process can listen on the same port. */
  reusePort?: boolean | undefined;
  /** Ping idle clients. Default: never. */
  keepalive?: Keepalive;
  /** Timeouts for idle, old and stalled connections. */
  limits?: ConnectionLimits;
  /** How often clients may ping. Default: once in five minutes, as in grpc-go. */
  pings?: PingPolicy;
  http2?: ConnectionOptions;
  /**
   * Called when a TLS handshake fails or a client certificate is rejected. `address` is HOST:PORT.
   */
  handshakeFailed?(error: Error | undefined, address: string): void;
}

/** An address on which an `RpcServer` listens. */
export interface RpcListener {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: Address;
  /** Replaces the serving certificate and key, both in PEM, for new connections. */
  useCertificate(pair: { cert: string; key: string }): Promise<void>;
  /** While suspended, HTTP/2 connections are closed and refused, and HTTP/1.1 is still served. */
  suspendHttp2?(isSuspended: boolean): void;
  /** Stops accepting calls, and gives running ones `grace` milliseconds to finish (default 0). */
  close(grace?: number): Promise<void>;
}

/** A gRPC server, which can listen on several addresses. */
export interface RpcServer {
  /** The methods and their counters, by "/package.Service/Method". */
  readonly methods: ReadonlyMap<string, BoundMethod>;
  /** Rejects with the system's error, such as EADDRINUSE. `insecure` turns TLS off there. */
  listen(address: Address, options?: { insecure?: boolean | undefined }): Promise<RpcListener>;
}

/** Dispatches HTTP requests to services. */
export interface RpcHandler {
  /** The methods and their counters, by "/package.Service/Method". */
  readonly methods: ReadonlyMap<string, BoundMethod>;
  /** Handles an HTTP/2 request. */
  request(stream: Stream, fields: readonly string[], end: boolean, peer: Peer): StreamListener;
  /** Handles an HTTP/1.1 request, which can use any protocol but native gRPC. */
  request1(exchange: Exchange, fields: readonly string[], end: boolean, peer: Peer): StreamListener;
}

/**
 * Serves services over gRPC.
 *
 * ```ts
 * const server = createRpcServer({ services: [service(KV, { range: (request) => ({ count: 0n }) })] });
 * const { address, close } = await server.listen({ host: "127.0.0.1", port: 0 });
 * ```
 */
export function createRpcServer(options: RpcServerOptions): RpcServer {
  const { methods, request, request1 } = createRpcHandler(options);
  return {
    methods,
    listen: (address, { insecure } = {}) =>
      listen(address, {
        pings: options.pings ?? {},
        ...options.http2,
        limits: options.limits,
        reusePort: options.reusePort,
        tls: insecure ? undefined : options.tls,
        keepalive: options.keepalive,
        handshakeFailed: options.handshakeFailed,
        request: unlessRefused(options.refusal, request),
        request1: unlessRefused(options.refusal, request1),
      }),
  };
}

type Handle<E> = (
  exchange: E,
  fields: readonly string[],
  end: boolean,
  peer: Peer,
) => StreamListener;

function unlessRefused<E extends Exchange>(
  refusal: Refusal | undefined,
  handle: Handle<E>,
): Handle<E> {
  if (!refusal) return handle;
  return (exchange, fields, end, peer) => {
    const reason = refusal(fields, peer);
    if (reason === undefined) return handle(exchange, fields, end, peer);
    if (GRPC.test(requestHead(fields).contentType)) {
      const status = ["grpc-status", String(Code.PermissionDenied), "grpc-message", reason];
      return respondWithStatus(exchange, "200", ["content-type", "application/grpc", ...status]);
    }
    exchange.sendHeaders([":status", "403", "content-type", "text/plain"], false);
    exchange.sendData(new TextEncoder().encode(`${reason}\n`), true);
    return ignoreBody;
  };
}

/** Like createRpcServer, for a caller that has its own listener. */
export function createRpcHandler(options: RpcOptions): RpcHandler {
  const methods = bindMethods(options.services, options.timed, options.clock);
  const grpc = {
    maxReceiveSize: options.maxReceiveSize ?? DEFAULT_MAX_MESSAGE,
    compressFrom: options.compressFrom ?? Number.POSITIVE_INFINITY,
  };
  const cors = options.cors && new Cors(options.cors);
  const names = new Set(options.services.map(({ desc }) => desc.typeName));
  const isService = (name: string) => names.has(name);
  let reflectionMethods: Map<string, BoundMethod> | undefined;
  const methodAt = (path: string): BoundMethod | undefined => {
    const bound = methods.get(path);
    if (bound || !options.reflection || !path.startsWith("/grpc.reflection.")) return bound;
    const descriptors = options.services.map(({ desc }) => desc);
    reflectionMethods ??= bindMethods(loadReflection().reflection(descriptors, options.reflection));
    return reflectionMethods.get(path);
  };
  /** Handles every protocol except native gRPC, over HTTP/1.1 or HTTP/2. */
  const serveNonGrpc = (
    plain: Exchange,
    fields: readonly string[],
    end: boolean,
    head: RequestHead,
    peer: Peer,
  ): StreamListener => {
    const exchange = cors?.wrap(plain, fields) ?? plain;
    if (head.method === "OPTIONS" && cors) {
      const preflight = cors.preflight(fields);
      if (preflight) return respondEmpty(plain, preflight);
    }
    if (options.gateway?.owns(head.path)) {
      return loadGateway().serveGateway(
        exchange,
        fields,
        end,
        head,
        options.gateway,
        methods,
        peer,
        grpc,
      );
    }
    // Some HTTP clients send a JSON content type with every request, also to /health.
    if (isWebContentType(head.contentType) && (head.method === "POST" || methods.has(head.path))) {
      if (head.method !== "POST") return respondWithStatus(exchange, "405");
      const bound = methodAt(head.path);
      if (!bound) return respondWithStatus(exchange, "404");
      return (
        serveWeb(exchange, fields, end, bound, head.contentType, peer, grpc) ??
        respondWithStatus(exchange, "415")
      );
    }
    const query = head.method === "GET" ? head.path.indexOf("?") : -1;
    const bound = query > 0 ? methods.get(head.path.slice(0, query)) : undefined;
    if (bound?.method.methodKind === "unary") {
      if (bound.method.idempotency !== NO_SIDE_EFFECTS)
        return respondWithStatus(exchange, "405", ["allow", "POST"]);
      return (
        connectGet(
          exchange,
          fields,
          new URLSearchParams(head.path.slice(query)),
          bound,
          peer,
          grpc,
        ) ?? respondWithStatus(exchange, "415")
      );
    }
    if (head.method === "POST" && methods.has(head.path)) return respondWithStatus(exchange, "415");
    return options.fetch && fetchMethods.has(head.method)
      ? serveFetch(exchange, fields, options.fetch)
      : respondWithStatus(exchange, "404");
  };
  return {
    methods,
    request(stream, fields, end, peer) {
      const head = requestHead(fields);
      if (!GRPC.test(head.contentType)) return serveNonGrpc(stream, fields, end, head, peer);
      if (head.method !== "POST") return respondWithStatus(stream, "405");
      if (OTHER_CODEC.test(head.contentType)) return respondWithStatus(stream, "415");
      return serveGrpc(stream, fields, end, methodAt(head.path), head.path, isService, peer, grpc);
    },
    request1(exchange, fields, end, peer) {
      exchange.proceed?.();
      return serveNonGrpc(exchange, fields, end, requestHead(fields), peer);
    },
  };
}

/** Loaded at the first request that needs it. */
const loadGateway = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("./web/gateway/call.ts")
    : require("./web/gateway/call.ts")) as typeof import("./web/gateway/call.ts");

/** Loaded lazily: it needs all of protobuf-es, which would add 20 ms to startup. */
const loadReflection = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("./reflection.ts")
    : require("./reflection.ts")) as typeof import("./reflection.ts");

/** google.protobuf.MethodOptions.IdempotencyLevel. */
const NO_SIDE_EFFECTS = 1;
/** The HTTP methods that are passed to `fetch`. */
const fetchMethods = new Set(["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]);
const GRPC = /^application\/grpc($|[+;])/;
const OTHER_CODEC = /^application\/grpc\+(?!proto($|;)|$)/i;

interface RequestHead {
  method: string;
  path: string;
  contentType: string;
}

const requestHead = memoizeByFields((fields): RequestHead => {
  const head: RequestHead = { method: "", path: "", contentType: "" };
  for (let i = 0; i < fields.length; i += 2) {
    const name = fields[i];
    if (name === ":path") head.path = fields[i + 1]!;
    else if (name === ":method") head.method = fields[i + 1]!;
    else if (name === "content-type") head.contentType = fields[i + 1]!;
  }
  return head;
});

const respondWithStatus = (
  exchange: Exchange,
  status: string,
  extraHeaders: readonly string[] = [],
) => respondEmpty(exchange, [":status", status, ...extraHeaders]);

function respondEmpty(exchange: Exchange, fields: readonly string[]): StreamListener {
  exchange.sendHeaders(fields, true);
  return ignoreBody;
}

const ignoreBody: StreamListener = { headers() {}, data() {}, failed() {} };
