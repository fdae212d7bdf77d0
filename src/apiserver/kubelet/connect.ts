// Handles the pod subresources that a kubelet serves (log, exec, attach and portforward), and
// the proxy subresource of nodes, pods and services.

import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { lacksKubelet } from "../../api/rules/simulated.ts";
import {
  badRequest,
  internalError,
  methodNotAllowed,
  StatusError,
  serviceUnavailable,
} from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import { Buffer } from "../../platform/buffer.ts";
import { fieldValue, withoutFields } from "../../rpc/model/fields.ts";
import type { RelayRequest, RelayResponse } from "../../rpc/proxy/relay.ts";
import { forwardedHeaders, type HeaderList } from "../aggregation/headers.ts";
import { forwardRequest, forwardUpgrade, replyOf } from "../aggregation/relay.ts";
import type { Incoming } from "../http/incoming.ts";
import type { ResourcePath } from "../http/path.ts";
import { pipeBody, Reply, UpgradeReply } from "../http/reply.ts";
import type { RequestContext } from "../model/request.ts";
import { runAdmission } from "../registry/admit.ts";
import { simulatedLog } from "../simulated/logs.ts";
import type { Api } from "../verbs/api.ts";
import { getCoreObject, ProxyBackends } from "./backends.ts";
import type { KubeletClient } from "./client.ts";
import { withContentType } from "./content-type.ts";
import { type LinkRewriteContext, rewriteHtmlLinks, rewriteLink } from "./links.ts";
import {
  connectOptions,
  containerOf,
  type KubeletLocation,
  logQuery,
  podLocation,
} from "./location.ts";
import { isGlobalUnicast } from "./proxy-target.ts";

const streams = ["exec", "attach", "portforward"] as const;
type Stream = (typeof streams)[number];
const isStream = (name: string | undefined): name is Stream =>
  (streams as readonly (string | undefined)[]).includes(name);

/** Only the API server sets CORS headers, so those of backends are dropped. */
const corsHeaders = ["credentials", "headers", "methods", "origin"].map(
  (name) => `access-control-allow-${name}`,
);

/** The parts of kind names such as PodExecOptions. */
const optionKindPrefixes: Readonly<Record<string, string>> = {
  nodes: "Node",
  pods: "Pod",
  services: "Service",
};
const optionKindSuffixes: Readonly<Record<string, string>> = {
  exec: "Exec",
  attach: "Attach",
  portforward: "PortForward",
  proxy: "Proxy",
};

/**
 * The largest page whose links are rewritten. A pod controls its page's size, so a larger one is
 * forwarded unchanged.
 */
const MAX_REWRITTEN_PAGE = 3 * 1024 * 1024;

function linkRewriter(page: LinkRewriteContext): TransformStream<Uint8Array, Uint8Array> {
  const buffered: Uint8Array[] = [];
  let size = 0;
  return new TransformStream({
    transform(chunk, out) {
      buffered.push(chunk);
      size += chunk.length;
      if (size > MAX_REWRITTEN_PAGE) for (const part of buffered.splice(0)) out.enqueue(part);
    },
    flush(out) {
      if (buffered.length > 0)
        out.enqueue(Buffer.from(rewriteHtmlLinks(Buffer.concat(buffered).toString(), page)));
    },
  });
}

/** Rewrites a response's links to go through the proxy. */
function rewriteResponse(
  { status, headers: given, body }: RelayResponse,
  page: LinkRewriteContext,
  method: string,
): RelayResponse {
  const location = fieldValue(given, "location");
  const encoding = fieldValue(given, "content-encoding");
  const isHtml = /^\s*text\/html\s*(;|$)/i.test(fieldValue(given, "content-type") ?? "");
  const isPage =
    isHtml && !location && status !== 206 && (encoding === undefined || encoding === "gzip");
  const dropped = [
    ...corsHeaders,
    "location",
    ...(isPage ? ["content-length", "content-encoding"] : []),
  ];
  const headers = withoutFields(given, (name) => dropped.includes(name));
  // Sandbox the page into an opaque origin. In the API server's origin, its scripts could call the
  // API with the viewer's credentials.
  headers.push(
    "content-security-policy",
    "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads",
  );
  if (location) headers.push("location", rewriteLink(location, page));
  if (!isPage || method === "HEAD" || status === 204 || status === 304)
    return { status, headers, body };
  const plain = encoding
    ? body.pipeThrough(
        new DecompressionStream("gzip") as ReadableWritablePair<Uint8Array, Uint8Array>,
      )
    : body;
  return { status, headers, body: plain.pipeThrough(linkRewriter(page)) };
}

/**
 * Returns the headers to send to the proxy target. Accept-Encoding is limited to gzip, since HTML
 * is decoded here to rewrite links.
 */
