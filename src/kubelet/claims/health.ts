// Follows the health that one instance of a DRA driver reports for its devices.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import { type Channel, createClient } from "../../rpc/client.ts";
import {
  type DeviceHealth,
  DRAResourceHealth,
  HealthStatus,
} from "../../rpc/gen/kubelet/dra_health_pb.ts";
import { DRAResourceHealth as OlderHealth } from "../../rpc/gen/kubelet/dra_health_v1alpha1_pb.ts";
import { isUnimplemented } from "../cri/client.ts";

export type Health = Required<Pick<coreV1.ResourceHealth, "health" | "message">>;

const DEFAULT_TIMEOUT_SECONDS = 30;
const RETRY_DELAY = 5000;
const MAX_MESSAGE_BYTES = 1024;
const names: Readonly<Record<number, Health["health"]>> = {
  [HealthStatus.HEALTHY]: "Healthy",
  [HealthStatus.UNHEALTHY]: "Unhealthy",
};

function truncated(message: string): string {
  if (Buffer.byteLength(message) <= MAX_MESSAGE_BYTES) return message;
  return `${message.slice(0, new TextEncoder().encodeInto(message, new Uint8Array(MAX_MESSAGE_BYTES - 3)).read)}...`;
}

export class DriverHealth {
  readonly #onChange: () => void;
  readonly #clock: Clock;
  readonly #stop = new AbortController();
  /** By "pool/device". A report is dropped when it times out. */
  readonly #reports = new Map<string, Health & { timer: Timer }>();
  #retry: Timer | undefined;

  constructor(onChange: () => void, clock: Clock = realClock) {
    this.#onChange = onChange;
    this.#clock = clock;
  }

  get(pool: string, device: string): Health | undefined {
    return this.#reports.get(`${pool}/${device}`);
  }

  /**
   * @param services the gRPC services that the driver registered. A driver that lists no health
   *   service may still implement the older version.
   */
  async watch(channel: Channel, services: readonly string[]): Promise<void> {
    const { signal } = this.#stop;
    const client = services.includes(DRAResourceHealth.typeName)
      ? createClient(DRAResourceHealth, channel)
      : createClient(OlderHealth, channel);
    try {
      for await (const { devices } of client.nodeWatchResources({}, { signal }))
        this.report(devices);
    } catch (error) {
      if (isUnimplemented(error)) return;
    }
    this.#clear();
    if (!signal.aborted)
      this.#retry = this.#clock.after(RETRY_DELAY, () => void this.watch(channel, services));
  }

  report(devices: readonly DeviceHealth[]): void {
    let isChanged = false;
    for (const {
      device,
      health: status,
      healthCheckTimeoutSeconds: seconds,
      message: text,
    } of devices) {
      const key = `${device?.poolName}/${device?.deviceName}`;
      const [before, health, message] = [
        this.#reports.get(key),
        names[status] ?? "Unknown",
        truncated(text),
      ];
      before?.timer.cancel();
      const timer = this.#clock.after(
        (seconds > 0n ? Number(seconds) : DEFAULT_TIMEOUT_SECONDS) * 1000,
        () => {
          this.#reports.delete(key);
          this.#onChange();
        },
      );
      this.#reports.set(key, { health, message, timer });
      isChanged ||= before?.health !== health || before.message !== message;
    }
    if (isChanged) this.#onChange();
  }

  stop(): void {
    this.#stop.abort();
    this.#retry?.cancel();
    this.#clear();
  }

  #clear(): void {
    if (this.#reports.size === 0) return;
    for (const { timer } of this.#reports.values()) timer.cancel();
    this.#reports.clear();
    this.#onChange();
  }
}
