// Limits concurrent connection attempts to a server.
// A thousand TLS handshakes at once overflow a server's listen backlog, and on a busy machine all
// time out together.

/** The limit on requests to one server that have not been sent yet. */
export const MAX_DIALING = 32;

const queues = new Map<string, { dialing: number; waiting: Set<() => void> }>();

/**
 * Waits for a free connection slot for the server. Returns a function that releases the slot, which
 * must be called exactly once.
 */
export async function acquireDialSlot(
  server: string,
  signal: AbortSignal | null | undefined,
): Promise<() => void> {
  signal?.throwIfAborted();
  const queue = queues.get(server) ?? { dialing: 0, waiting: new Set() };
  queues.set(server, queue);
  if (queue.dialing < MAX_DIALING) queue.dialing++;
  else
    await new Promise<void>((resolve, reject) => {
      const onAbort = (): void => {
        queue.waiting.delete(start);
        reject(signal?.reason);
      };
      const start = (): void => {
        queue.waiting.delete(start);
        signal?.removeEventListener("abort", onAbort);
        resolve();
      };
      queue.waiting.add(start);
      signal?.addEventListener("abort", onAbort, { once: true });
    });
  return () => {
    const [next] = queue.waiting;
    if (next) next();
    else if (--queue.dialing === 0) queues.delete(server);
  };
}
