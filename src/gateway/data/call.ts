// Handles one request: routes it, applies filters, and then forwards it to a backend or responds
// directly.
import type { Network } from "../../api/rules/ip.ts";
import { reasonPhrases } from "../../rpc/http1/exchange.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import { ErrorCode, Http2Error } from "../../rpc/model/http2-errors.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { type Destination, type ForwardPolicy, forward } from "../../rpc/proxy/forward.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import { type ProxyRequest, readRequest } from "../../rpc/proxy/request.ts";
import { NoBackendNetwork } from "../model/backend-network.ts";
import { BadRequest } from "../model/errors.ts";
import { standardPorts } from "../model/host-ports.ts";
import type {
  Access,
  Action,
  Backend,
  HeaderChange,
  Rule,
  RuleSource,
  Target,
} from "../model/table.ts";
import { type AccessContext, authorize } from "./access.ts";
import { goesToCanary, StickySession } from "./affinity.ts";
import type { BackendMonitor } from "./backend-monitor.ts";
import type { Balancer, Pool } from "./balancer.ts";
import { withDate } from "./date.ts";
import { withCdnLoopHeader } from "./external.ts";
import { applyFilters, FilterContext, type FilterResult } from "./filter-chain.ts";
import { changeHeaders } from "./filters.ts";
import { BufferedRequest } from "./held-request.ts";
import { Mirror, teeToMirrors } from "./mirror.ts";
import { attributesOf, type ClientConnection, withForwarded } from "./request.ts";
import type { RequestAttributes, Router } from "./router.ts";
import type { CompletedRequest, Telemetry } from "./telemetry.ts";

const NO_MATCH = "no Ingress or route matches this host and path";

/** State shared by all requests on one listening port. */
export interface PortContext {
  readonly router: Router;
  readonly balancer: Balancer;
  readonly telemetry: Telemetry;
  readonly monitor?: BackendMonitor | undefined;
  /** Milliseconds that a client may pause in a request's body. */
  readonly bodyTimeout: number;
  readonly trustedProxies: readonly Network[];
  /** Maps 80 and 443 to the fallback ports that are used in their place. */
  readonly fallbackPorts?: ReadonlyMap<number, number> | undefined;
  /** Called when a rule's source ranges refuse a client because its address is unknown. */
  readonly onUnknownClient?: ((source: RuleSource) => void) | undefined;
}

export interface Client extends ClientConnection {
  /** The SNI name, in lower case. */
  readonly serverName?: string | undefined;
  /** The request is an authentication subrequest. */
  readonly isAuthSubrequest?: boolean;
}

/** Maps HTTP statuses to gRPC codes. All others are UNAVAILABLE. */
const grpcCodes: Readonly<Record<number, string>> = {
  400: "13",
  401: "16",
  403: "7",
  404: "12",
  413: "8",
  504: "4",
};
const invalidRequest: ProxyRequest = { method: "", path: "", authority: "", headers: [] };
const noPolicy: ForwardPolicy = {};
const noFields: readonly string[] = [];

const usesHttp2 = ({ protocol }: Backend): boolean => protocol === "h2c" || protocol === "h2";

function pickByWeight(targets: readonly Target[]): Target {
  if (targets.length === 1) return targets[0]!;
  let left = Math.random() * targets.reduce((sum, { weight }) => sum + weight, 0);
  for (const target of targets) {
    left -= target.weight;
    if (left < 0) return target;
  }
  return targets.at(-1)!;
}

export class RequestHandler implements Destination, CompletedRequest {
  readonly startedAt = performance.now();
  request = invalidRequest;
  http2 = false;
  policy = noPolicy;
  bodyTimeout = 0;
  source: RuleSource | undefined;
  status = 499;
  readonly #port: PortContext;
  readonly #exchange: Exchange;
  readonly #client: Client;
  #attributes: RequestAttributes | undefined;
  #backend: Backend | undefined;
  #pool: Pool | undefined;
  #origin: Origin | undefined;
  #fields = noFields;
  /** For consistent hashing. */
  #hashKey: string | undefined;
  #session: StickySession | undefined;
  #responseChanges: readonly HeaderChange[] | undefined;
  #mirrorRequests: FilterResult["mirrorRequests"] | undefined;
  /** The cookies of the authentication server, and whether error responses get them too. */
  #auth: { readonly cookies: readonly string[]; readonly always: boolean } | undefined;

  constructor(port: PortContext, exchange: Exchange, client: Client) {
    this.#port = port;
    this.#exchange = exchange;
    this.#client = client;
    port.telemetry.activeRequests++;
  }

  /** Returns the listener for the rest of the request, or nothing if it has been answered. */
  start(fields: readonly string[], end: boolean): StreamListener | undefined {
    this.#fields = fields;
    return this.route(readRequest(fields), end);
  }

