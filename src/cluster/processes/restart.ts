// When the machine's address or keys change, the process restarts as after a crash, while
// containers keep running. This avoids a second code path that reconfigures each component's
// listeners and certificates.
import { logger } from "../../platform/log.ts";

const requested = Promise.withResolvers<string | Error>();

/**
 * Resolves when a restart is requested, with the failure that causes it, if any. The code that runs
 * the main process waits for it.
 */
export const restartRequested: Promise<Error | undefined> = requested.promise.then((reason) => {
  logger("kubun").info("Restarting this process", { reason: String(reason) });
  return reason instanceof Error ? reason : undefined;
});

/** Requests a restart of this process. It can be called at any time, also during startup. */
export const requestRestart: (reason: string | Error) => void = requested.resolve;
