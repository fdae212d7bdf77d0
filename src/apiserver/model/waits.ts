/** The time that a request spends in admission webhooks and queues, which the API server's latency SLI leaves out. */
export class Waits {
  seconds = 0;

  async during<T>(wait: Promise<T>): Promise<T> {
    const began = performance.now();
    try {
      return await wait;
    } finally {
      this.seconds += (performance.now() - began) / 1000;
    }
  }
}
