// Runs periodic maintenance of mounted volumes and CSI drivers.
import type { Logger } from "../../platform/log.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { formatRpcError } from "../cri/client.ts";
import type { VolumeManager } from "./manager.ts";

const PERIOD = 10_000;

interface Drivers {
  reconcile(): Promise<void>;
}

export class VolumeReconciler {
  readonly #clock: Clock;
  readonly #volumes: VolumeManager;
  readonly #drivers: Drivers;
  readonly #log: Logger;
  #timer: Timer | undefined;
  #stopped = false;

  constructor(volumes: VolumeManager, drivers: Drivers, log: Logger, clock: Clock) {
    this.#clock = clock;
    this.#volumes = volumes;
    this.#drivers = drivers;
    this.#log = log;
  }

  start(): void {
    if (this.#stopped) return;
    this.#timer = this.#clock.after(
      PERIOD,
      () => void this.#tick().finally(() => this.start()),
      UNREF,
    );
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  async #tick(): Promise<void> {
    for (const [{ metadata }, error] of await this.#volumes.reconcile())
      this.#log.warn("Periodic volume sync failed", {
        pod: `${metadata.namespace}/${metadata.name}`,
        err: formatRpcError(error),
      });
    await this.#drivers
      .reconcile()
      .catch((error: unknown) =>
        this.#log.warn("Failed to update the CSINode", { err: formatRpcError(error) }),
      );
  }
}
