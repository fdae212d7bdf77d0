// Requests to the API server with the credentials of a kubeconfig.

import { type IncomingMessage, validateHeaderValue } from "node:http";
import { credentialsOf, impersonationFields } from "../../client/credentials.ts";
import { Dialer } from "../../client/dialer.ts";
import type { RestConfig } from "../../client/http.ts";
import type { RelayRequest } from "../../rpc/proxy/relay.ts";

/**
 * Only these request headers are forwarded, so the browser cannot choose credentials or
 * impersonate.
 */
const forwardedHeaders = [
  "accept",
  "accept-encoding",
  "content-length",
  "content-type",
  "sec-websocket-key",
  "sec-websocket-version",
];

interface UpstreamRequest extends RelayRequest {
  /** Takes the response's status, so that rejected credentials are renewed. */
  answered(status: number): void;
}

/** Builds the API server request for a browser's request. `overrides` adds or replaces headers. */
export type UpstreamRequestBuilder = (
  request: Pick<IncomingMessage, "method" | "url" | "headers">,
  overrides?: Record<string, string>,
) => Promise<UpstreamRequest>;

export function upstreamRequestBuilder(config: RestConfig): UpstreamRequestBuilder {
  const dialer = config.proxyUrl ? new Dialer(config) : undefined;
  const { origin, pathname } = new URL(config.server);
  const { ca, cert, key } = config;
  const credentials = credentialsOf(config);
  const tls = {
    ca,
    cert,
    key,
    serverName: config.tlsServerName,
    insecureSkipVerify: config.insecureSkipTlsVerify,
  };
  return async ({ method = "GET", url, headers: requestHeaders }, overrides) => {
    const credential = await credentials.get();
    const all = {
      ...Object.fromEntries(forwardedHeaders.map((name) => [name, requestHeaders[name]])),
      ...overrides,
      "user-agent": "kubun-console",
      authorization: credential.authorization,
      ...impersonationFields(config),
    };
    const headers = Object.entries(all).flatMap(([name, values]) =>
      [values || []].flat().map((value) => [name, value] as const),
    );
    for (const [name, value] of headers) validateHeaderValue(name, value);
    const identity = { ...tls, ...credential.keyPair };
    return {
      origin,
      tls: identity,
      connect: dialer && (() => dialer.connect(identity)),
      method,
      path: pathname.replace(/\/+$/, "") + url,
      headers,
      answered(status) {
        if (status === 401) credentials.reject(credential);
      },
    };
  };
}
