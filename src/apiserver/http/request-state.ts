// What the filters of the handler chain find out about a request, for later filters, the routes and
// the code that sends the response.
import { StatusError } from "../../api/status.ts";
import type { AuditRecord } from "../audit/mod.ts";
import type { SubscribeToRevocation } from "../auth/node-revocation.ts";
import type { WatchSource } from "../faults/delayed-reader.ts";
import type { RegisteredWatch } from "../faults/injector.ts";
import type { UserInfo } from "../model/request.ts";
import { WaitTracker } from "../model/waits.ts";
import type { ResourcePath } from "./path.ts";
import { Warnings } from "./warnings.ts";

export interface RequestInfo {
  /** Percent-decoded. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** Undefined for a non-resource URL. */
  readonly target: ResourcePath | undefined;
  readonly watch: boolean;
  /**
   * The path has the deprecated /watch/ prefix. Its verb is then "watch" for any method, and its
   * selectors do not count for authorization.
   */
  readonly isLegacyWatch: boolean;
  /**
   * The RBAC verb of a resource request. Undefined for a non-resource URL, and for a method that
   * has no verb.
   */
  readonly verb: string | undefined;
}

/**
 * What the caller wants: a response, an upgraded connection, or only to know who has sent the
 * request, or whether it would be allowed.
 */
export type Purpose = "response" | "upgrade" | "authentication" | "authorization";

const none: readonly string[] = [];

/** The fields are in the order in which the handler chain sets them. */
export class RequestState {
  purpose: Purpose = "response";
  /**
   * The only parse of the URL, or why it is malformed. The request is both routed and authorized
   * with it.
   */
  parsedUrl: RequestInfo | StatusError | undefined;
  /** Extra response headers, as alternating names and values. */
  responseHeaders: readonly string[] = none;
  auditId = "";
  /** Marks a long-running request (watch, log, proxy), which has no timeout. */
  longRunning = false;
  /** Milliseconds, from `?timeout=`. */
  requestedTimeout: number | undefined;
  /** When the client gets 504, as a value of `performance.now()`. */
  deadline: number | undefined;
  /** The client has got 504, but the later filters or the handler may still be running. */
  isTimedOut = false;
  /** The owner of the credentials. Undefined if they were rejected, and for in-process clients. */
  authenticatedUser: UserInfo | undefined;
  /**
   * Set if the client uses a node certificate, so that a long-running request can be ended when the
   * certificate is revoked.
   */
  subscribeToRevocation: SubscribeToRevocation | undefined;
  /** What authentication adds to the audit events. */
  tokenAnnotations: Readonly<Record<string, string>> | undefined;
  /** Set if the request is audited. */
  audit: AuditRecord | undefined;
  #user: UserInfo | undefined;
  /** On a test cluster, lets injected faults end and delay this watch. */
  registerWatchForFaults:
    | (<T>(
        source: WatchSource<T>,
        end: (error: StatusError | undefined) => void,
      ) => RegisteredWatch<T>)
    | undefined;
  readonly waitTracker = new WaitTracker();
  /** The request has passed flow control. */
  isAdmitted = false;
  /** The error that the response reports. */
  error: StatusError | undefined;
  /** Reports to the stall monitor that the thread is now working on this request. */
  markActive: (() => void) | undefined;
  /** Lets other lists share the items of this one while it is being sent. */
  listItems: object | undefined;
  /** An error response has them too. */
  readonly warnings = new Warnings();

  /** For the filters that precede `withRequestInfo`, which also see malformed URLs. */
  get requestInfoIfValid(): RequestInfo | undefined {
    return this.parsedUrl instanceof StatusError ? undefined : this.parsedUrl;
  }

  /** @throws StatusError with code 400 if the URL is malformed */
  get requestInfo(): RequestInfo {
    const { parsedUrl } = this;
    if (parsedUrl === undefined) throw new Error("the request has not entered the handler chain");
    if (parsedUrl instanceof StatusError) throw parsedUrl;
    return parsedUrl;
  }

  /**
   * The user that the request acts as: the authenticated one, until impersonation replaces it.
   * @throws Error before authentication
   */
  get user(): UserInfo {
    if (this.#user === undefined) throw new Error("the request has not been authenticated");
    return this.#user;
  }

  set user(user: UserInfo) {
    this.#user = user;
  }

  addResponseHeaders(fields: readonly string[]): void {
    this.responseHeaders = [...this.responseHeaders, ...fields];
  }
}
