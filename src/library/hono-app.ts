// The Hono app in front of an API server. It authenticates the admin, and removes the path at which
// it is mounted.
import { type Context, Hono } from "hono";
import { timingSafeEqual } from "hono/utils/buffer";
import { badRequest, StatusError, unauthorized } from "../api/status.ts";
import { bearerTokenOf } from "../apiserver/auth/authenticator.ts";
import type { ApiServer } from "../apiserver/mod.ts";
import type { UserInfo } from "../apiserver/model/request.ts";

/** A user that the program has authenticated. RBAC decides what the user may do. */
export interface AppUser {
  name: string;
  groups?: readonly string[];
  /** Further attributes, which admission policies see as `request.userInfo.extra`. */
  extra?: Record<string, string[]>;
}

/** The options of `createApp`. The cluster's service account tokens are always accepted. */
export interface AppOptions {
  /**
   * The admin's bearer token. With `false` and `user`, there is no admin. With `false` alone, every
   * request without a token is the admin's, so only use that where no network reaches the app, or
   * behind your own authentication.
   */
  token: string | false;
  /**
   * Returns the user of a request, such as one that your middleware has signed in, or undefined to
   * go by the request's token.
   */
  user?(context: Context): AppUser | undefined | Promise<AppUser | undefined>;
}

type Server = Pick<ApiServer, "fetch">;

const CLIENT_CLOSED_REQUEST = 499;

const adminUser: AppUser = { name: "kubernetes-admin", groups: ["system:masters"] };

/** The regular expression of a route parameter, as in "/:team{[^/]+}". */
const PARAMETER_REGEXP = /\{.*?\}(?=\/)/g;

const userInfoOf = ({ name, groups = [], extra }: AppUser): UserInfo => ({
  name,
  groups: [...groups, "system:authenticated"],
  ...(extra && { extra }),
});

/**
 * Returns undefined for a token that the API server has to verify. Throws 401 if a required token
 * is missing.
 */
async function authenticate(
  context: Context,
  { token, user }: AppOptions,
): Promise<AppUser | undefined> {
  const signedIn = await user?.(context);
  // The name is missing if `user` copies it from a session or a header that the request lacks.
  if (signedIn && !signedIn.name) throw unauthorized();
  if (signedIn) return signedIn;
  const presented = bearerTokenOf(context.req.header("authorization"));
  if (presented === undefined) {
    if (token === false && !user) return adminUser;
    throw unauthorized();
  }
  if (token !== false && (await timingSafeEqual(presented, token))) return adminUser;
  // Service account and bootstrap tokens have dots. Any other token must not start the cluster.
  if (!presented.includes(".")) throw unauthorized();
  return undefined;
}

/** What a router has matched: each handler with its route. */
type MatchResult = [matches: [[handler: unknown, route: { path: string }]][]];

/** The pattern of the matched route, which begins with the mount path. */
function routePathOf({ req }: Context): string {
  // The helper of hono/route reads a symbol of its own copy of Hono, and the parent app may come
  // from another copy.
  const [matches] = Object.getOwnPropertySymbols(Object.getPrototypeOf(req))
    .map((symbol): unknown => Reflect.get(req, symbol))
    .find(Array.isArray) as MatchResult;
  const [[, route]] = matches[req.routeIndex]!;
  return route.path;
}

/**
 * Splits the request's URL at the end of the mount path. It counts segments, because Hono's paths
 * are decoded and the target must not be.
 */
function splitUrl(context: Context): { prefix: string; target: string } {
  const { pathname, search } = new URL(context.req.url);
  const mountPattern = routePathOf(context).replace(/\*$/, "").replaceAll(PARAMETER_REGEXP, "");
  const depth = mountPattern.split("/").filter(Boolean).length;
  const prefix = pathname.split("/", depth + 1).join("/");
  return { prefix, target: (pathname.slice(prefix.length) || "/") + search };
}

function checkNoUpgrade(context: Context): void {
  if (/websocket|spdy/i.test(context.req.header("upgrade") ?? ""))
    throw badRequest(
      "kubun/web does not support WebSocket or SPDY, which exec, attach and port-forward need: use `kubun up --name NAME`",
    );
}

/**
 * @param start is called at the first request, because workerd allows no timers and no random
 *   numbers before that
 * @internal
 */
export function apiServerApp(start: () => Promise<Server>, options: AppOptions): Hono {
  const token: unknown = options?.token;
  if (token !== false && !(typeof token === "string" && /^[!-~]+$/.test(token)))
    throw new TypeError(
      "token must be the admin's bearer token, in ASCII without whitespace, or false to make every client the admin",
    );
  let server: Promise<Server> | undefined;
  return new Hono().all("*", async (context) => {
    const { prefix, target } = splitUrl(context);
    try {
      const user = await authenticate(context, options);
      checkNoUpgrade(context);
      server ??= start().catch((error: unknown) => {
        server = undefined;
        throw error;
      });
      // Hono keeps a copy of a body that a middleware has read.
      const request = context.req.raw.bodyUsed
        ? new Request(context.req.raw, { body: await context.req.arrayBuffer() })
        : context.req.raw;
      const response = await (await server).fetch(request, {
        target,
        user: user && userInfoOf(user),
      });
      const location = response.headers.get("location");
      if (location?.startsWith("/")) response.headers.set("location", prefix + location);
      return response;
    } catch (error) {
      // Hono would log a client's disconnect as an error.
      if (context.req.raw.signal.aborted)
        return new Response(null, { status: CLIENT_CLOSED_REQUEST });
      if (!(error instanceof StatusError)) throw error;
      return Response.json(error.status, { status: error.code });
    }
  });
}
