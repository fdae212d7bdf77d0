import { errorMessage } from "../../platform/errors.ts";
import { UsageError } from "./flags.ts";

/** Returns what a failed command prints to standard error, and its exit code. */
export function describeFailure(
  error: unknown,
  message: string = errorMessage(error),
): { text: string; code: number } {
  if (error instanceof UsageError) return { text: `kubun: ${message}\n`, code: 2 };
  const stack = process.env.KUBUN_DEBUG && error instanceof Error ? `${error.stack}\n` : "";
  return { text: `kubun: ${message}\n${stack}`, code: 1 };
}
