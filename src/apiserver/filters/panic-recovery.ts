// Turns what filters and handlers throw into Status responses.

import { internalError, StatusError } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { errorMessage } from "../../platform/errors.ts";
import { logger, stackOf } from "../../platform/log.ts";
import { ErrorReply } from "../http/failure.ts";
import type { Incoming } from "../http/incoming.ts";
import type { Warnings } from "../http/warnings.ts";
import { clearResponse, type Filter, type FilterContext, replaceResponse } from "./context.ts";

const log = logger("kube-apiserver");

/** Converts an error to a Status response, and audits it. */
export function errorResponse(error: unknown, incoming: Incoming, warnings?: Warnings): ErrorReply {
  let status: StatusError;
  if (error instanceof StatusError) status = error;
  else {
    // Errors after a client disconnect are not logged.
    if (!incoming.bodyReader.disconnected)
      log.error("Failed to handle request", error, {
        path: incoming.target,
        stack: stackOf(error),
      });
    status = internalError(errorMessage(error));
  }
  incoming.state.error = status;
  const { audit } = incoming.state;
  audit?.logResponseStatus(status.status);
  audit?.logResponseObject(stringifyJson(status.status));
  const retry = status.status.details?.retryAfterSeconds;
  return new ErrorReply(
    status.code,
    {
      "content-type": "application/json",
      "cache-control": "no-cache, private",
      ...warnings?.headerFields,
      ...(retry ? { "retry-after": String(retry) } : {}),
      ...(status.code === 401 ? { "www-authenticate": 'Bearer realm="kubernetes-master"' } : {}),
    },
    status.status,
  );
}

/** Hono's error handler. */
export function handleError(error: unknown, c: FilterContext): Response {
  const { isTimedOut, warnings } = c.env.state;
  // The timeout's response stands. The timeout filter discards the error.
  if (isTimedOut) throw error;
  // Hono assigns the result to `c.res`.
  clearResponse(c);
  return errorResponse(error, c.env, warnings);
}

/**
 * Answers 500 for a thrown value that is no Error, which Hono does not catch. Encodes every Status
 * as the client accepts it.
 */
export const withPanicRecovery: Filter = async (c, next) => {
  const incoming = c.env;
  try {
    await next();
  } catch (thrown) {
    replaceResponse(c, errorResponse(thrown, incoming));
  }
  const reply = c.res;
  const { requestInfoIfValid: requestInfo, purpose } = incoming.state;
  if (!(reply instanceof ErrorReply) || !requestInfo || purpose !== "response") return;
  // Fall back to JSON if the Status cannot be encoded as protobuf, which can happen with a Status
  // from a webhook.
  replaceResponse(c, await reply.inNegotiatedFormat(incoming, requestInfo).catch(() => reply));
};
