import { RpcError } from "../../rpc/model/types.ts";
import { Refused } from "../mvcc/errors.ts";

/** Converts Refused to a gRPC error. */
export function rpcError(error: unknown): unknown {
  return error instanceof Refused
    ? new RpcError(error.grpcCode, error.message, { cause: error })
    : error;
}

/** Runs a handler, and converts a Refused that it throws to a gRPC error. */
export async function withRpcErrors<T>(run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw rpcError(error);
  }
}
