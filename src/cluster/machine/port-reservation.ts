// Reserves a host port against the machine's other clusters without listening on it, so that the
// URL which `up` prints is still right when the first Ingress is created.
import { isPortUnavailable, tryBind } from "../../gateway/model/host-ports.ts";
import { runtime } from "../../platform/runtime/runtime.ts";

export class PortReservation {
  /** The reserved port, or 0 if there is none. */
  port = 0;
  /**
   * An abstract Unix socket: like a port it belongs to the network namespace, and it ends with the
   * process.
   */
  #lock: { stop(now: boolean): void } | undefined;

  /**
   * Reserves the first free candidate, preferring the port that is already reserved.
   * @param publish for a rootless cluster, opens the port on the machine; false if that fails
   */
  async reserveFirstFree(
    candidates: readonly number[],
    addresses: readonly string[],
    publish?: (port: number) => Promise<boolean>,
  ): Promise<void> {
    for (const port of candidates.includes(this.port) ? [this.port, ...candidates] : candidates) {
      const errors = await Promise.all(addresses.map((address) => tryBind(address, port)));
      if (
        !errors.some((error) => error && isPortUnavailable(error)) &&
        this.tryReserve(port) &&
        (!publish || (await publish(port)))
      )
        return;
    }
    this.release();
  }

  /** Reserves a port. Returns false if another cluster has reserved it. */
  tryReserve(port: number): boolean {
    if (port === this.port) return true;
    try {
      const lock = runtime.listen(
        { unix: `\0kubun-ingress-port-${port}` },
        { open: (socket) => socket.terminate(), data() {} },
      );
      this.release();
      this.#lock = lock;
      this.port = port;
      return true;
    } catch (error) {
      if (isPortUnavailable(error)) return false;
      throw error;
    }
  }

  release(): void {
    this.#lock?.stop(true);
    this.#lock = undefined;
    this.port = 0;
  }
}

/** Whether a cluster in this network namespace has reserved the port. */
export function isReserved(port: number): boolean {
  const probe = new PortReservation();
  const isFree = probe.tryReserve(port);
  probe.release();
  return !isFree;
}