function proxiedHeaders(incoming: Incoming): HeaderList {
  const acceptsGzip = /(^|,)\s*gzip\s*(,|$)/i.test(incoming.header("accept-encoding") ?? "");
  const kept = forwardedHeaders(incoming).filter(
    ([name]) => name !== "accept-encoding" && name !== "x-forwarded-uri",
  );
  return [
    ...kept,
    ...(acceptsGzip ? [["accept-encoding", "gzip"] as const] : []),
    ["x-forwarded-uri", splitTarget(incoming).rawPath],
  ];
}

/** A request's path as it was sent, and its query with the "?". */
function splitTarget({ target }: Incoming): { rawPath: string; query: string } {
  const at = target.indexOf("?");
  return at < 0
    ? { rawPath: target, query: "" }
    : { rawPath: target.slice(0, at), query: target.slice(at) };
}

const queryOf = (options: object): URLSearchParams =>
  new URLSearchParams(
    Object.entries(options).flatMap(([name, value]) => [value].flat().map((v) => [name, `${v}`])),
  );

export interface ConnectRequest {
  readonly incoming: Incoming;
  readonly context: RequestContext;
  readonly target: ResourcePath;
  readonly query: URLSearchParams;
}

export class ConnectHandler {
  readonly #api: Api;
  readonly #kubelets: KubeletClient;
  readonly #backends: ProxyBackends;

  /** @param isProxyableIp whether the proxy may connect to a pod IP */
  constructor(
    api: Api,
    kubelets: KubeletClient,
    isProxyableIp: (ip: string) => boolean = isGlobalUnicast,
  ) {
    this.#api = api;
    this.#kubelets = kubelets;
    this.#backends = new ProxyBackends(api.registry, isProxyableIp);
  }

  /** Whether the target is a connect subresource. */
  handles(target: ResourcePath): boolean {
    if (target.group !== "" || !target.name || !target.subresource) return false;
    if (target.subresource === "proxy")
      return ["nodes", "pods", "services"].includes(target.resource);
    if (target.proxyPath !== undefined) return false;
    return (
      target.resource === "pods" && (target.subresource === "log" || isStream(target.subresource))
    );
  }

  async handle(request: ConnectRequest): Promise<Response> {
    const { incoming, target, query } = request;
    await this.#authorize(request);
    if (target.subresource === "proxy") {
      await this.#admit(request, { path: target.proxyPath ?? "" });
      return this.#proxy(request);
    }
    if (isStream(target.subresource)) {
      await this.#authorizeStream(request);
      await this.#admit(request, connectOptions(target.subresource, query));
      await this.#pod(target);
      throw badRequest("Upgrade request required");
    }
    const options = logQuery(query, target.name!);
    const pod = await this.#pod(target);
    const container = containerOf(pod, query.get("container"));
    const node = await this.#nodeOf(pod);
    const headers = { "content-type": "text/plain", "cache-control": "no-cache, private" };
    if (node && lacksKubelet(node)) {
      const now = this.#api.registry.now();
      const log = simulatedLog(pod, container, options, now, () => this.#pod(target));
      return new Reply(200, headers, log);
    }
    const location = podLocation("log", pod, node, query, this.#api.registry.resources.settings);
    if (!location) return new Reply(204, { "cache-control": headers["cache-control"] });
    const response = await this.#kubelets.get(location, incoming.signal);
    const { body } = response;
    if (!body) return new Reply(200, headers, "");
    return new Reply(200, headers, (sink) => pipeBody(body, sink));
  }

  /**
   * Proxies an upgraded connection to the kubelet or the proxy target. Throws on errors before the
   * upgrade.
   */
  async upgrade(request: ConnectRequest): Promise<UpgradeReply> {
    const kind = request.target.subresource;
    await this.#authorize(request);
    if (kind === "proxy") return this.#proxyUpgrade(request);
    if (!isStream(kind)) throw badRequest("this subresource can't be upgraded");
    await this.#authorizeStream(request);
    const location = await this.#streamLocation(request, kind);
    return new UpgradeReply((upgrade) => this.#kubelets.upgrade(kind, location, upgrade));
  }

  /** A WebSocket uses GET, so without the gate the get verb is enough. */
  async #authorizeStream({ context, target }: ConnectRequest): Promise<void> {
    if (this.#api.registry.gates.enabled("AuthorizePodWebsocketUpgradeCreatePermission"))
      await this.#api.authorize(context, "create", target);
  }

  /** Admits a stream, and finds its kubelet. */
  async #streamLocation(request: ConnectRequest, kind: Stream): Promise<KubeletLocation> {
    const { target } = request;
    const sent = connectOptions(kind, request.query);
    const admitted = await this.#admit(request, sent);
    const query = deepEqual(admitted, sent) ? request.query : queryOf(admitted);
    const pod = await this.#pod(target);
    const location = podLocation(
      kind,
      pod,
      await this.#nodeOf(pod),
      query,
      this.#api.registry.resources.settings,
    );
    if (!location) throw badRequest(`pod ${target.name} does not have a host assigned`);
    return location;
  }

  async #proxyUpgrade(request: ConnectRequest): Promise<UpgradeReply> {
    const { incoming, target } = request;
    await this.#admit(request, { path: target.proxyPath ?? "" });
    const to = await this.#destination(request);
    const authority = incoming.header("host") ?? incoming.header(":authority") ?? to.authority;
    // The backend must see the method that was authorized.
    const { method } = incoming;
    if (method !== "GET" && method !== "POST")
      throw badRequest("an upgrade needs the method GET or POST");
    return forwardUpgrade(incoming, { ...to, authority, method });
  }

  /**
   * Rejects methods without a verb, such as lower-case ones, which a backend might treat as another
   * method.
   */
  async #authorize({ incoming, context, target }: ConnectRequest): Promise<void> {
    const { method, state } = incoming;
    const { verb } = state.requestInfo;
    // The empty verb matches only wildcard rules.
    await this.#api.authorize(context, verb ?? "", target);
    if (verb === undefined && method !== "OPTIONS") throw methodNotAllowed();
    if (method === "HEAD" && isStream(target.subresource)) throw methodNotAllowed();
  }

