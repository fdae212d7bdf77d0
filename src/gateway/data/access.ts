// Decides whether a request may reach its backend, as nginx's access phase does: by address, by
// password, then by subrequest.

import { isUnknownClient } from "../../api/rules/unknown-client.ts";
import { HOST } from "../../rpc/http1/syntax.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { fieldValue, withoutFields } from "../../rpc/model/fields.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { forward } from "../../rpc/proxy/forward.ts";
import type { ProxyRequest } from "../../rpc/proxy/request.ts";
import type { Access, ExternalAuth } from "../model/table.ts";
import { redirectTo, type StepContext, toRequestTarget } from "./annotation-filters.ts";
import type { Balancer } from "./balancer.ts";
import { verifyBasic } from "./basic-auth.ts";
import { withCdnLoopHeader } from "./external.ts";
import { setHeaders } from "./filters.ts";
import { isInNetworks } from "./request.ts";
import { Subrequest } from "./subrequest.ts";

export interface AccessContext extends StepContext {
  readonly balancer: Balancer;
  /**
   * Sends a subrequest through the gateway's own routes. Undefined if this request is itself a
   * subrequest.
   */
  readonly routeSubrequest:
    | ((
        exchange: Exchange,
        scheme: "http" | "https",
        request: ProxyRequest,
      ) => StreamListener | undefined)
    | undefined;
  /** Set while a subrequest is in flight. */
  subrequest?: Subrequest;
  /** The values of Set-Cookie from the authentication server. */
  readonly cookies: string[];
}

export interface Denial {
  readonly status: number;
  readonly headers?: readonly string[];
  readonly error?: Error;
  readonly isClientUnknown?: boolean;
}

/**
 * Headers removed from the auth subrequest, which has no body. With a gRPC Content-Type, a denial
 * could come back as HTTP 200.
 */
const bodyHeaders = new Set(["content-length", "content-type", "upgrade", "te"]);

const valuesOf = (fields: readonly string[], name: string): string[] =>
  fields.filter((_, i) => i % 2 === 1 && fields[i - 1] === name);

function sendAuthSubrequest(
  auth: ExternalAuth,
  { variables, balancer, routeSubrequest }: AccessContext,
): Subrequest {
  const { scheme, authority, path, query, method, id, ip } = variables;
  const authHeaders = Object.entries({
    "x-original-url": `${scheme}://${authority}${path}${query}`,
    "x-original-uri": path + query,
    "x-original-method": method,
    "x-auth-request-redirect": auth.redirect(variables),
    "x-sent-from": "nginx-ingress-controller",
    "x-request-id": id,
    "x-scheme": scheme,
    "x-real-ip": ip,
  });
  const received = withoutFields(
    variables.headers,
    (name) => bodyHeaders.has(name) || name.includes("_"),
  );
  const headers = withCdnLoopHeader(setHeaders(received, authHeaders.flat()));
  if (!headers) throw new Error("the request is in a loop");
  const request = {
    method: auth.method,
    path: toRequestTarget(auth.path(variables)),
    authority: auth.authority(variables),
    headers,
  };
  if (!HOST.test(request.authority)) throw new Error("the host is not valid");
  if (!auth.backend) {
    if (!routeSubrequest) throw new Error("the route of an auth-url has an auth-url itself");
    return new Subrequest((exchange) => routeSubrequest(exchange, auth.scheme, request));
  }
  const pool = balancer.pool(auth.backend);
  return new Subrequest((exchange) =>
    forward(exchange, true, {
      request,
      http2: false,
      policy: {},
      bodyTimeout: 0,
      pickOrigin: (failed) => pool.pick(undefined, failed),
      rewriteResponseHeaders: (fields) => fields,
      fail: (_, error) => exchange.fail(error),
      onComplete() {},
    }),
  );
}

async function checkExternalAuth(
  auth: ExternalAuth,
  context: AccessContext,
): Promise<Denial | undefined> {
  context.subrequest = sendAuthSubrequest(auth, context);
  const head = await context.subrequest.head;
  const status = Number(head[1]);
  context.cookies.push(...valuesOf(head, "set-cookie"));
  if (status === 403) return { status };
  if (status === 401)
    return {
      status,
      headers: valuesOf(head, "www-authenticate").flatMap((value) => ["www-authenticate", value]),
    };
  if (status < 200 || status > 299) throw new Error(`unexpected status ${status}`);
  for (const name of auth.responseHeaders) {
    const value = valuesOf(head, name).join(", ");
    if (value) context.request.headers = setHeaders(context.request.headers, [name, value]);
  }
  return undefined;
}

async function checkPassword(
  { users, realm }: NonNullable<Access["basic"]>,
  { variables }: AccessContext,
): Promise<Denial | undefined> {
  const result = await verifyBasic(users, fieldValue(variables.headers, "authorization"));
  if (result === "busy") return { status: 429 };
  return result
    ? undefined
    : {
        status: 401,
        headers: ["www-authenticate", `Basic realm="${realm.replace(/["\\]/g, "\\$&")}"`],
      };
}

/**
 * Removes the Authorization header of basic auth, and client-supplied copies of the
 * auth-response-headers, which the backend trusts.
 */
function removeCredentials({ basic, external }: Access, request: ProxyRequest): void {
  const names = new Set(
    [...(external?.responseHeaders ?? []), ...(basic ? ["authorization"] : [])].map((name) =>
      name.replaceAll("_", "-"),
    ),
  );
  request.headers = withoutFields(request.headers, (name) => names.has(name.replaceAll("_", "-")));
}

function checkAddress({ deny = [], allow }: Access, ip: string): Denial | undefined {
  if (isUnknownClient(ip)) {
    const admitsAll = deny.length === 0 && (allow?.some(({ prefix }) => prefix === 0) ?? true);
    return admitsAll ? undefined : { status: 403, isClientUnknown: true };
  }
  const isDenied = isInNetworks(ip, deny) || (allow && !isInNetworks(ip, allow));
  return isDenied ? { status: 403 } : undefined;
}

async function check(access: Access, context: AccessContext): Promise<Denial | undefined> {
  const { allow, basic, external, satisfyAny } = access;
  const byAddress = checkAddress(access, context.variables.ip);
  const checks = [
    (byAddress || allow) && (async () => byAddress),
    basic && (() => checkPassword(basic, context)),
    external && (() => checkExternalAuth(external, context)),
  ];
  let denial: Denial | undefined;
  for (const next of checks) {
    if (!next) continue;
    const result = await next();
    if (satisfyAny ? !result : result) return result;
    // Prefer a 401 over a 403, because a 401 prompts the client for credentials.
    if (denial?.status !== 401) denial = result;
  }
  return denial;
}

/**
 * Resolves to undefined if the request is allowed. Modifies the request's headers in place. The
 * promise never rejects.
 */
export async function authorize(
  access: Access,
  context: AccessContext,
): Promise<Denial | undefined> {
  removeCredentials(access, context.request);
  const denial = await check(access, context).catch(
    (cause: Error): Denial => ({
      status: 500,
      error: new Error(`authentication subrequest: ${cause.message}`, { cause }),
    }),
  );
  const signIn = denial?.status === 401 && access.external?.signIn;
  return signIn
    ? { status: 302, headers: redirectTo(302, signIn(context.variables), context).slice(2) }
    : denial;
}
