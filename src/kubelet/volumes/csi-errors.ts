// Classifies the errors of CSI calls.
import { Code, RpcError } from "../../rpc/model/types.ts";

/**
 * Timeout of driver calls and of waiting for an attachment, in milliseconds (upstream's
 * csiTimeout).
 */
export const CALL_TIMEOUT = 120_000;

const uncertainCodes: readonly Code[] = [
  Code.Canceled,
  Code.DeadlineExceeded,
  Code.Unavailable,
  Code.ResourceExhausted,
  Code.Aborted,
];
const infeasible: readonly Code[] = [Code.InvalidArgument, Code.OutOfRange, Code.NotFound];

/**
 * Whether the operation definitely failed. After other errors, it may have succeeded or still be
 * running.
 */
export const isFinalError = (error: unknown): error is RpcError =>
  error instanceof RpcError && !uncertainCodes.includes(error.code);

/** Whether retrying the same request cannot succeed. */
export const isInfeasible = (error: RpcError): boolean => infeasible.includes(error.code);
