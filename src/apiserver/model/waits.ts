/**
 * The time that a request spends in admission webhooks and queues, which the API server's latency
 * SLI leaves out.
 */
export class WaitTracker {
  seconds = 0;

  async track<T>(wait: Promise<T>): Promise<T> {
    const began = performance.now();
    try {
      return await wait;
    } finally {
      this.seconds += (performance.now() - began) / 1000;
    }
  }
}
