// Calls conversion and admission webhooks, by URL or through a Service.

import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf, usablePort } from "../../api/rules/endpoint-slices.ts";
import { joinHostPort } from "../../api/rules/ip.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { HttpClient } from "../../platform/http/client.ts";
import { causeOfRequestError } from "../../platform/http/request-error.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { LocalWebhooks } from "../model/local-webhooks.ts";
import { responseErrorOf, withRetryAfter } from "../model/rest-call.ts";
import type { RequestSettings } from "../model/settings.ts";
import type { NodeTunnels } from "../model/tunnels.ts";
import type { WebhookCredentials } from "../model/webhook-credentials.ts";
import { replyAsJson } from "../offload/codec.ts";
import type { Resource } from "../registry/registry.ts";
import { objectKey } from "../storage/keys.ts";

/** A webhook's clientConfig. */
export interface WebhookAddress {
  readonly url?: string;
  readonly service?: {
    readonly namespace: string;
    readonly name: string;
    readonly path?: string;
    readonly port?: number;
  };
  /** Base64-encoded PEM. Defaults to the system's CAs. */
  readonly caBundle?: string;
}

/** Provides Services and EndpointSlices. */
export interface ServiceResolverSource {
  readonly tunnels?: Pick<NodeTunnels, "route">;
  readonly isOffline?: boolean;
  readonly settings?: RequestSettings | undefined;
  mustFind(group: string, version: string, plural: string): Pick<Resource, "watchCache">;
}

/** The address to connect to, and the name to verify in the certificate. */
export interface Endpoint {
  readonly origin: string;
  readonly serverName: string;
}

/**
 * Posts a review, and returns the body of the response.
 * @throws {Error} with upstream's message if the call fails
 */
export async function callWebhook(
  resources: ServiceResolverSource & {
    readonly webhookClient: HttpClient;
    readonly localWebhooks?: LocalWebhooks | undefined;
  },
  address: WebhookAddress,
  body: object,
  seconds: number,
  credentials?: WebhookCredentials,
): Promise<string> {
  const { url, service, caBundle = "" } = address;
  const webhookUrl =
    url ??
    `https://${service!.name}.${service!.namespace}.svc:${service!.port ?? 443}${withSlash(service!.path)}`;
  const ca = Buffer.from(caBundle, "base64").toString().trim();
  const errorPrefix = `Post "${webhookUrl}${webhookUrl.includes("?") ? "&" : "?"}timeout=${seconds}s"`;
  const local = service && resources.localWebhooks?.get(`${service.namespace}/${service.name}`);
  if (local) {
    const answer = local(withSlash(service.path), stringifyJson(body));
    return await unlessAborted(answer, AbortSignal.timeout(seconds * 1000)).catch(
      (error: Error) => {
        const why = error.name === "TimeoutError" ? "context deadline exceeded" : error.message;
        throw new Error(`${errorPrefix}: ${why}`);
      },
    );
  }
  const requestUrl = new URL(webhookUrl);
  requestUrl.searchParams.set("timeout", `${seconds}s`);
  const endpoint = service && (await resolveServiceEndpoint(resources, service));
  const tls = { ...tlsTrustOptions(ca), ...(endpoint ? { serverName: endpoint.serverName } : {}) };
  const signal = AbortSignal.timeout(seconds * 1000);
  const payload = stringifyJson(body);
  const post = async (): Promise<Response> => {
    const identity = credentials?.(requestUrl);
    const credential = identity && (await unlessAborted(identity.credentials.get(), signal));
    const response = await resources.webhookClient.fetch(requestUrl, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        accept: "application/json",
        ...identity?.headers,
        ...(credential?.authorization && { authorization: credential.authorization }),
      },
      body: payload,
      signal,
      tls: { ...tls, ...(identity?.keyPair ?? credential?.keyPair) },
      forUrl: ({ origin }) => (origin === requestUrl.origin ? { origin: endpoint?.origin } : {}),
    });
    if (credential && response.status === 401) identity.credentials.reject(credential);
    return response;
  };
  const response = await withRetryAfter(post, signal).catch((error: Error) => {
    const isTimeout = error.name === "TimeoutError";
    throw new Error(
      `${errorPrefix}: ${isTimeout ? "context deadline exceeded" : causeOfRequestError(error)}`,
    );
  });
  const text = await response.text().catch((error: Error) => {
    const why = error.name === "TimeoutError" ? "context deadline exceeded" : "unexpected EOF";
    throw new Error(`${errorPrefix}: unexpected error when reading response body: ${why}`, {
      cause: error,
    });
  });
  const failure = responseErrorOf(response, text);
  if (failure) throw failure;
  if (text === "") {
    const type = response.headers.get("content-type") ?? "application/json";
    throw new Error(
      `0-length response with status code: ${response.status} and content type: ${type}`,
    );
  }
  return replyAsJson(text);
}

const withSlash = (path = "/") => (path.startsWith("/") ? path : `/${path}`);

/**
 * A ready endpoint of a Service port.
 * @throws {Error} if no endpoint is ready
 */
export async function resolveServiceEndpoint(
  resources: ServiceResolverSource,
  { namespace, name, port = 443 }: NonNullable<WebhookAddress["service"]>,
): Promise<Endpoint> {
  const serverName = `${name}.${namespace}.svc`;
  if (resources.isOffline) throw new Error(`this API server does not connect to ${serverName}`);
  const found = resources.mustFind("", "v1", "services").watchCache.get(objectKey(namespace, name))
    ?.object as core.Service | undefined;
  if (!found) throw new Error(`service ${JSON.stringify(name)} not found`);
  const servicePort = found.spec.ports?.find((p) => p.port === port);
  if (found.spec.type === "ExternalName")
    return { origin: `https://${found.spec.externalName}:${port}`, serverName };
  if (!servicePort)
    throw new Error(`no service port ${port} found for service ${JSON.stringify(name)}`);
  if (resources.settings?.enableAggregatorRouting === false) {
    const { clusterIP } = found.spec;
    if (!clusterIP || clusterIP === "None")
      throw new Error('cannot route to service with ClusterIP "None"');
    return { origin: `https://${joinHostPort(clusterIP, port)}`, serverName };
  }
  const slices = resources
    .mustFind("discovery.k8s.io", "v1", "endpointslices")
    .watchCache.inNamespace(namespace);
  const origins = slices.flatMap(({ object }) => {
    const slice = object as discovery.EndpointSlice;
    const targetPort = usablePort(slice, servicePort.name);
    if (serviceKeyOf(slice) !== `${namespace}/${name}` || targetPort === undefined) return [];
    const ready = (slice.endpoints ?? []).filter((e) => e.conditions?.ready !== false);
    return ready.flatMap(({ addresses, nodeName }) =>
      addresses.slice(0, 1).map((ip) => ({
        nodeName,
        isPrimary: slice.addressType === found.spec.ipFamilies?.[0],
        origin: `https://${ip.includes(":") ? `[${ip}]` : ip}:${targetPort}`,
      })),
    );
  });
  if (origins.length === 0)
    throw new Error(`no endpoints available for service ${JSON.stringify(name)}`);
  // The server of a dual-stack Service need not listen on its second family.
  const primary = origins.filter(({ isPrimary }) => isPrimary);
  const candidates = primary.length > 0 ? primary : origins;
  const { nodeName, origin } = candidates[Math.floor(Math.random() * candidates.length)]!;
  return { origin: (await resources.tunnels?.route(nodeName, origin)) ?? origin, serverName };
}
