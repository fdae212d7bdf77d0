// What the REST and gRPC-Web transports share: time limits, and the errors of HTTP responses.
import { type Status, StatusError } from "../../api/status.ts";
import { realClock } from "../../platform/time/clock.ts";

/** The default milliseconds for a request other than a watch or a log. */
export const REQUEST_TIMEOUT = 60_000;
/** How often a request is repeated when the server asks for that. */
export const MAX_RETRIES = 10;

export interface HttpRequest {
  method: "GET" | "POST";
  /** The path below the server's URL. */
  path: string;
  contentType?: string;
  body?: Uint8Array<ArrayBuffer>;
  signal: AbortSignal;
  /** Whether the response can stay open for hours. */
  isStream?: boolean;
}

/** Sends a request with the client's credentials. Throws StatusError for an HTTP error. */
export type SendRequest = (request: HttpRequest) => Promise<Response>;

/** Limits the time of requests. `AbortSignal.timeout` would keep Deno running after the last one. */
export class RequestDeadlines {
  readonly #closed: AbortSignal;
  readonly #running = new Set<AbortController>();

  /** @param closed aborts all requests */
  constructor(closed: AbortSignal) {
    this.#closed = closed;
    closed.addEventListener("abort", () => {
      for (const request of this.#running) request.abort();
    });
  }

  async run<T>(send: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.#closed.aborted) throw new DOMException("the client is closed", "AbortError");
    const request = new AbortController();
    const expire = (): void =>
      request.abort(new DOMException("The operation timed out.", "TimeoutError"));
    const timer = realClock.after(REQUEST_TIMEOUT, expire);
    this.#running.add(request);
    try {
      return await send(request.signal);
    } finally {
      timer.cancel();
      this.#running.delete(request);
    }
  }
}

/** The API server answers an unknown path with the page of Go's HTTP server, which client-go rewords. */
export const messageOf = (text: string): string =>
  text === "404 page not found" ? "the server could not find the requested resource" : text;

/** Returns the server's Status, or builds one from a proxy's response. */
export async function statusErrorOf(response: Response): Promise<StatusError> {
  const text = await response.text();
  try {
    const status = JSON.parse(text) as Status;
    if (status?.kind === "Status")
      return new StatusError({ ...status, code: status.code ?? response.status });
  } catch {
    // Not a Status: the text itself is the message.
  }
  return new StatusError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message:
      messageOf(text.trim()).slice(0, 2048) ||
      response.statusText ||
      `the server answered ${response.status}`,
    reason: reasons[response.status] ?? "Unknown",
    code: response.status,
  } as Status);
}

const reasons: Record<number, string> = {
  400: "BadRequest",
  401: "Unauthorized",
  403: "Forbidden",
  404: "NotFound",
  405: "MethodNotAllowed",
  406: "NotAcceptable",
  409: "Conflict",
  410: "Expired",
  415: "UnsupportedMediaType",
  422: "Invalid",
  429: "TooManyRequests",
  500: "InternalError",
  503: "ServiceUnavailable",
  504: "Timeout",
};
