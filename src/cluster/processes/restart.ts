// A process whose listeners and certificates no longer fit the machine starts again, as after a crash. Containers keep
// running, and there is no second code path that moves each component.
import { logger } from "../../platform/log.ts";

const requested = Promise.withResolvers<string>();

/** The main process's runner waits for this. */
export const restartRequested: Promise<void> = requested.promise.then((reason) =>
  logger("kubun").info("Restarting this process", { reason }),
);

/** Works at any time, also during the start. */
export const requestRestart: (reason: string) => void = requested.resolve;
