// Gives the errors of outgoing requests their target and cause, in the words of Go's net/http.

import { connectionFailure } from "./connection-failure.ts";
import { isSilence, SILENCE } from "./silence.ts";

/** The errors that `requestError` has made, with the part of their message after the URL. */
const causes = new WeakMap<Error, string>();

/** The message of an error without its URL, for a caller that has another name for the target. */
export const causeOfRequestError = (error: Error): string => causes.get(error) ?? error.message;

/** How a request reaches its URL, if not directly. */
interface Route {
  unix?: string | undefined;
  tls?: { serverName?: string | undefined } | undefined;
}

function describe(error: Error, url: URL, { unix, tls }: Route): string {
  if (error.name === "TimeoutError") return "the request timed out";
  if (isSilence(error)) return SILENCE;
  // The verifier's message says more than its code.
  if (error.message.startsWith("tls: ")) return error.message;
  const code = String((error as { code?: unknown }).code);
  if (unix) return `dial unix ${unix}: ${code === "ENOENT" ? "no such file or directory" : code}`;
  const host = `${url.hostname}:${url.port || (url.protocol === "https:" ? 443 : 80)}`;
  const hostname = (code.startsWith("ERR_TLS") && tls?.serverName) || url.hostname;
  return connectionFailure(code, { host, hostname }) ?? error.message;
}

/**
 * Returns an error like `Get "https://10.0.0.1:6443/api": dial tcp 10.0.0.1:6443: connect:
 * connection refused`, with the class, name and code of the given one. An abort stays as it is.
 */
export function requestError(
  method: string,
  target: string | URL,
  error: unknown,
  route: Route = {},
  isRedirected = false,
): unknown {
  if (!(error instanceof Error) || error.name === "AbortError" || causes.has(error)) return error;
  if (!URL.canParse(target)) return error;
  const url = new URL(target);
  const cause = describe(error, url, route);
  // The user information and the query may hold credentials.
  const message = `${method[0]}${method.slice(1).toLowerCase()} "${url.origin}${url.pathname}": ${cause}`;
  const described =
    error instanceof DOMException
      ? new DOMException(message, error.name)
      : Object.assign(new Error(message, { cause: error }), error, { message });
  Object.setPrototypeOf(described, Object.getPrototypeOf(error));
  causes.set(described, isRedirected ? `after a redirect: ${message}` : cause);
  return described;
}
