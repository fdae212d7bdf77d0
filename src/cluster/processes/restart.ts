// A process whose listeners and certificates no longer fit the machine starts again, as after a crash. Containers keep
// running, and there is no second code path that moves each component.
import { logger } from "../../platform/log.ts";

const requested = Promise.withResolvers<string>();

/** Resolves when a restart is requested. The code that runs the main process waits for it. */
export const restartRequested: Promise<void> = requested.promise.then((reason) =>
  logger("kubun").info("Restarting this process", { reason }),
);

/** Requests a restart of this process. It can be called at any time, also during startup. */
export const requestRestart: (reason: string) => void = requested.resolve;
