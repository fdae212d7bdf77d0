// The kubelet API (HTTPS): logs, exec, attach, port-forward, stats and metrics.

import type { Duplex } from "node:stream";
import { type ComponentInfo, enabledZPagePaths, renderZPage } from "../../api/features/z-pages.ts";
import { tlsLimitsOf } from "../../api/options/tls-limits.ts";
import { errorFromText } from "../../api/status.ts";
import type { RestClientMetrics } from "../../client/request-metrics.ts";
import { HealthResults } from "../../platform/health-results.ts";
import { type Logger, stackOf } from "../../platform/log.ts";
import { type Histogram, METRICS_CONTENT_TYPE } from "../../platform/metrics.ts";
import { annotationsWithSource } from "../../pod/labels.ts";
import { isRunning } from "../../pod/runtime-pod.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { Peer } from "../../rpc/model/peer.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { RpcError } from "../../rpc/model/types.ts";
import { scrape } from "../../rpc/prometheus/scrape.ts";
import { type Http2Listener, listen } from "../../rpc/transport/server.ts";
import { formatRpcError } from "../cri/client.ts";
import { diskUsers } from "../eviction/disk-users.ts";
import type { PodContext } from "../pod/context.ts";
import type { PodManager } from "../pod/manager.ts";
import { CpuRates } from "../stats/cpu-rates.ts";
import { cpuTimes, summary } from "../stats/summary.ts";
import { Authorizer } from "./auth.ts";
import { cadvisorMetrics } from "./cadvisor.ts";
import { claimMetrics } from "./claim-metrics.ts";
import { type HealthErrors, healthChecks, healthz } from "./healthz.ts";
import { HttpError, Reply, type RequestHead, requestHead } from "./http.ts";
import { withIdleTimeout } from "./idle-timeout.ts";
import { logMetrics } from "./log-metrics.ts";
import { type ComponentLogs, containerLogs } from "./logs.ts";
import { metricsText, type NodeMetrics, probeMetrics, resourceMetrics } from "./metrics.ts";
import { checkShape, parsePath, type RequestPath } from "./paths.ts";
import { withJsonBody } from "./request-body.ts";
import type { ServingOptions } from "./serving.ts";
import { acceptsTokens, type ServerSettings } from "./settings.ts";
import { runningContainer, serveStream, streamTarget } from "./streaming.ts";
import { systemLogs } from "./system-logs.ts";

export interface KubeletServerOptions {
  serving: ServingOptions;
  settings: ServerSettings;
  context: PodContext;
  pods: PodManager;
  nodeName: string;
  /** Returns the names and addresses of the node. */
  hosts(): readonly string[];
  configz(): Record<string, unknown>;
  componentInfo: ComponentInfo;
  restClientMetrics: RestClientMetrics;
  nativeHistograms?: readonly Histogram[] | undefined;
  /** Returns the eviction counts and shutdown times for the metrics. */
  nodeMetrics(): NodeMetrics;
  /** Returns the reasons why the kubelet is unhealthy, by check. */
  healthErrors(): HealthErrors;
  /** Whether /logs/ takes queries. */
  logQuery?: boolean;
  handleImageRequest?: ((method: string, args: unknown) => Promise<object>) | undefined;
  handleProbeRequest?: ((method: string, args: unknown) => Promise<object>) | undefined;
  handleVolumeRequest?:
    | ((method: string, args: unknown, signal: AbortSignal) => AsyncIterable<Uint8Array>)
    | undefined;
  componentLogs?: ComponentLogs | undefined;
  listFlows?: ((request: Uint8Array) => Promise<Uint8Array>) | undefined;
  log: Logger;
}

/** Reads the JSON of a POST to an endpoint that takes a body. */
type Body = (() => Promise<unknown>) | undefined;

type Handler = (
  server: KubeletServer,
  parts: string[],
  query: URLSearchParams,
  reply: Reply,
  body: Body,
  head: RequestHead,
) => Promise<void> | void;

