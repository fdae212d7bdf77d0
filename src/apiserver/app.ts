// The handler chain (upstream's DefaultBuildHandlerChain): authentication, impersonation, flow control, authorization
// and routing (with Hono).

import type { Duplex } from "node:stream";
import { Hono } from "hono";
import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import { type ComponentInfo, enabledZPagePaths, renderZPage } from "../api/features/z-pages.ts";
import { internalError, StatusError, timeout, unauthorized } from "../api/status.ts";
import { HealthResults } from "../platform/health-results.ts";
import { logger } from "../platform/log.ts";
import { type Histogram, METRICS_CONTENT_TYPE } from "../platform/metrics.ts";
import { randomUUID } from "../platform/uuid.ts";
import { scrape } from "../rpc/prometheus/scrape.ts";
import { TUNNEL_PATH } from "../rpc/tunnel.ts";
import type { AggregationProxy } from "./aggregation/proxy.ts";
import type { Audit, AuditRecord } from "./audit/mod.ts";
import type { Authenticator } from "./auth/authenticator.ts";
import { Impersonation, passesAuthorization } from "./auth/impersonation.ts";
import type { NodeRevocation } from "./auth/node-revocation.ts";
import type { FlowController, ReleaseSeats } from "./fairness/fairness.ts";
import { estimateWork, oneSeat } from "./fairness/work-estimator.ts";
import type { FaultInjector } from "./faults/injector.ts";
import type { KubectlDeletions } from "./faults/kubectl-deletions.ts";
import type { DiscoveryDocuments } from "./http/documents.ts";
import { ErrorReply } from "./http/failure.ts";
import { injectFaults } from "./http/faults.ts";
import type { FrontProxy } from "./http/front-proxy.ts";
import { type HealthChecks, health } from "./http/health.ts";
import { parseImpersonationHeaders } from "./http/impersonation.ts";
import { type Incoming, sourceIPsOf } from "./http/incoming.ts";
import type { InFlight } from "./http/inflight.ts";
import { ApiMetrics } from "./http/metrics.ts";
import { documentPath, isLegacyWatchPath, type ResourcePath } from "./http/path.ts";
import { jsonReply, Reply, UpgradeReply } from "./http/reply.ts";
import { requestedTimeout, withRequestDeadline } from "./http/request-deadline.ts";
import { attributesOf, dryRunOf, isRead, labelsOf, parseRequestInfo, type RequestInfo, wantsWebSocket } from "./http/request-info.ts";
import { handleResource } from "./http/resources.ts";
import type { StallMonitor } from "./http/stalls.ts";
import { Warnings } from "./http/warnings.ts";
import type { ConnectHandler } from "./kubelet/connect.ts";
import { acceptTunnel, checkKubelet } from "./kubelet/tunnel-endpoint.ts";
import { type Attributes, anonymous, type Grant, impersonators, type UserInfo } from "./model/request.ts";
import type { StorageSizes } from "./storage/sizes.ts";
import { type Api, unknownPath } from "./verbs/api.ts";

const log = logger("kube-apiserver");

export interface AppOptions {
  api: Api;
  authenticator: Authenticator;
  revocation: NodeRevocation;
  frontProxy?: FrontProxy | undefined;
  /** Whether requests without credentials are served as system:anonymous. */
  allowsAnonymous: (path: string) => boolean;
  inflight: InFlight;
  /** API Priority and Fairness. Without it, only `inflight` limits requests. */
  fairness: FlowController | undefined;
  health: HealthChecks;
  documents: DiscoveryDocuments;
  metrics: { countObjects: boolean; sizes: StorageSizes };
  stalls: StallMonitor;
  /** Absent unless the cluster was started for testing. */
  faults?: FaultInjector | undefined;
  kubectlDeletions?: KubectlDeletions | undefined;
  connect: ConnectHandler;
  aggregation: AggregationProxy;
  /** The optional components that have their own metrics. */
  metricsSources: readonly ({ metrics(): string } | undefined)[];
  /** Undefined if auditing is off. */
  audit: Audit | undefined;
  componentInfo: ComponentInfo;
}

interface RoutedRequest extends RequestInfo {
  incoming: Incoming;
  user: UserInfo;
}

type Env = { Bindings: RoutedRequest };

