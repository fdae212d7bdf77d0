// Passes the listener's lazy requests to a Hono app as its `env`.
import type { Duplex } from "node:stream";
import { Hono } from "hono";
import { RegExpRouter } from "hono/router/reg-exp-router";
import { errorResponse, handleError } from "../filters/panic-recovery.ts";
import type { Incoming } from "../http/incoming.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import type { Reply } from "../http/reply.ts";
import { parseRequestInfo } from "../http/request-info.ts";
import type { Purpose } from "../http/request-state.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import type { Grant, UserInfo } from "../model/request.ts";
import { unknownPath } from "../verbs/served.ts";
import { grantOf } from "./grants.ts";
import { routePath } from "./route-path.ts";
import type { Routes } from "./routes.ts";
import { answerUpgrade } from "./upgrades.ts";

/** A Request for each method that a route can name, and one for all other methods. */
const requestsByMethod = new Map<string, Request>();
const routedMethods = new Set(["GET", "POST", "PUT", "PATCH", "DELETE"]);

/**
 * Hono takes the method to route by from a Request. Building one for each request would cost more
 * than the rest of the chain, so requests share them.
 */
function requestFor(method: string): Request {
  // For HEAD, Hono would replace the Reply with a plain Response. `send` leaves out the body
  // instead.
  if (method === "HEAD") return requestFor("GET");
  const routed = routedMethods.has(method) ? method : "OPTIONS";
  return requestsByMethod.getOrInsertComputed(
    routed,
    () => new Request("http://localhost/", { method: routed }),
  );
}

/** A Hono app that routes by {@link routePath}, and answers errors with a Status. */
export class Router {
  readonly #app: Hono<{ Bindings: Incoming }>;

  constructor(connect: Pick<ConnectHandler, "handles">) {
    this.#app = new Hono<{ Bindings: Incoming }>({
      router: new RegExpRouter(),
      getPath: (_, options) => routePath(options!.env!, connect),
    });
    this.#app.onError(handleError);
    this.#app.notFound((c) => errorResponse(unknownPath(), c.env));
  }

  /** For adding filters and routes, which run in the order in which they are added. */
  get routes(): Routes {
    return this.#app;
  }

  dispatch(incoming: Incoming, purpose: Purpose): Promise<Response> {
    incoming.state.purpose = purpose;
    incoming.state.parsedUrl = parseRequestInfo(incoming);
    return Promise.resolve(this.#app.fetch(requestFor(incoming.method), incoming));
  }
}

/** The ways into the handler chain. */
export class App {
  readonly metrics: ApiMetrics;
  /** Whether a request with an Upgrade header is one for {@link upgrade}. */
  readonly canUpgrade: (incoming: Incoming) => boolean;
  readonly #chain: Router;
  readonly #inProcess: Router;

  constructor(
    chain: Router,
    inProcess: Router,
    metrics: ApiMetrics,
    canUpgrade: App["canUpgrade"],
  ) {
    this.#chain = chain;
    this.#inProcess = inProcess;
    this.metrics = metrics;
    this.canUpgrade = canUpgrade;
  }

  /**
   * Answers a request; never rejects. The caller sends the response, and then calls
   * `incoming.done`.
   */
  fetch(incoming: Incoming): Promise<Response> {
    return this.#chain.dispatch(incoming, "response");
  }

  /** Answers a request to upgrade the connection; never rejects. */
  async upgrade(incoming: Incoming, socket: Duplex, head: Uint8Array): Promise<void> {
    const reply = await this.#chain.dispatch(incoming, "upgrade");
    await answerUpgrade(incoming, reply as Reply, socket, head);
  }

  /**
   * Authenticates, authorizes and audits a request without serving it. Rejects with a StatusError
   * unless the authorizer allows it.
   */
  async authorize(incoming: Incoming): Promise<Grant> {
    const response = await this.#chain.dispatch(incoming, "authorization");
    incoming.done();
    return grantOf(response);
  }

  /** Resolves with the name of the request's user, or with undefined for invalid credentials. */
  async authenticate(incoming: Incoming): Promise<string | undefined> {
    await this.#chain.dispatch(incoming, "authentication");
    incoming.done();
    return incoming.state.authenticatedUser?.name;
  }

  /**
   * Answers a request of a client in this process, which is authorized but neither audited nor
   * limited.
   */
  fetchAs(user: UserInfo, incoming: Incoming): Promise<Response> {
    incoming.state.user = user;
    return this.#inProcess.dispatch(incoming, "response");
  }
}
