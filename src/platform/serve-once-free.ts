// Keeps trying to listen on a port that is in use.

import { logger } from "./log.ts";

/** Milliseconds, as in upstream's kube-proxy. */
const RETRY_INTERVAL = 5000;

export function serveOnceFree(listen: () => { stop(): Promise<void> }): { stop(): Promise<void> } {
  let server: { stop(): Promise<void> } | undefined;
  const timer = setInterval(() => {
    try {
      server = listen();
      clearInterval(timer);
    } catch (error) {
      logger("kubun").info("Failed to listen; retrying", { err: error }, 2);
    }
  }, RETRY_INTERVAL);
  return {
    async stop() {
      clearInterval(timer);
      await server?.stop();
    },
  };
}
