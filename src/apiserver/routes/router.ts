// Passes the listener's lazy requests to a Hono app, which needs no Fetch API Request for them.
import type { Duplex } from "node:stream";
import { Hono } from "hono";
import { RegExpRouter } from "hono/router/reg-exp-router";
import type { ApiEnv, Purpose } from "../filters/context.ts";
import { errorResponse, handleError } from "../filters/panic-recovery.ts";
import type { Incoming } from "../http/incoming.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import type { Reply } from "../http/reply.ts";
import { parseRequestInfo } from "../http/request-info.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import type { Grant, UserInfo } from "../model/request.ts";
import { unknownPath } from "../verbs/api.ts";
import { grantOf } from "./grants.ts";
import { routePath } from "./route-path.ts";
import { answerUpgrade } from "./upgrades.ts";

/** An empty app that routes by {@link routePath}, and answers errors with a Status. */
export function createRouter(connect: Pick<ConnectHandler, "handles">): Hono<ApiEnv> {
  return new Hono<ApiEnv>({
    router: new RegExpRouter(),
    getPath: (_, options) => routePath(options!.env!, connect),
  })
    .onError(handleError)
    .notFound((c) => errorResponse(unknownPath(), c.env.incoming));
}

export function dispatch(
  router: Hono<ApiEnv>,
  incoming: Incoming,
  purpose: Purpose,
  inProcessUser?: UserInfo,
): Promise<Response> {
  // For HEAD, Hono would replace the Reply with a plain Response. `send` leaves out the body
  // instead.
  const request = { method: incoming.method === "HEAD" ? "GET" : incoming.method };
  return Promise.resolve(
    router.fetch(request as Request, {
      incoming,
      purpose,
      parsed: parseRequestInfo(incoming),
      inProcessUser,
    }),
  );
}

/** The ways into the handler chain. */
export class App {
  readonly metrics: ApiMetrics;
  readonly #chain: Hono<ApiEnv>;
  readonly #inProcess: Hono<ApiEnv>;

  constructor(chain: Hono<ApiEnv>, inProcess: Hono<ApiEnv>, metrics: ApiMetrics) {
    this.#chain = chain;
    this.#inProcess = inProcess;
    this.metrics = metrics;
  }

  /**
   * Answers a request; never rejects. The caller sends the response, and then calls
   * `incoming.done`.
   */
  fetch(incoming: Incoming): Promise<Response> {
    return dispatch(this.#chain, incoming, "response");
  }

  /** Answers a request to upgrade the connection; never rejects. */
  async upgrade(incoming: Incoming, socket: Duplex, head: Uint8Array): Promise<void> {
    const reply = await dispatch(this.#chain, incoming, "upgrade");
    await answerUpgrade(incoming, reply as Reply, socket, head);
  }

  /**
   * Authenticates, authorizes and audits a request without serving it. Rejects with a StatusError
   * unless the authorizer allows it.
   */
  async authorize(incoming: Incoming): Promise<Grant> {
    const response = await dispatch(this.#chain, incoming, "authorization");
    incoming.done();
    return grantOf(response);
  }

  /**
   * Answers a request of a client in this process, which is authorized but neither audited nor
   * limited.
   */
  fetchAs(user: UserInfo, incoming: Incoming): Promise<Response> {
    return dispatch(this.#inProcess, incoming, "response", user);
  }
}