  route(request: ProxyRequest | undefined, end: boolean): StreamListener | undefined {
    const attributes = request && attributesOf(request);
    if (!request || !attributes) return this.#respondWithError(400);
    this.request = request;
    this.#attributes = attributes;
    try {
      const rule = this.#port.router.match(attributes, this.#client.serverName);
      if (rule === undefined) return this.#respondWithError(404, NO_MATCH);
      if (rule === "misdirected") return this.#respondWithError(421);
      request.path = attributes.path + attributes.query;
      request.headers = withForwarded(request, this.#client);
      return this.#serve(rule, attributes, end);
    } catch (error) {
      if (error instanceof BadRequest) return this.#respondWithError(400, error.message);
      throw error;
    }
  }

  #serve(
    { action, match }: Rule,
    attributes: RequestAttributes,
    end: boolean,
  ): StreamListener | undefined {
    const { source, unavailableReason, policy, access } = action;
    this.source = source;
    this.policy = policy;
    if (unavailableReason) return this.#respondWithError(503, unavailableReason);
    if (policy.maxBody && Number(fieldValue(attributes.headers, "content-length")) > policy.maxBody)
      return this.#respondWithError(413);
    const target = this.#chooseTarget(action, attributes);
    if (target.filters.length === 0 && !access && !target.hashBy) return this.#forward(target, end);
    const context = new FilterContext(
      this.request,
      attributes,
      source,
      target,
      this.#client,
      this.#port,
    );
    const { response, responseChanges, mirrorRequests } = applyFilters(
      target.filters,
      match.path,
      context,
    );
    this.#responseChanges = responseChanges;
    if (response) return this.#respondDirectly(response);
    this.#mirrorRequests = mirrorRequests;
    this.#hashKey = target.hashBy?.(context.variables);
    return access
      ? this.#authorize(access, context, () => this.#forward(target, end))
      : this.#forward(target, end);
  }

