// Argument parsing and error translation shared by `history` and `history forget`.
import { Code, RpcError } from "../../../client/services.ts";
import { UsageError } from "../../model/flags.ts";

/** The request timeout in milliseconds. */
export const TIMEOUT = 60_000;

/** Reads KIND, KIND/NAME or KIND NAME. A missing kind or name is returned as "". */
export function parseObjectArgs(args: readonly string[]): { resource: string; name: string } {
  const [resource = "", name = "", ...more] = args.flatMap((word) => word.split("/"));
  if (more.length > 0 || args.some((word) => /^\/|\/$|^$/.test(word)))
    throw new UsageError(
      `${JSON.stringify(args.join(" "))} is not an object: use KIND/NAME, and --namespace for its namespace`,
    );
  return { resource, name };
}

export function toHistoryError(error: unknown, action: "read" | "erase", server: string): unknown {
  if (!(error instanceof RpcError)) return error;
  if (error.code === Code.InvalidArgument || error.code === Code.NotFound)
    return new UsageError(error.message);
  return error.code === Code.Unavailable
    ? new Error(`cannot ${action} the history at ${server}: ${error.message}`)
    : error;
}