export class App {
  readonly #options: AppOptions;
  readonly #hono: Hono<Env>;
  readonly #impersonation: Impersonation;
  readonly metrics = new ApiMetrics();
  readonly #nativeHistograms: readonly Histogram[] | undefined;

  constructor(options: AppOptions) {
    this.#options = options;
    const { api } = options;
    this.#impersonation = new Impersonation(
      (attributes) => api.authorizeAttributes(attributes),
      api.registry.gates.enabled("ConstrainedImpersonation"),
    );
    this.#nativeHistograms = enableNativeHistograms(
      api.registry.gates,
      this.metrics,
      options.fairness?.metrics,
      api.registry.metrics.queues,
    );
    this.#hono = this.#routes();
    api.registry.resources.onChange((removed) => {
      if (!removed) return;
      const { group, version, plural: resource } = removed;
      this.metrics.deleteResourceSeries({ group, version, resource });
      options.stalls.deleteResourceSeries({ group, resource });
    });
  }

  /** Handles a request of an already authenticated user. */
  async fetchAs(user: UserInfo, incoming: Incoming): Promise<Response> {
    return this.#dispatch(incoming, user, parseRequestInfo(incoming), false);
  }

  /** Answers a request; never rejects. */
  fetch(incoming: Incoming): Promise<Response> {
    return this.#serve(incoming, false);
  }

  /** Answers a request to upgrade the connection; never rejects. */
  async upgrade(incoming: Incoming, socket: Duplex, head: Uint8Array): Promise<void> {
    const { rejectUpgrade } = await import("../rpc/remotecommand/mod.ts");
    const upgrade = { request: incoming.nodeRequest, socket, head };
    const refuseWith = ({ code, headerFields, payload }: Reply) =>
      rejectUpgrade(upgrade, code, String(payload), { "Content-Type": String(headerFields["content-type"]) });
    const reply = (await this.#serve(incoming, true)) as Reply;
    if (incoming.subscribeToRevocation && !socket.destroyed)
      socket.once(
        "close",
        incoming.subscribeToRevocation(() => socket.destroy()),
      );
    try {
      if (reply instanceof UpgradeReply) await reply.session(upgrade);
      else if (socket.writable) refuseWith(reply);
    } catch (error) {
      const errorReply = errorResponse(error, incoming);
      if (socket.writable) refuseWith(errorReply);
    }
    incoming.onDone?.(0);
  }

  /** Authenticates, authorizes and audits a request without serving it. Rejects with a StatusError unless the authorizer allows it. */
  async authorize(incoming: Incoming): Promise<Grant> {
    const { api } = this.#options;
    const requestInfo = parseRequestInfo(incoming);
    let code = 200;
    try {
      const authenticatedUser = await this.#authenticateAndAudit(incoming, requestInfo);
      const attributes = attributesOf(requestInfo, incoming.method, await this.#impersonate(incoming, requestInfo, authenticatedUser));
      await api.authorizeAttributes(attributes, incoming.audit);
      const requestedUser = parseImpersonationHeaders(incoming);
      const check = async (otherAttributes: Attributes): Promise<void> => {
        if (requestedUser) await this.#impersonation.authorize({ ...otherAttributes, user: authenticatedUser }, requestedUser);
        await api.authorizeAttributes(otherAttributes);
      };
      return { user: attributes.user, covers: (resource) => passesAuthorization(check, { ...attributes, resource }) };
    } catch (error) {
      code = errorResponse(error, incoming).code;
      throw error;
    } finally {
      incoming.audit?.logResponseCode(code);
      incoming.audit?.emitStage("ResponseComplete");
    }
  }

  /** Runs the full handler chain for a request that arrived over the network. */
  async #serve(incoming: Incoming, isUpgrade: boolean): Promise<Response> {
    const started = performance.now();
    const { inflight, connect, aggregation, stalls } = this.#options;
    let requestInfo: RequestInfo | undefined;
    let release: (() => void) | undefined;
    let reply: Response;
    try {
      requestInfo = parseRequestInfo(incoming);
      const { target, watch } = requestInfo;
      incoming.longRunning =
        isUpgrade || watch || (target !== undefined && connect.handles(target)) || aggregation.isLongRunning(requestInfo);
      const authenticatedUser = await this.#authenticateAndAudit(incoming, requestInfo);
      const user = await this.#impersonate(incoming, requestInfo, authenticatedUser);
      this.#options.kubectlDeletions?.observe(incoming.method, target, incoming.header("user-agent"));
      const dropResponse = this.#options.faults && (await injectFaults(this.#options.faults, incoming, requestInfo, user));
      if (!incoming.longRunning) release = inflight.acquire(!isRead(incoming.method));
      const seats = this.#options.fairness && this.#acquireSeats(this.#options.fairness, incoming, requestInfo, user);
      if (seats) {
        const releaseInflight = release;
        const done = seats instanceof Promise ? await incoming.waitTracker.track(seats) : seats;
        release = () => {
          releaseInflight?.();
          done();
        };
      }
      const limit = incoming.longRunning ? undefined : requestedTimeout(requestInfo.query);
      const cause = () => ({ labels: labelsOf(incoming, this.#infoIfServed(requestInfo)), path: requestInfo!.path, user: user.name });
      incoming.markActive = () => stalls.mark(cause);
      incoming.markActive();
      reply = await withRequestDeadline(limit, this.#dispatch(incoming, user, requestInfo, isUpgrade));
      if (dropResponse && reply.ok) await dropResponse();
    } catch (error) {
      reply = errorResponse(error, incoming);
      // Handlers return their errors as responses, so a thrown 429 or 504 comes from load shedding or the request timeout.
      if (error instanceof StatusError && (error.code === 429 || error.code === 504))
        this.metrics.recordTermination(labelsOf(incoming, this.#infoIfServed(requestInfo)), error.code);
    }
    const plain = reply;
    // Fall back to JSON if the Status cannot be encoded as protobuf, which can happen with a Status from a webhook.
    if (plain instanceof ErrorReply && requestInfo && !isUpgrade)
      reply = await plain.inNegotiatedFormat(incoming, requestInfo).catch(() => plain);
    stalls.mark(undefined);
    // A long-running request holds its seats only during initialization.
    if (incoming.longRunning) release?.();
    const code = reply instanceof Reply ? reply.code : reply.status;
    const { audit } = incoming;
    if (audit) reply = auditResponse(audit, incoming.longRunning, code, reply);
    else incoming.responseHeaders = [...incoming.responseHeaders, "audit-id", incoming.header("audit-id") || randomUUID()];
    const labels = labelsOf(incoming, this.#infoIfServed(requestInfo));
    if (requestInfo?.target && labels.resource && this.#options.api.kind(requestInfo.target)?.deprecated)
      this.metrics.recordDeprecatedRequest(labels);
    const onFinish = incoming.longRunning ? this.metrics.trackLongRunning(labels) : release;
    incoming.onDone = (bytes) => {
      onFinish?.();
      audit?.emitStage("ResponseComplete");
      // The resource's CRD may have been deleted during the request.
      const finalLabels = this.#infoIfServed(requestInfo) ? labels : labelsOf(incoming, undefined);
      this.metrics.observe(
        finalLabels,
        code,
        (performance.now() - started) / 1000,
        bytes,
        incoming.waitTracker.seconds,
        dryRunOf(requestInfo),
      );
    };
    return reply;
  }

  /** Waits for flow control. Long-running requests other than watches are exempt. */
  #acquireSeats(
    fairness: FlowController,
    incoming: Incoming,
    requestInfo: RequestInfo,
    user: UserInfo,
  ): ReleaseSeats | Promise<ReleaseSeats> | undefined {
    if (incoming.longRunning && !requestInfo.watch) return undefined;
    const attributes = attributesOf(requestInfo, incoming.method, user);
    const flow = fairness.classify(attributes);
    incoming.responseHeaders = incoming.responseHeaders.length > 0 ? [...incoming.responseHeaders, ...flow.headers] : flow.headers;
    const { target, query } = requestInfo;
    const resource = target && this.#options.api.registry.resources.find(target.group, target.version, target.resource);
    const { seats, additionalLatency } = resource
      ? estimateWork(attributes.verb, query, resource.watchCache.size, resource.watchers.size)
      : oneSeat;
    return fairness.acquire(flow, attributes, seats, additionalLatency);
  }

  /** Routes a request. Non-resource URLs are authorized here; resources are authorized in `Api`, which in-process clients also call. */
  async #dispatch(incoming: Incoming, user: UserInfo, requestInfo: RequestInfo, isUpgrade: boolean): Promise<Response> {
    if (!requestInfo.target)
      await this.#options.api.authorizeAttributes({ user, verb: incoming.method.toLowerCase(), path: requestInfo.path }, incoming.audit);
    return isUpgrade ? this.#routeUpgrade(incoming, user, requestInfo) : this.#route(incoming, user, requestInfo);
  }

  /** The response to a request that timed out. */
  timeoutResponse(incoming: Incoming): Response {
    const reply = errorResponse(timeout("request did not complete within the allotted timeout"), incoming);
    this.metrics.recordTermination(labelsOf(incoming, this.#infoIfServed(parseRequestInfo(incoming))), reply.code);
    return incoming.audit ? auditResponse(incoming.audit, false, reply.code, reply) : reply;
  }

  #route(incoming: Incoming, user: UserInfo, requestInfo: RequestInfo): Response | Promise<Response> {
    const { aggregation } = this.#options;
    const server = aggregation.apiServiceForPath(requestInfo.path);
    if (server) return aggregation.handle(server, { incoming, user, ...requestInfo });
    const peer = aggregation.peerOf(incoming, requestInfo);
    if (peer) return aggregation.proxyToPeer(peer, { incoming, user, ...requestInfo });
    if (requestInfo.target) return this.#serveResource(requestInfo.target, { incoming, user, ...requestInfo });
    // For HEAD, Hono would replace the Reply with a plain Response and lose its fields.
    const request = incoming.method === "HEAD" ? { method: "GET", url: incoming.url } : incoming;
    return this.#hono.fetch(request as Request, { incoming, user, ...requestInfo });
  }

  /** The request info, or undefined if its resource is not served. */
  #infoIfServed(requestInfo: RequestInfo | undefined): RequestInfo | undefined {
    return requestInfo?.target && !this.#options.api.serves(requestInfo.target) ? undefined : requestInfo;
  }

  async #routeUpgrade(incoming: Incoming, user: UserInfo, requestInfo: RequestInfo): Promise<Response> {
    const { aggregation, connect } = this.#options;
    const { target, query } = requestInfo;
    const server = aggregation.apiServiceForPath(requestInfo.path);
    if (server) return aggregation.upgrade(server, { incoming, user, ...requestInfo });
    const peer = aggregation.peerOf(incoming, requestInfo);
    if (peer) return aggregation.proxyUpgradeToPeer(peer, { incoming, user, ...requestInfo });
    if (requestInfo.path === TUNNEL_PATH) return acceptTunnel(this.#options.api.registry.resources, user);
    if (wantsWebSocket(incoming, requestInfo)) {
      const reply = await this.#route(incoming, user, requestInfo);
      if (!(reply instanceof Reply) || typeof reply.payload !== "function") return reply;
      return new UpgradeReply(async ({ socket, head }) =>
        (await import("./http/websocket.ts")).streamOverWebSocket(incoming, socket, head, reply),
      );
    }
    if (!target || !connect.handles(target)) throw unknownPath();
    return connect.upgrade({ incoming, context: { user, audit: incoming.audit }, target, query });
  }

  async #authenticateAndAudit(incoming: Incoming, requestInfo: RequestInfo): Promise<UserInfo> {
    const { audit } = this.#options;
    const authenticatedUser = await this.#authenticate(incoming, requestInfo).catch((error: unknown) => {
      // Audit the failed authentication.
      if (audit) incoming.audit = this.#beginAudit(audit, incoming, requestInfo, undefined);
      throw error;
    });
    if (audit) {
      incoming.audit = this.#beginAudit(audit, incoming, requestInfo, authenticatedUser);
      const audited = incoming.audit && audit.waitForDelivery(incoming.audit);
      if (audited) await audited;
    }
    return authenticatedUser;
  }

  async #impersonate(incoming: Incoming, requestInfo: RequestInfo, authenticatedUser: UserInfo): Promise<UserInfo> {
    const requestedUser = parseImpersonationHeaders(incoming);
    if (!requestedUser) return authenticatedUser;
    const { user, constraint } = await this.#impersonation.authorize(
      attributesOf(requestInfo, incoming.method, authenticatedUser),
      requestedUser,
    );
    incoming.audit?.logImpersonatedUser(user, constraint);
    impersonators.set(user, authenticatedUser.name);
    return user;
  }

  async #authenticate(incoming: Incoming, { path, target }: RequestInfo): Promise<UserInfo> {
    if (incoming.preauthenticatedUser) return incoming.preauthenticatedUser;
    const proxyUser = this.#options.frontProxy?.authenticate(incoming);
    if (proxyUser) return proxyUser;
    const authenticatedUser = await this.#options.authenticator.authenticate({
      certificate: incoming.certificate,
      certificateError: incoming.certificateError,
      authorization: incoming.header("authorization"),
    });
    if (incoming.certificate) {
      this.metrics.observeClientCertificate(incoming.certificate);
      const resourceRead = isRead(incoming.method) ? target?.resource : undefined;
      incoming.subscribeToRevocation = this.#options.revocation.check(authenticatedUser, incoming.certificate, resourceRead);
    }
    if (authenticatedUser === anonymous && !this.#options.allowsAnonymous(path)) throw unauthorized();
    return authenticatedUser;
  }

  #beginAudit(audit: Audit, incoming: Incoming, requestInfo: RequestInfo, user: UserInfo | undefined): AuditRecord | undefined {
    return audit.begin({
      id: incoming.header("audit-id") || randomUUID(),
      attributes: attributesOf(requestInfo, incoming.method, user ?? noUser),
      uri: incoming.target,
      userAgent: incoming.header("user-agent") ?? "",
      sourceIPs: sourceIPsOf(incoming),
      isUnauthenticated: !user,
    });
  }

  #routes(): Hono<Env> {
    const { documents } = this.#options;
    const app = new Hono<Env>({ getPath: (_, bound) => documentPath((bound!.env as RequestInfo).path) });
    const orNotFound = (reply: Reply | undefined): Reply => {
      if (!reply) throw unknownPath();
      return reply;
    };
    const results = new HealthResults();
    for (const path of ["healthz", "livez", "readyz"]) {
      app.get(`/${path}`, async (c) => orNotFound(await health(c.env.path, c.env.query, this.#options.health, results)));
      app.get(`/${path}/:check`, async (c) => orNotFound(await health(c.env.path, c.env.query, this.#options.health, results)));
    }
    app.get(TUNNEL_PATH, (c) => checkKubelet(this.#options.api.registry.resources, c.env.user));
    // The calls of proto/kubun/test are authorized and audited as requests for these paths.
    app.on(["GET", "POST"], ["/testing/clock", "/testing/faults"], () => jsonReply(200, { enabled: this.#options.faults !== undefined }));
    const { componentInfo } = this.#options;
    for (const path of enabledZPagePaths(componentInfo.gates))
      app.get(path, async (c) => {
        const { status, headers, body } = await renderZPage(componentInfo, path, c.env.incoming.header("accept"));
        return new Reply(status, headers, body);
      });
    app.get("/version", () => documents.version());
    app.get("/metrics", async (c) => {
      const { type, body } = await scrape(
        { text: () => this.#metricsText(), native: this.#nativeHistograms },
        c.env.incoming.header("accept"),
      );
      return new Reply(200, { "content-type": type }, body);
    });
    app.get("/metrics/slis", () => new Reply(200, prometheus, results.text()));
    app.get("/.well-known/openid-configuration", () => documents.openid());
    app.get("/openid/v1/jwks", () => documents.jwks());
    app.get("/openapi/v2", (c) => documents.openapiV2(c.env.incoming));
    app.get("/openapi/v3", async (c) => orNotFound(await documents.openapiV3("", c.env.query, c.env.incoming)));
    app.get("/openapi/v3/*", async (c) =>
      orNotFound(await documents.openapiV3(c.env.path.slice("/openapi/v3/".length), c.env.query, c.env.incoming)),
    );
    app.get("/", () => jsonReply(200, { paths: this.#paths() }));
    app.get("/api", (c) => documents.root("api", c.env.incoming));
    app.get("/apis", (c) => documents.root("apis", c.env.incoming));
    app.get("/api/:version", async (c) => orNotFound(await documents.resources("", c.req.param("version"), c.env.incoming)));
    app.get("/apis/:group", async (c) => orNotFound(await documents.group(c.req.param("group"), c.env.incoming)));
    app.get("/apis/:group/:version", async (c) =>
      orNotFound(await documents.resources(c.req.param("group"), c.req.param("version"), c.env.incoming)),
    );
    for (const path of ["/api/*", "/apis/*"]) app.all(path, (c) => errorResponse(unknownPath(), c.env.incoming));
    app.onError((error, c) => errorResponse(error, c.env.incoming));
    app.notFound((c) => errorResponse(unknownPath(), c.env.incoming));
    return app;
  }

  /** The fast path for resource requests, which bypasses the router. */
  async #serveResource(target: ResourcePath, { incoming, user, query, path }: RoutedRequest): Promise<Response> {
    const { api, connect } = this.#options;
    const warnings = new Warnings();
    try {
      // Another API server may already have reported the CRD as established.
      if (!api.kind(target)) await api.whenServed(target);
      if (connect.handles(target)) return await connect.handle({ incoming, context: { user, audit: incoming.audit }, target, query });
      return await handleResource(api, { incoming, user, target, query, isLegacyWatch: isLegacyWatchPath(path) }, warnings);
    } catch (error) {
      return errorResponse(error, incoming, warnings);
    }
  }

  #paths(): string[] {
    const versions = this.#options.documents.discovery
      .groupVersions()
      .map((gv) => (gv.group ? `/apis/${gv.group}/${gv.version}` : `/api/${gv.version}`));
    const groups = versions.filter((p) => p.startsWith("/apis/")).map((p) => p.slice(0, p.lastIndexOf("/")));
    const fixed = [
      "/.well-known/openid-configuration",
      "/api",
      "/apis",
      "/healthz",
      "/livez",
      "/metrics",
      "/metrics/slis",
      "/openapi/v2",
      "/openapi/v3",
      "/openid/v1/jwks",
      "/readyz",
      "/version",
    ];
    return [...new Set([...fixed, ...enabledZPagePaths(this.#options.api.registry.gates), ...groups, ...versions])].sort();
  }

  #metricsText(): string {
    const objects = new Map<string, number>();
    const { countObjects, sizes } = this.#options.metrics;
    if (countObjects)
      for (const { info, storageKind, watchCache } of this.#options.api.registry.resources.all())
        if (info === storageKind) objects.set(info.group ? `${info.plural}.${info.group}` : info.plural, watchCache.size);
    return (
      this.metrics.text(this.#options.inflight, objects, sizes.all()) +
      (this.#options.audit?.metrics() ?? "") +
      (this.#options.fairness?.metrics.text(this.#options.fairness.levels) ?? "") +
      componentMetrics(this.#options.api.registry.gates) +
      this.#options.api.registry.metrics.text() +
      this.#options.aggregation.metrics() +
      this.#options.stalls.metrics() +
      this.#options.metricsSources.map((part) => part?.metrics() ?? "").join("")
    );
  }
}

const prometheus = { "content-type": METRICS_CONTENT_TYPE };
const noUser: UserInfo = { name: "", groups: [] };

/** Audits a response that is about to be sent. A long-running request is audited again when it ends. */
function auditResponse(audit: AuditRecord, isLongRunning: boolean, code: number, reply: Response): Response {
  audit.logResponseCode(code);
  if (isLongRunning || audit.isUnauthenticated) audit.emitStage("ResponseStarted");
  if (!isLongRunning) audit.emitStage("ResponseComplete");
  if (reply instanceof UpgradeReply) return reply;
  if (reply instanceof Reply) return new Reply(reply.code, { ...reply.headerFields, "audit-id": audit.id }, reply.payload);
  const headers = new Headers(reply.headers);
  headers.set("audit-id", audit.id);
  return new Response(reply.body, { status: reply.status, headers });
}

/** Converts an error to a Status response. */
function errorResponse(error: unknown, incoming: Incoming, warnings?: Warnings): Reply {
  let status: StatusError;
  if (error instanceof StatusError) status = error;
  else {
    // Errors after a client disconnect are not logged.
    if (!incoming.bodyReader.disconnected) log.error("Failed to handle request", error, { path: incoming.target });
    status = internalError(error instanceof Error ? error.message : String(error));
  }
  incoming.audit?.logResponseStatus(status.status);
  incoming.audit?.logResponseObject(JSON.stringify(status.status));
  const retry = status.status.details?.retryAfterSeconds;
  return new ErrorReply(
    status.code,
    {
      "content-type": "application/json",
      "cache-control": "no-cache, private",
      ...warnings?.headerFields,
      ...(retry ? { "retry-after": String(retry) } : {}),
      ...(status.code === 401 ? { "www-authenticate": 'Bearer realm="kubernetes-master"' } : {}),
    },
    status.status,
  );
}
