// Creates a client from a URL and a token, with Web APIs alone.
import { roundIntegers } from "../api/codec/exact.ts";
import { apiVersion, type KubeObject } from "../api/object.ts";
import { checkArgument, checkOptions, type OptionRules } from "./check-arguments.ts";
import { Client } from "./client.ts";
import { GrpcWebTransport } from "./grpc-web.ts";
import { type SendRequest, statusErrorOf } from "./model/requests.ts";
import { CALLER_AUTHORIZATION } from "./pod-access.ts";
import { builtinCollections } from "./resources.ts";
import { printWarning, reportWarnings } from "./server-warnings.ts";

/** The options of `connect`. */
export interface WebConnectOptions {
  /** The URL of a kubun API server or of a proxy to it, such as `location.origin`. */
  baseUrl: string;
  /** A bearer token. A function is called before each request, so it can return a renewed token. */
  token?: string | (() => string | undefined | Promise<string | undefined>);
  /** The program's name, which is its field manager. Default "kubun-client". */
  name?: string;
  /** The namespace of calls that name none. Default "default". */
  namespace?: string;
  /** Sends the requests in place of the global `fetch`, such as the `fetch` of `createApp`. */
  fetch?: (request: Request) => Response | Promise<Response>;
  /** Gets each of the server's warnings. By default, each distinct one is printed once. */
  onWarning?(message: string): void;
}

const rules: OptionRules<WebConnectOptions> = {
  types: {
    baseUrl: "string",
    token: ["string", "function"],
    name: "string",
    namespace: "string",
    fetch: "function",
    onWarning: "function",
  },
  isClosed: true,
};

function senderFor(
  server: string,
  { token, fetch: customFetch, onWarning }: WebConnectOptions,
): SendRequest {
  return async ({ method, path, contentType, body, signal }) => {
    const headers = new Headers(contentType ? { "content-type": contentType } : {});
    const bearer = typeof token === "function" ? await token() : token;
    if (bearer) headers.set("authorization", `Bearer ${bearer.trim()}`);
    if (bearer && path.startsWith("/kubun."))
      headers.set(CALLER_AUTHORIZATION, headers.get("authorization")!);
    const init = { method, headers, body, signal };
    const response = await (customFetch
      ? customFetch(new Request(server + path, init))
      : // biome-ignore lint/style/noRestrictedGlobals: the runtime decides about proxies and TLS
        fetch(server + path, init));
    reportWarnings(response, onWarning ?? printWarning);
    if (!response.ok) throw await statusErrorOf(response);
    return response;
  };
}

/**
 * Keeps a custom resource's integers exact. The int64 fields of built-in kinds are numbers, and the
 * schemas that tell them from raw JSON are too large for a page.
 */
function convertBigInts(object: unknown): unknown {
  const isBuiltin = builtinCollections().some(
    (each) => apiVersion(each) === (object as KubeObject).apiVersion,
  );
  return isBuiltin ? roundIntegers(object) : object;
}

/**
 * Returns a client that calls a kubun cluster over gRPC-Web, from a browser, an edge worker, Deno,
 * Bun or Node.js. No connection is opened until the first request. With a kubeconfig, or for a
 * cluster other than kubun, use `Client.connect`.
 *
 * ```ts
 * const client = connect({ baseUrl: location.origin });
 * await client.in("apps/v1/Deployment", "default").patch("hello", { spec: { replicas: 5 } });
 * ```
 */
export function connect(options: WebConnectOptions): Client {
  checkOptions("connect", options, rules);
  checkArgument("connect", "baseUrl", options?.baseUrl, "string");
  const { baseUrl, name = "kubun-client", namespace } = options;
  if (!/^https?:\/\//.test(baseUrl))
    throw new TypeError(
      `connect: baseUrl must start with http:// or https://, as location.origin does: got ${JSON.stringify(baseUrl)}`,
    );
  const server = baseUrl.replace(/\/+$/, "");
  const closed = new AbortController();
  const send = senderFor(server, options);
  const transport = new GrpcWebTransport({
    server,
    send,
    signal: closed.signal,
    fieldManager: name,
    convertBigInts,
  });
  const client = new Client(transport, name, namespace, () => closed.abort());
  client.podAccess = transport;
  return client;
}
