import { CorruptFile } from "../../../store/wal/format.ts";
import { UsageError } from "../../model/flags.ts";

/** Returns the single file argument of a snapshot command. */
export function requireFileArgument(command: string, args: readonly string[]): string {
  if (args.length !== 1)
    throw new UsageError(
      `snapshot ${command} requires exactly one argument, FILE (got ${args.length})`,
    );
  return args[0]!;
}

/** Turns a missing or invalid snapshot file into a UsageError. */
export function toFileUsageError(file: string, error: unknown): unknown {
  const { code, message } = error as { code?: string; message: string };
  if (code === "ENOENT" || code === "EISDIR" || code === "EACCES")
    return new UsageError(`${file}: ${message}`);
  return error instanceof CorruptFile ? new UsageError(message) : error;
}
