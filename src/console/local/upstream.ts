// Requests to the API server with the credentials of a kubeconfig.
import { readFileSync } from "node:fs";
import { type IncomingMessage, validateHeaderValue } from "node:http";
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

/** Builds the API server request for a browser's request. `overrides` adds or replaces headers. */
export type UpstreamRequestBuilder = (
  request: Pick<IncomingMessage, "method" | "url" | "headers">,
  overrides?: Record<string, string>,
) => RelayRequest;

/** Throws for a kubeconfig with a proxy-url. */
export function upstreamRequestBuilder(config: RestConfig): UpstreamRequestBuilder {
  if (config.proxyUrl)
    throw new Error(
      "the kubeconfig has a proxy-url, which the console does not support; use 'kubectl proxy'",
    );
  const { origin, pathname } = new URL(config.server);
  const { ca, cert, key, tokenFile, token, username, password = "", impersonate } = config;
  const tls = {
    ca,
    cert,
    key,
    serverName: config.tlsServerName,
    insecureSkipVerify: config.insecureSkipTlsVerify,
  };
  return ({ method = "GET", url, headers: requestHeaders }, overrides) => {
    const bearer = tokenFile ? readFileSync(tokenFile, "utf8").trim() : token;
    const basic =
      username === undefined
        ? undefined
        : `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
    const all = {
      ...Object.fromEntries(forwardedHeaders.map((name) => [name, requestHeaders[name]])),
      ...overrides,
      "user-agent": "kubun-console",
      authorization: bearer ? `Bearer ${bearer}` : basic,
      "impersonate-user": impersonate?.user,
      "impersonate-uid": impersonate?.uid,
      "impersonate-group": impersonate?.groups,
    };
    const headers = Object.entries(all).flatMap(([name, values]) =>
      [values || []].flat().map((value) => [name, value] as const),
    );
    for (const [name, value] of headers) validateHeaderValue(name, value);
    return { origin, tls, method, path: pathname.replace(/\/+$/, "") + url, headers };
  };
}
