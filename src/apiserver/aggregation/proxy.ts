// Proxies requests to aggregated API servers, with identity headers and the front proxy client
// certificate.

import type { APIService } from "../../api/gen/apiregistration/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { badRequest, methodNotAllowed } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { MetricSet } from "../../platform/metrics.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { Incoming } from "../http/incoming.ts";
import { isLegacyWatchPath } from "../http/path.ts";
import { Reply, textReply } from "../http/reply.ts";
import { attributesOf, resourceVerb } from "../http/request-info.ts";
import type { RequestInfo } from "../http/request-state.ts";
import type { UserInfo } from "../model/request.ts";
import type { Api } from "../verbs/api.ts";
import type { AvailabilityController } from "./controller.ts";
import { forwardedHeaders, type HeaderList, identityHeaders } from "./headers.ts";
import type { Peers } from "./peers.ts";
import { forwardRequest, forwardUpgrade, replyOf } from "./relay.ts";
import {
  type Backend,
  backendOf,
  type ProxyClient,
  type RemoteService,
  remoteServiceOf,
} from "./service-resolver.ts";

const log = logger("kube-apiserver");

/**
 * The timeout of a proxied discovery request, in milliseconds. It is short because clients wait for
 * discovery at startup.
 */
const DISCOVERY_TIMEOUT = 5000;

/** Marks a request that a peer has forwarded, so that it is not forwarded again. */
const PEER_PROXIED = "x-kubernetes-peer-proxied";

const longRunningSubresources = new Set(["attach", "exec", "log", "portforward", "proxy"]);

export interface ProxiedRequest extends RequestInfo {
  readonly incoming: Incoming;
  readonly user: UserInfo;
}

