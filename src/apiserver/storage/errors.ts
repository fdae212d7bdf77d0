import {
  ClientMistakeError,
  gone,
  StatusError,
  timeout,
  tooManyRequests,
  unknownError,
} from "../../api/status.ts";
import { StoreError } from "../../client/etcd/store-client.ts";

const TOO_LARGE = "etcdserver: request is too large";
/** gRPC refuses a message far above etcd's limit before etcd reads it. */
const TOO_LARGE_FOR_GRPC = /message larger than max (\(.*\))$/;
const TOO_MANY_OPS = "etcdserver: too many operations in txn request";

/**
 * As upstream, only compaction has its own reason. Other etcd messages reach the client verbatim,
 * with code 500.
 */
export function interpretStoreError(error: unknown): unknown {
  if (!(error instanceof StoreError)) return error;
  const apiError = statusOf(error);
  apiError.cause = error;
  return apiError;
}

function statusOf(error: StoreError): StatusError {
  switch (error.reason) {
    case "compacted":
      return gone(
        "The provided continue parameter is too old to display a consistent list result.",
      );
    // The store rejected the request without applying it.
    case "busy":
      return tooManyRequests(error.message, 1);
    // The client's deadline expired, as opposed to a timeout that a member reports.
    case "deadline":
      return timeout("request did not complete within the allotted timeout");
    default:
      if (error.message === TOO_MANY_OPS)
        return unknownError(`${error.message}: raise etcd's --max-txn-ops, 128 by default`);
      if (!exceedsSizeLimit(error)) return unknownError(error.message);
      return new ClientMistakeError(
        `${sizeMessage(error)}: an object may not exceed the store's --max-request-bytes, 1.5 MiB by default`,
      );
  }
}

const exceedsSizeLimit = (cause: unknown): boolean =>
  cause instanceof StoreError &&
  (cause.message === TOO_LARGE || TOO_LARGE_FOR_GRPC.test(cause.message));

/** Upstream's etcd client refuses to send what gRPC would refuse, and operators match its error. */
function sizeMessage({ message }: StoreError): string {
  const sizes = TOO_LARGE_FOR_GRPC.exec(message)?.[1];
  if (!sizes) return message;
  return `rpc error: code = ResourceExhausted desc = trying to send message larger than max ${sizes}`;
}

export const isTooLarge = (error: unknown): boolean =>
  error instanceof StatusError && exceedsSizeLimit(error.cause);

export const hasTooManyOps = (error: unknown): boolean =>
  error instanceof StatusError && (error.cause as Error | undefined)?.message === TOO_MANY_OPS;

/** Errors which guarantee that nothing was applied. */
const notAppliedReasons: ReadonlySet<string> = new Set<StoreError["reason"]>([
  "busy",
  "compacted",
  "future-revision",
  "invalid",
  "lease-not-found",
  "no-space",
]);

/** Whether a write that failed with this error may still have been applied. */
export function mayHaveBeenApplied(error: unknown): boolean {
  const cause = error instanceof StatusError ? error.cause : error;
  return (
    cause instanceof StoreError && !notAppliedReasons.has(cause.reason) && !exceedsSizeLimit(cause)
  );
}

/** A secondary key of the transaction has changed. The caller recomputes it and retries. */
export class TxnPartConflict extends Error {
  override name = "TxnPartConflict";
}

/** 504 for a resourceVersion that the cache has not reached. */
export function tooLargeResourceVersion(wanted: number, current: number): StatusError {
  const error = timeout(`Too large resource version: ${wanted}, current: ${current}`, 1);
  error.status.details = {
    causes: [{ reason: "ResourceVersionTooLarge", message: "Too large resource version" }],
    retryAfterSeconds: 1,
  };
  return error;
}
