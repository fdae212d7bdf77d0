// Reports an uncaught error or a prematurely empty event loop. The process's state is unknown by
// then, so it exits without cleanup. Stored data and containers survive, as after any crash.
import { logger } from "../platform/log.ts";

function exitOnError(error: unknown): void {
  const { message, stack } =
    error instanceof Error ? error : { message: String(error), stack: undefined };
  logger("kubun").error("Exiting because of an unexpected error", error, { stack });
  process.stderr.write(`kubun: exited because of an unexpected error: ${message}\n`);
  process.exit(1);
}

/**
 * Installs handlers that log the error and exit with code 1. Call the result when the command
 * finishes normally.
 */
export function installCrashHandlers(): () => void {
  process.on("uncaughtException", exitOnError);
  process.on("unhandledRejection", exitOnError);
  const idle = () =>
    exitOnError(new Error("the event loop became empty before the command finished"));
  process.on("beforeExit", idle);
  return () => void process.off("beforeExit", idle);
}
