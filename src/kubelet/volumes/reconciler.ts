// Runs periodic maintenance of mounted volumes and CSI drivers.
import type { Logger } from "../../platform/log.ts";
import { formatRpcError } from "../cri/client.ts";
import type { VolumeManager } from "./manager.ts";

const PERIOD = 10_000;

interface Drivers {
  reconcile(): Promise<void>;
}

export class VolumeReconciler {
  readonly #volumes: VolumeManager;
  readonly #drivers: Drivers;
  readonly #log: Logger;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #stopped = false;

  constructor(volumes: VolumeManager, drivers: Drivers, log: Logger) {
    this.#volumes = volumes;
    this.#drivers = drivers;
    this.#log = log;
  }

  start(): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(() => void this.#tick().finally(() => this.start()), PERIOD);
    this.#timer.unref?.();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  async #tick(): Promise<void> {
    for (const [{ metadata }, error] of await this.#volumes.reconcile())
      this.#log.warn("Periodic volume sync failed", { pod: `${metadata.namespace}/${metadata.name}`, err: formatRpcError(error) });
    await this.#drivers
      .reconcile()
      .catch((error: unknown) => this.#log.warn("Failed to update the CSINode", { err: formatRpcError(error) }));
  }
}