  #chooseTarget({ targets, canary }: Action, attributes: RequestAttributes): Target {
    const primary = pickByWeight(targets);
    const backend = canary?.target.backend;
    const isUsable = typeof backend === "object" && !this.#port.balancer.pool(backend).isEmpty;
    return isUsable && goesToCanary(primary, canary!, attributes) ? canary!.target : primary;
  }

  #authorize(
    access: Access,
    { request, variables, budget, fallbackPorts }: FilterContext,
    proceed: () => StreamListener | undefined,
  ): StreamListener {
    const port = this.#port;
    const route: AccessContext["routeSubrequest"] = (exchange, scheme, subrequest) =>
      new RequestHandler(port, exchange, {
        ip: variables.ip,
        trusted: false,
        scheme,
        port: standardPorts[scheme],
        isAuthSubrequest: true,
      }).route(subrequest, true);
    const context: AccessContext = {
      request,
      variables,
      budget,
      fallbackPorts,
      balancer: port.balancer,
      cookies: [],
      routeSubrequest: this.#client.isAuthSubrequest ? undefined : route,
    };
    const buffered = new BufferedRequest((error) => {
      context.subrequest?.fail(error);
      this.onComplete(0, error);
    });
    void authorize(access, context).then((denial) =>
      buffered.resume(() => {
        this.#auth = {
          cookies: context.cookies,
          always: access.external?.alwaysSetCookie ?? false,
        };
        if (denial?.isClientUnknown) port.onUnknownClient?.(this.source!);
        return denial
          ? this.#respondWithError(denial.status, undefined, denial.error, denial.headers)
          : proceed();
      }),
    );
    return buffered;
  }

  #forward(target: Target, end: boolean): StreamListener | undefined {
    const { request } = this;
    const { grpc, headers } = this.#attributes!;
    const isHttps = this.#client.scheme === "https";
    const backend = (isHttps && target.secureBackend) || target.backend;
    if (backend === 404) return this.#respondWithError(404, NO_MATCH);
    if (typeof backend === "number")
      return this.#respondWithError(backend, "the backend reference is missing or invalid");
    if (backend.external) {
      const withLoopHeader = withCdnLoopHeader(request.headers);
      if (!withLoopHeader) return this.#respondWithError(508);
      request.headers = withLoopHeader;
    }
    const isUpgrade = !end && fieldValue(request.headers, "upgrade") !== undefined;
    this.#backend = backend;
    this.#pool = this.#port.balancer.pool(backend);
    if (backend.affinity) this.#hashKey ??= this.#client.ip;
    if (target.cookie) this.#session = new StickySession(target.cookie, headers, isHttps);
    this.http2 = !isUpgrade && (grpc || usesHttp2(backend));
    // Upgraded connections and gRPC streams may be idle indefinitely.
    this.bodyTimeout = isUpgrade || grpc ? 0 : this.#port.bodyTimeout;
    const listener = forward(this.#exchange, end, this);
    if (!end) this.#sendContinue();
    if (!this.#mirrorRequests?.length || isUpgrade) return listener;
    const mirrors = this.#mirrorRequests.map(([to, copy]) => this.#mirror(to, copy, end));
    return teeToMirrors(listener, mirrors);
  }

  #mirror(backend: Backend, request: ProxyRequest, end: boolean): Mirror {
    const pool = this.#port.balancer.pool(backend);
    return new Mirror(end, {
      request,
      http2: this.#attributes!.grpc || usesHttp2(backend),
      pickOrigin: (failed) => pool.pick(backend.affinity ? this.#client.ip : undefined, failed),
    });
  }

  #sendContinue(): void {
    // The HTTP/1.1 layer knows whether the client waits for 100 (Continue).
    if (this.#exchange.proceed) this.#exchange.proceed();
    else if (fieldValue(this.#fields, "expect") === "100-continue")
      this.#exchange.sendHeaders([":status", "100"]);
  }

  // The methods below implement Destination.

  get isBodyShared(): boolean {
    return Boolean(this.#mirrorRequests?.length);
  }

  pickOrigin(failed: Origin | undefined): Origin | undefined {
    if (failed) this.#port.telemetry.recordRetry(this.source);
    this.#origin = this.#session
      ? this.#session.pick(this.#pool!, failed)
      : this.#pool!.pick(this.#hashKey, failed);
    return this.#origin;
  }

  rewriteResponseHeaders(responseFields: readonly string[]): readonly string[] {
    this.status = Number(responseFields[1]);
    const fields = this.#responseChanges
      ? this.#responseChanges.reduce(changeHeaders, withDate(responseFields))
      : withDate(responseFields);
    if (!this.#session && !this.#auth) return fields;
    const cookies = [
      this.#session?.setCookie,
      ...(this.#auth && (this.#auth.always || this.status < 400) ? this.#auth.cookies : []),
    ];
    return [...fields, ...cookies.flatMap((cookie) => (cookie ? ["set-cookie", cookie] : []))];
  }

  onConnectFailed(origin: Origin, error: Error): void {
    this.#port.monitor?.failed(this.source!, this.#backend!, origin, error);
  }

  onResponseFailed(error: Error): void {
    // A backend that cancels one stream is still reachable.
    if (error instanceof Http2Error && error.code !== ErrorCode.CONNECT_ERROR) return;
    this.#port.monitor?.failed(this.source!, this.#backend!, this.#origin, error);
  }

  fail(status: number, error: Error): void {
    if (status >= 500)
      this.#port.monitor?.failed(this.source!, this.#backend!, this.#origin, error);
    if (error.cause instanceof NoBackendNetwork)
      return this.#respondWithError(503, error.cause.message, error);
    // The error contains cluster-internal addresses, so it is logged but not sent to the client.
    this.#respondWithError(
      status,
      status === 503 ? "the Service has no ready endpoints" : undefined,
      error,
    );
  }

  onComplete(bytes: number, error?: Error): void {
    const { telemetry, monitor } = this.#port;
    if (this.#origin && !error) monitor?.responded(this.source!, this.#backend!, this.#origin);
    telemetry.activeRequests--;
    telemetry.record(this, bytes, error);
  }

  accessLogFields(): Record<string, unknown> {
    // The query is left out: it often holds credentials.
    const { method = "", host = "", path = "" } = this.#attributes ?? {};
    return {
      client: this.#client.ip,
      method,
      host,
      path,
      ...(this.#origin && { endpoint: this.#origin.address }),
    };
  }

  #respondDirectly(fields: readonly string[]): undefined {
    this.#exchange.sendHeaders(this.rewriteResponseHeaders(fields), true);
    this.onComplete(0);
  }

  #respondWithError(status: number, detail?: string, error?: Error, headers = noFields): undefined {
    const text = `${status} ${reasonPhrases[status]}${detail ? `: ${detail}` : ""}`;
    const exchange = this.#exchange;
    if (this.#attributes?.grpc) {
      exchange.sendHeaders(
        [
          ":status",
          "200",
          "content-type",
          "application/grpc",
          "grpc-status",
          grpcCodes[status] ?? "14",
          "grpc-message",
          text,
        ],
        true,
      );
      this.status = status;
      return void this.onComplete(0, error);
    }
    const body = Buffer.from(`${text}\n`);
    // A request that could not be read has its method only in the fields.
    const isHead = (this.request.method || fieldValue(this.#fields, ":method")) === "HEAD";
    exchange.sendHeaders(
      this.rewriteResponseHeaders([
        ":status",
        String(status),
        "content-type",
        "text/plain; charset=utf-8",
        "content-length",
        String(body.length),
        ...headers,
      ]),
      isHead,
    );
    if (!isHead) exchange.sendData(body, true);
    this.onComplete(isHead ? 0 : body.length, error);
  }
}