export class AggregationProxy {
  readonly #api: Api;
  readonly #client: ProxyClient;
  readonly #peers: Peers;
  readonly #availability: AvailabilityController;
  readonly #metrics = new MetricSet();
  readonly #rerouted = this.#metrics.counter(
    "apiserver_rerouted_request_total",
    "Requests that were forwarded to a peer API server, by code, group, version and resource.",
  );

  constructor(api: Api, client: ProxyClient, peers: Peers, availability: AvailabilityController) {
    this.#availability = availability;
    this.#peers = peers;
    this.#api = api;
    this.#client = client;
  }

  /** The APIService of a path, if it is aggregated. */
  apiServiceForPath(path: string): RemoteService | undefined {
    const [, group, version] = /^(?:\/openapi\/v3)?\/apis\/([^/]+)\/([^/]+)/.exec(path) ?? [];
    if (!group || !version) return undefined;
    if (path.startsWith("/openapi/") && this.#availability.convertsOpenApi(`${version}.${group}`))
      return undefined;
    return remoteServiceOf(this.#api.registry.resources, group, version);
  }

  /** A peer that serves a resource which this server lacks. */
  peerOf(incoming: Incoming, { target }: RequestInfo): Backend | undefined {
    if (!target || this.#api.kind(target) || incoming.header(PEER_PROXIED) === "true")
      return undefined;
    return this.#peers.backendOf(target);
  }

  async proxyToPeer(peer: Backend, request: ProxiedRequest): Promise<Response> {
    await this.#authorize(request);
    const reply = await this.#forward(request, peer, [[PEER_PROXIED, "true"]], {
      peer: peer.origin,
    });
    const { group, version, resource } = request.target!;
    this.#rerouted.inc(1, { code: String(reply.code), group, version, resource });
    return reply;
  }

  /** Forwards a WebSocket watch to a peer. */
  async proxyUpgradeToPeer(peer: Backend, request: ProxiedRequest): Promise<Reply> {
    await this.#authorize(request);
    return forwardUpgrade(request.incoming, {
      ...peer,
      method: "GET",
      path: pathOf(request),
      headers: [...headersOf(request), [PEER_PROXIED, "true"]],
    });
  }

  /** Whether a request is long-running. As upstream, the subresource's name decides. */
  isLongRunning({ path, target }: RequestInfo): boolean {
    return (
      longRunningSubresources.has(target?.subresource ?? "") &&
      this.apiServiceForPath(path) !== undefined
    );
  }

  /** Which APIServices are not available, for /metrics. */
  metrics(): string {
    const set = new MetricSet();
    const unavailable = set.gauge(
      "aggregator_unavailable_apiservice",
      "Whether an APIService is unavailable, by name.",
    );
    for (const { key, object } of this.#api.registry.resources
      .mustFind("apiregistration.k8s.io", "v1", "apiservices")
      .watchCache.all())
      unavailable.set(condition(object as APIService, "Available")?.status === "True" ? 0 : 1, {
        name: key,
      });
    return (
      set.text() +
      (this.#api.registry.gates.enabled("UnknownVersionInteroperabilityProxy")
        ? this.#metrics.text()
        : "")
    );
  }

  async handle(service: RemoteService, request: ProxiedRequest): Promise<Response> {
    await this.#authorize(request);
    const backend = await this.#backendOf(service);
    if (!backend) return textReply(503, "service unavailable\n");
    return this.#forward(request, backend, [], { apiService: service.metadata.name });
  }

  /** @param logFields identifies the backend in error logs */
  async #forward(
    request: ProxiedRequest,
    backend: Backend,
    extraHeaders: HeaderList,
    logFields: Record<string, string | undefined>,
  ): Promise<Reply> {
    const { incoming, target, path } = request;
    const isDiscovery = !target && path.split("/").filter(Boolean).length === 3;
    const to = {
      ...backend,
      path: pathOf(request),
      headers: [...withOriginalUrl(headersOf(request), request), ...extraHeaders],
    };
    try {
      const response = await forwardRequest(
        incoming,
        to,
        isDiscovery
          ? AbortSignal.any([incoming.signal, AbortSignal.timeout(DISCOVERY_TIMEOUT)])
          : incoming.signal,
      );
      if (
        this.#api.registry.resources.settings?.aggregatorRejectForwardingRedirect !== false &&
        response.status >= 300 &&
        response.status <= 399 &&
        fieldValue(response.headers, "location")
      ) {
        await response.body.cancel();
        return textReply(
          502,
          "the backend attempted to redirect this request, which is not permitted",
        );
      }
      const reply = replyOf(response);
      // The backend repeats the ID that this server sends too.
      if (incoming.state.audit) delete reply.headerFields["audit-id"];
      if (!isDiscovery) return reply;
      // In-process controllers read discovery, and cannot consume streams.
      const { "content-length": _, ...fields } = reply.headerFields;
      return new Reply(reply.code, fields, await new Response(response.body).bytes());
    } catch (error) {
      if (incoming.signal.aborted) throw error;
      log.error("Error while proxying request", error, logFields);
      return textReply(503, `error trying to reach service: ${(error as Error).message}\n`);
    }
  }

  /**
   * Proxies a connection upgrade to the aggregated API server, until either side closes the
   * connection.
   */
  async upgrade(service: RemoteService, request: ProxiedRequest): Promise<Reply> {
    const { incoming } = request;
    await this.#authorize(request);
    const backend = await this.#backendOf(service);
    if (!backend) return textReply(503, "service unavailable\n");
    // The backend must see the method that was authorized.
    const { method } = incoming;
    return forwardUpgrade(incoming, {
      ...backend,
      method,
      path: pathOf(request),
      headers: headersOf(request),
    });
  }

  async #backendOf(service: RemoteService): Promise<Backend | undefined> {
    if (condition(service, "Available")?.status !== "True") return undefined;
    try {
      return await backendOf(this.#api.registry.resources, service, this.#client);
    } catch (error) {
      log.error("Failed to resolve the service of an aggregated API server", error, {
        apiService: service.metadata.name,
      });
      return undefined;
    }
  }

  /** This server authorizes the request before the aggregated server does. */
  async #authorize(request: ProxiedRequest): Promise<void> {
    const { incoming, user, path, target, watch } = request;
    // The backend could resolve dot segments to a path that was not authorized.
    if (path.split("/").some((part) => part === "." || part === ".."))
      throw badRequest("the path has a segment that consists only of dots");
    // Non-resource URLs have been authorized already.
    if (!target) return;
    const verb = resourceVerb(incoming.method, target, watch || isLegacyWatchPath(path));
    if (!verb) throw methodNotAllowed();
    await this.#api.authorizeAttributes(
      attributesOf({ ...request, target, verb }, incoming.method, user),
      incoming.state.audit,
    );
  }
}

/**
 * Passes the audit ID to the backend, so both servers log the same ID. An Audit-Id header from the
 * client is already forwarded.
 */
const auditIdHeader = (incoming: Incoming): [string, string][] =>
  incoming.state.audit && !incoming.header("audit-id")
    ? [["Audit-Id", incoming.state.audit.id]]
    : [];

/** The authorized path, with the raw query. */
function pathOf({ incoming, path }: ProxiedRequest): string {
  const at = incoming.target.indexOf("?");
  return (
    path.split("/").map(encodeURIComponent).join("/") + (at < 0 ? "" : incoming.target.slice(at))
  );
}

const headersOf = ({ incoming, user }: ProxiedRequest): HeaderList => [
  ...forwardedHeaders(incoming),
  ...identityHeaders(user),
  ...auditIdHeader(incoming),
];

/** Tells the backend which URL the client asked for, whatever the client itself claims. */
function withOriginalUrl(headers: HeaderList, request: ProxiedRequest): HeaderList {
  const { incoming } = request;
  const original = new Map([
    ["x-forwarded-host", incoming.header("host") ?? incoming.header(":authority") ?? ""],
    ["x-forwarded-proto", "https"],
    ["x-forwarded-uri", pathOf(request).split("?")[0]!],
  ]);
  return [...headers.filter(([name]) => !original.has(name)), ...original];
}
