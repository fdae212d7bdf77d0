// What the filters of the handler chain and the routes share through Hono's context.
import type { Context, MiddlewareHandler } from "hono";
import type { StatusError } from "../../api/status.ts";
import type { Incoming } from "../http/incoming.ts";
import type { RequestInfo } from "../http/request-info.ts";
import type { Warnings } from "../http/warnings.ts";
import type { UserInfo } from "../model/request.ts";

/**
 * What the caller wants: a response, an upgraded connection, or only to know whether the request
 * would be allowed.
 */
export type Purpose = "response" | "upgrade" | "authorization";

export interface ApiEnv {
  Bindings: {
    /** Read this in place of `c.req`, whose URL is not decoded as Go decodes it. */
    incoming: Incoming;
    purpose: Purpose;
    /**
     * The only parse of the URL, or why it is malformed. Both the route and the variable
     * `requestInfo` come from it.
     */
    parsed: RequestInfo | StatusError;
    inProcessUser: UserInfo | undefined;
  };
  /**
   * Each variable is set by one filter. The filters before that one find it unset if the request
   * has not come so far.
   */
  Variables: {
    auditId: string;
    requestInfo: RequestInfo;
    /** Milliseconds, from `?timeout=`. */
    requestedTimeout: number | undefined;
    /** The client has got 504, but the later filters or the handler may still be running. */
    isTimedOut: true | undefined;
    warnings: Warnings;
    /** The owner of the credentials. */
    authenticatedUser: UserInfo;
    /** The user that the request acts as, after impersonation. */
    user: UserInfo;
    /** The request has passed flow control. */
    isAdmitted: true | undefined;
  };
}

export type ApiContext = Context<ApiEnv>;
export type Filter = MiddlewareHandler<ApiEnv>;

/**
 * Sets the response. Assigning to `c.res` a second time would copy it into a plain Response, which
 * loses a Reply's payload.
 */
export function replaceResponse(c: ApiContext, response: Response): void {
  c.res = undefined;
  c.res = response;
}