const routes: Record<string, Handler> = {
  healthz: (s, [only], query, reply) => reply.text(...healthz(only, query, () => s.checkHealth())),
  pods: (s, _, __, reply) => {
    const items = s.options.pods.desiredPods.map((pod) => ({
      ...pod,
      metadata: { ...pod.metadata, annotations: annotationsWithSource(pod) },
    }));
    reply.json({ kind: "PodList", apiVersion: "v1", metadata: {}, items });
  },
  runningpods: (s, _, __, reply) =>
    reply.json({
      kind: "PodList",
      apiVersion: "v1",
      metadata: {},
      items: [...s.options.context.pleg.pods.values()].filter(isRunning).map((rt) => ({
        metadata: { name: rt.name, namespace: rt.namespace, uid: rt.uid },
        spec: {
          containers: rt.containers
            .filter((c) => c.state === "running")
            .map((c) => ({ name: c.name, image: c.image })),
        },
        status: {},
      })),
    }),
  configz: (s, _, __, reply) => reply.json({ kubeletconfig: s.options.configz() }),
  metrics: async (s, parts, _, reply, __, { headers }) => {
    if (parts.length > 1) throw new HttpError(404, "404 page not found\n");
    if (parts[0] === "resource")
      return reply.text(
        200,
        await resourceMetrics(s.options.context, s.options.pods),
        METRICS_CONTENT_TYPE,
      );
    if (parts[0] === "cadvisor")
      return reply.text(
        200,
        await cadvisorMetrics(s.options.context, s.options.pods.pods),
        METRICS_CONTENT_TYPE,
      );
    if (parts[0] === "probes") {
      const { type, body } = await scrape(probeMetrics(s.options.context), headers.accept);
      return reply.text(200, body, type);
    }
    if (parts[0] === "slis") {
      s.checkHealth();
      return reply.text(200, s.health.text(), METRICS_CONTENT_TYPE);
    }
    if (parts.length > 0) throw new HttpError(404, "404 page not found\n");
    const {
      context,
      pods,
      nodeName,
      nodeMetrics,
      restClientMetrics,
      nativeHistograms: native,
    } = s.options;
    const logs = await logMetrics(context.pleg.pods.values());
    const text = () =>
      metricsText(context, pods, nodeName, nodeMetrics()) +
      claimMetrics(pods.pods, context.volumeStats) +
      logs +
      restClientMetrics.text();
    const { type, body } = await scrape({ text, native }, headers.accept);
    reply.text(200, body, type);
  },
  stats: async (s, parts, query, reply) => {
    const { context, pods, nodeName } = s.options;
    if (parts.join("/") === "disk") return reply.json(await diskUsers(context, pods.pods));
    if (parts.join("/") !== "summary") throw new HttpError(404, "404: Page Not Found");
    const onlyCpuAndMemory = query.getAll("only_cpu_and_memory").join() === "true";
    const rateOf = await s.cpuRates.measure();
    reply.json(await summary(context, { nodeName, pods: pods.pods, rateOf, onlyCpuAndMemory }));
  },
  containerLogs: (s, parts, query, reply) => containerLogs(s.options, parts, query, reply),
  logs: async (s, parts, parameters, reply, _, head) => {
    if (!s.options.logQuery) return systemLogs(parts, head, reply);
    const { parseLogQuery, queryLogs } = await import("./log-query.ts");
    const query = parseLogQuery(parameters);
    if (query && parts.some(Boolean)) throw new HttpError(406, "path not allowed in query mode\n");
    return query ? queryLogs(query, reply) : systemLogs(parts, head, reply);
  },
  images: async (s, [method = ""], _, reply, body) => {
    if (!s.options.handleImageRequest || !body) throw new HttpError(404, "404 page not found\n");
    reply.json(await s.options.handleImageRequest(method, await body()));
  },
  volumes: async (s, [method = ""], _, reply, body) => {
    if (!s.options.handleVolumeRequest || !body) throw new HttpError(404, "404 page not found\n");
    for await (const chunk of s.options.handleVolumeRequest(method, await body(), reply.signal)) {
      if (!reply.headersSent) reply.writeHead(200, "application/octet-stream");
      await reply.write(chunk);
    }
    reply.end();
  },
  probe: async (s, [method = ""], _, reply, body) => {
    if (!s.options.handleProbeRequest || !body) throw new HttpError(404, "404 page not found\n");
    reply.json(await s.options.handleProbeRequest(method, await body()));
  },
  sockets: async (s, _, query, reply) => {
    const { socketsOfPods } = await import("./sockets.ts");
    const { context, pods } = s.options;
    reply.json(await socketsOfPods(context, pods.activePods, query.get("namespace")));
  },
  flows: async (s, _, query, reply) => {
    if (!s.options.listFlows) throw new HttpError(404, "404 page not found\n");
    reply.text(
      200,
      await s.options.listFlows(Buffer.from(query.get("request") ?? "", "base64url")),
      "application/protobuf",
    );
  },
  run: async (s, parts, query, reply) => {
    const { id } = await runningContainer(s.options.context, s.options.pods, parts);
    const cmd = (query.get("cmd") ?? "").split(" ").filter((w) => w !== "");
    const response = await s.options.context.cri.runtime.execSync({
      containerId: id,
      cmd,
      timeout: 0n,
    });
    const { stdout, stderr, exitCode } = response;
    if (exitCode !== 0)
      return reply.text(
        500,
        `command '${cmd.join(" ")}' exited with ${exitCode}: ${Buffer.from(stderr)}`,
      );
    reply.text(200, Buffer.concat([stdout, stderr]));
  },
};