  /** Runs admission for a CONNECT operation, and returns the options as it left them. */
  async #admit({ context, target, query }: ConnectRequest, options: object): Promise<object> {
    if (query.has("dryRun")) throw badRequest("dryRun is not supported");
    const { resource: plural, subresource = "", name, namespace } = target;
    const bodyKind = {
      group: "",
      version: "v1",
      kind: `${optionKindPrefixes[plural]}${optionKindSuffixes[subresource]}Options`,
    };
    const { registry } = this.#api;
    const object = {
      kind: bodyKind.kind,
      apiVersion: "v1",
      ...options,
      metadata: { name, ...(namespace && { namespace }) },
    };
    const mutated = await runAdmission(registry, {
      operation: "connect",
      resource: registry.resources.mustFind("", "v1", plural),
      subresource,
      bodyKind,
      object,
      context,
    });
    const { kind: _, apiVersion: __, metadata: ___, ...admitted } = mutated;
    if (subresource === "proxy" && !deepEqual(admitted, options))
      throw internalError("admission changed the path of a proxy request, which is not supported");
    return admitted;
  }

  #pod({ namespace, name }: Target): Promise<core.Pod> {
    return getCoreObject(this.#api.registry, "pods", namespace, name!);
  }

  async #nodeOf({ spec: { nodeName } }: core.Pod): Promise<core.Node | undefined> {
    if (!nodeName) return undefined;
    return getCoreObject<core.Node>(this.#api.registry, "nodes", undefined, nodeName);
  }

  async #proxy(request: ConnectRequest): Promise<Response> {
    const { incoming, target } = request;
    const { rawPath, query } = splitTarget(incoming);
    const to = await this.#destination(request);
    // Relative links need the trailing slash.
    if (!target.proxyPath && !rawPath.endsWith("/") && ["GET", "HEAD"].includes(incoming.method))
      return new Reply(301, { location: `${rawPath}/${query}` });
    const prefix = rawPath.slice(0, rawPath.length - (target.proxyPath ?? "/").length);
    // As upstream, the backend sees the client's Host, from which it builds its own URLs.
    const host = incoming.header("host") ?? incoming.header(":authority") ?? to.authority;
    const page = { prefix, hosts: [host, to.authority] };
    try {
      return replyOf(
        await withContentType(
          rewriteResponse(
            await forwardRequest(incoming, { ...to, authority: host }),
            page,
            incoming.method,
          ),
        ),
      );
    } catch (error) {
      if (error instanceof StatusError || incoming.signal.aborted) throw error;
      throw serviceUnavailable(`error trying to reach service: ${(error as Error).message}`);
    }
  }

  /**
   * Resolves the destination of a proxy request. `authority` is always the real backend's host,
   * even if `origin` is a tunnel.
   */
  async #destination({
    incoming,
    target,
  }: ConnectRequest): Promise<Omit<RelayRequest, "method"> & { authority: string }> {
    const path = `${target.proxyPath ?? "/"}${splitTarget(incoming).query}`;
    const backend = await this.#backends.resolve(target);
    const { tunnels } = this.#api.registry.resources;
    const { url, tls } = backend.isKubelet
      ? await this.#kubelets.connectionInfo({ ...backend, path })
      : {
          url: (await tunnels.route(backend.node, backend.origin)) + path,
          tls: { insecureSkipVerify: true },
        };
    const { origin, pathname, search } = new URL(url);
    return {
      origin,
      tls,
      authority: new URL(backend.origin).host,
      path: pathname + search,
      headers: proxiedHeaders(incoming),
    };
  }
}