const streams = new Set(["exec", "attach", "portForward"]);

/** The routes that --enable-debugging-handlers=false disables. */
const debugging = new Set([
  ...streams,
  "run",
  "probe",
  "sockets",
  "containerLogs",
  "runningpods",
  "logs",
  "configz",
  "flagz",
]);
/** The routes of the read-only port. */
const readOnly = new Set(["healthz", "pods", "metrics", "stats"]);
/** The supported Upgrade protocols. */
const protocols = new Set(["websocket", "spdy/3.1"]);
/** The header size limit in bytes. It is large because exec commands are in the URL. */
const MAX_HEAD = 1024 * 1024;
/** The TCP keep-alive period, in milliseconds. */
const TCP_KEEP_ALIVE = 180_000;

export class KubeletServer {
  readonly options: KubeletServerOptions;
  readonly cpuRates: CpuRates;
  readonly health = new HealthResults();
  readonly #authorizer: Authorizer;
  #listener: Http2Listener | undefined;
  #readOnlyListener: Http2Listener | undefined;

  private constructor(options: KubeletServerOptions) {
    this.options = options;
    const { context, pods } = options;
    this.cpuRates = new CpuRates(() => cpuTimes(context, pods.pods), context.clock);
    this.#authorizer = new Authorizer(
      options.context.transport,
      options.nodeName,
      options.settings,
    );
  }

  /** Starts listening, or rejects. */
  static async start(options: KubeletServerOptions): Promise<KubeletServer> {
    const { host, port, fallbackToFreePort } = options.serving;
    const server = new KubeletServer(options);
    try {
      await server.#listen(port);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE" || !fallbackToFreePort)
        throw new Error(
          `the kubelet failed to listen on ${host}:${port}: ${(error as Error).message}`,
          { cause: error },
        );
      await server.#listen(0);
    }
    await server.#listenReadOnly().catch(async (cause: Error) => {
      await server.stop();
      throw new Error(`the kubelet failed to open its read-only port: ${cause.message}`, { cause });
    });
    options.serving.onListening?.(options.hosts, server.#listener!);
    return server;
  }

  async #listen(port: number): Promise<void> {
    const { host, tls } = this.options.serving;
    const request = (exchange: Exchange, fields: readonly string[], end: boolean, peer: Peer) =>
      this.#onStream(exchange, fields, end, peer);
    this.#listener = await listen(
      { host, port },
      {
        // A client without a valid certificate may still have a token.
        tls: {
          ...tls,
          ...tlsLimitsOf(this.options.settings, tls.key),
          clientCa: tls.clientCa || undefined,
          admitUnverified: true,
        },
        maxHeaderListSize: MAX_HEAD,
        tcpKeepAlive: TCP_KEEP_ALIVE,
        request,
        request1: request,
        upgrades: {
          supports: (protocol) => protocols.has(protocol),
          accept: (socket, fields, head, peer) =>
            void this.#upgrade(requestHead(fields), socket, head, peer),
        },
      },
    );
  }

  async #listenReadOnly(): Promise<void> {
    const { host, readOnlyPort: port } = this.options.serving;
    if (!port) return;
    const request = (exchange: Exchange, fields: readonly string[]): StreamListener => {
      const head = requestHead(fields);
      const reply = new Reply(exchange, head);
      void this.#request(head, reply, undefined, undefined);
      return reply.streamListener;
    };
    this.#readOnlyListener = await listen({ host, port }, { request, request1: request });
  }

  /** Returns what is wrong with the kubelet, if anything, and records the result. */
  checkHealth(): HealthErrors {
    const errors = this.options.healthErrors();
    for (const name of healthChecks) this.health.add(name, "healthz", errors[name] === undefined);
    return errors;
  }

  get port(): number {
    return (this.#listener!.address as { port: number }).port;
  }

  get address(): string {
    const { host } = this.options.serving;
    return `https://${host.includes(":") ? `[${host}]` : host}:${this.port}`;
  }

  async stop(): Promise<void> {
    this.cpuRates.stop();
    await Promise.all([this.#listener?.close(), this.#readOnlyListener?.close()]);
  }

  #onStream(
    exchange: Exchange,
    fields: readonly string[],
    end: boolean,
    peer: Peer,
  ): StreamListener {
    const head = requestHead(fields);
    const reply = new Reply(exchange, head);
    const hasBody = head.method === "POST" && /^\/(images|probe|volumes)\//.test(head.url);
    const [listener, body] = hasBody
      ? withJsonBody(exchange, reply.streamListener, end)
      : [reply.streamListener];
    void this.#request(head, reply, peer, body);
    return listener;
  }

  /** @param peer undefined on the read-only port */
  async #request(
    head: RequestHead,
    reply: Reply,
    peer: Peer | undefined,
    body: Body,
  ): Promise<void> {
    try {
      const path = parsePath(head.url);
      const { url, route, parts } = path;
      if (peer) await this.#authorize(peer, head, path);
      else if (!readOnly.has(route)) throw new HttpError(404, "404 page not found\n");
      this.#checkEnabled(route);
      const { componentInfo } = this.options;
      if (enabledZPagePaths(componentInfo.gates).includes(url.pathname)) {
        const page = await renderZPage(componentInfo, url.pathname, head.headers.accept);
        return reply.text(page.status, page.body, page.headers["content-type"]);
      }
      checkShape(head.method, path);
      if (streams.has(route)) {
        await streamTarget(this.options.context, this.options.pods, path, head);
        throw new HttpError(400, "Upgrade request required");
      }
      const handler = Object.hasOwn(routes, route) ? routes[route] : undefined;
      if (!handler) throw new HttpError(404, "404 page not found\n");
      await handler(this, parts, url.searchParams, reply, body, head);
    } catch (error) {
      if (reply.headersSent) {
        this.options.log.warn("Request failed after the response had started", {
          path: head.url,
          err: error,
        });
        return reply.end();
      }
      const status = error instanceof HttpError ? error.status : 500;
      if (status === 500) this.#logFailure(error, head);
      reply.text(status, error instanceof HttpError ? error.message : formatRpcError(error));
    }
  }

  async #upgrade(
    request: RequestHead,
    socket: Duplex,
    head: Uint8Array,
    peer: Peer,
  ): Promise<void> {
    // A client disconnect is not a server error.
    socket.on("error", () => socket.destroy());
    try {
      const path = parsePath(request.url);
      const { route } = path;
      await this.#authorize(peer, request, path);
      this.#checkEnabled(route);
      checkShape(request.method, path);
      if (!streams.has(route)) throw new HttpError(404, "404 page not found\n");
      const { streamingConnectionIdleTimeout: timeout } = this.options.settings;
      const upgrade = {
        request,
        socket: timeout > 0 ? withIdleTimeout(socket, timeout, this.options.context.clock) : socket,
        head,
      };
      await serveStream(this.options.context, this.options.pods, path, upgrade);
    } catch (error) {
      const code = error instanceof HttpError ? error.status : 500;
      // A refusal, such as for a container that has just exited, is no bug.
      const isRefusal = error instanceof HttpError || error instanceof RpcError;
      if (!isRefusal) this.#logFailure(error, request);
      // Send a Status: Go clients parse plain text as YAML, which loses a message such as "rpc
      // error: …".
      const text = JSON.stringify(
        errorFromText(code, error instanceof HttpError ? error.message : formatRpcError(error))
          .status,
      );
      const lines = [
        "Connection: close",
        // A runtime's pending streams expire after a minute.
        ...(code === 429 ? ["Retry-After: 60"] : []),
        "Content-Type: application/json",
        `Content-Length: ${Buffer.byteLength(text)}`,
      ];
      socket.end(`HTTP/1.1 ${code} Error\r\n${lines.join("\r\n")}\r\n\r\n${text}`);
    }
  }

  #logFailure(error: unknown, { url }: RequestHead): void {
    this.options.log.error("Failed to handle request", error, { path: url, stack: stackOf(error) });
  }

  #checkEnabled(route: string): void {
    const { enableDebuggingHandlers, enableSystemLogHandler } = this.options.settings;
    if (!enableDebuggingHandlers && debugging.has(route))
      throw new HttpError(405, "Debug endpoints are disabled.\n");
    if (!enableSystemLogHandler && route === "logs")
      throw new HttpError(405, "logs endpoint is disabled.\n");
  }

  async #authorize(
    { certificate }: Peer,
    { method, headers }: RequestHead,
    { url, route }: RequestPath,
  ): Promise<void> {
    const { settings } = this.options;
    // Open to probes, like upstream's localhost health endpoint. It reveals nothing. A client that
    // sends credentials is authorized as upstream's is.
    const isAnonymous = certificate === undefined && headers.authorization === undefined;
    const isProbe = isAnonymous && ["/healthz", "/healthz/ping"].includes(url.pathname);
    if (isProbe && settings.anonymousAuth !== false) return;
    await this.#authorizer.check(
      certificate,
      acceptsTokens(settings) ? headers.authorization : undefined,
      method,
      route,
    );
  }
}
