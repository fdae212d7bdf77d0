// Tracks registered DRA drivers, and deletes the ResourceSlices of drivers that are gone
// (upstream's pkg/kubelet/cm/dra/plugin).

import { isNotFound } from "../../api/status.ts";
import { resourceSlices } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import {
  type Clock,
  every,
  type Timer,
  UNREF,
  wait,
  withDeadline,
} from "../../platform/time/clock.ts";
import type { Channel } from "../../rpc/client.ts";
import type { DRAPlugin } from "../../rpc/gen/kubelet/dra_pb.ts";
import type { Client } from "../../rpc/model/types.ts";
import type { PluginHandler, PluginInfo } from "../plugins/registry.ts";
import type { DriverHealth, Health } from "./health.ts";

export type DriverClient = Client<typeof DRAPlugin>;

interface Plugin {
  endpoint: string;
  channel: Channel;
  client: DriverClient;
  health: DriverHealth | undefined;
}

function close(plugin: Plugin): void {
  plugin.health?.stop();
  plugin.channel.close();
}

export interface DriversOptions {
  transport: ApiTransport;
  nodeName: string;
  /** Called when a device's health changes. If it is omitted, health is not watched. */
  onHealthChange?: (() => void) | undefined;
  log: Logger;

  clock: Clock;
}

/** gRPC service names, as drivers register them. */
const V1 = "v1.DRAPlugin";
const V1BETA1 = "v1beta1.DRAPlugin";
/**
 * Milliseconds that a driver may be down before its ResourceSlices are deleted: long enough to
 * replace a driver's pod.
 */
const WIPING_DELAY = 30_000;
const RETRY_DELAY = 10_000;
/** Milliseconds between checks of the drivers' connections. */
const CONNECTION_CHECK_PERIOD = 5000;

export class DeviceDrivers implements PluginHandler {
  readonly #o: DriversOptions;
  /** The plugins of each driver, oldest first. There are two while a driver is being replaced. */
  readonly #plugins = new Map<string, Plugin[]>();
  /** Timers that delete the ResourceSlices of disconnected drivers. */
  readonly #pendingWipes = new Map<string, Timer>();
  #checkTimer: Timer | undefined;
  #stopped = false;

  constructor(options: DriversOptions) {
    this.#o = options;
  }

  /** Deletes the node's ResourceSlices, because their drivers may never register again. */
  start(): void {
    void this.#wipeResourceSlices();
  }

  /** Throws if the driver is not registered. */
  get(name: string): DriverClient {
    const plugins = this.#plugins.get(name) ?? [];
    const found = plugins.findLast((p) => p.channel.state === "ready") ?? plugins.at(-1);
    if (!found) throw new Error(`DRA driver ${name} is not registered`);
    return found.client;
  }

  healthOf(driver: string, pool: string, device: string): Health {
    const reports = (this.#plugins.get(driver) ?? []).flatMap(
      ({ health }) => health?.get(pool, device) ?? [],
    );
    return reports.at(-1) ?? { health: "Unknown", message: "" };
  }

  async register({ name, endpoint, versions }: PluginInfo): Promise<void> {
    const version = versions.find((v) => v === V1 || v === V1BETA1);
    if (!version)
      throw new Error(
        `invalid supported gRPC versions of DRA driver plugin ${name} at endpoint ${endpoint}: none of services supported by the plugin (${JSON.stringify(versions)}) are supported by the kubelet (${JSON.stringify([V1, V1BETA1])})`,
      );
    const plugins = this.#plugins.get(name) ?? [];
    if (plugins.some((p) => p.endpoint === endpoint))
      throw new Error(`endpoint ${endpoint} already registered for DRA driver plugin ${name}`);
    // These modules are loaded when the first driver registers, because most nodes have none.
    const [
      { connect, createClient },
      { DRAPlugin: current },
      { DRAPlugin: older },
      { DriverHealth },
    ] = await Promise.all([
      import("../../rpc/client.ts"),
      import("../../rpc/gen/kubelet/dra_pb.ts"),
      import("../../rpc/gen/kubelet/dra_v1beta1_pb.ts"),
      import("./health.ts"),
    ]);
    const channel = connect({ unix: endpoint }, { clock: this.#o.clock });
    const client = version === V1 ? createClient(current, channel) : createClient(older, channel);
    const health =
      this.#o.onHealthChange && new DriverHealth(this.#o.onHealthChange, this.#o.clock);
    void health?.watch(channel, versions);
    this.#plugins.set(name, [...plugins, { endpoint, channel, client, health }]);
    this.#checkTimer ??= every(
      this.#o.clock,
      CONNECTION_CHECK_PERIOD,
      () => this.#checkConnections(),
      UNREF,
    );
    await this.#checkConnections();
  }

  unregisterEndpoint(name: string, endpoint: string): void {
    const plugins = this.#plugins.get(name) ?? [];
    plugins.filter((p) => p.endpoint === endpoint).forEach(close);
    this.#plugins.set(
      name,
      plugins.filter((p) => p.endpoint !== endpoint),
    );
  }

  async unregister(name: string): Promise<void> {
    this.#plugins.get(name)?.forEach(close);
    this.#plugins.delete(name);
    this.#scheduleWipe(name);
  }

  stop(): void {
    this.#stopped = true;
    this.#checkTimer?.cancel();
    for (const timer of this.#pendingWipes.values()) timer.cancel();
    [...this.#plugins.values()].flat().forEach(close);
  }

  /**
   * Schedules a wipe for each driver that does not respond. Checking the socket file is not enough:
   * a killed driver leaves it behind.
   */
  async #checkConnections(): Promise<void> {
    const isConnected = ({ channel }: Plugin) =>
      withDeadline(this.#o.clock, CONNECTION_CHECK_PERIOD / 2, (signal) =>
        channel.ready(signal),
      ).then(
        () => true,
        () => false,
      );
    for (const [name, plugins] of this.#plugins) {
      const connected = await Promise.all(plugins.map(isConnected));
      if (!this.#plugins.has(name)) continue;
      if (!connected.includes(true)) this.#scheduleWipe(name);
      else {
        this.#pendingWipes.get(name)?.cancel();
        this.#pendingWipes.delete(name);
      }
    }
  }

  #scheduleWipe(name: string): void {
    if (this.#pendingWipes.has(name) || this.#stopped) return;
    const timer = this.#o.clock.after(
      WIPING_DELAY,
      () => void this.#wipeResourceSlices(name),
      UNREF,
    );
    this.#pendingWipes.set(name, timer);
  }

  /** Deletes this node's ResourceSlices for one driver, or for all. */
  async #wipeResourceSlices(driver?: string): Promise<void> {
    const { transport, nodeName, log } = this.#o;
    const fieldSelector = `spec.nodeName=${nodeName}${driver ? `,spec.driver=${driver}` : ""}`;
    while (!this.#stopped && (driver === undefined || this.#pendingWipes.has(driver))) {
      try {
        await transport.deleteCollection(resourceSlices, { fieldSelector });
        return;
      } catch (error) {
        // The API server does not serve ResourceSlices.
        if (isNotFound(error)) return;
        log.warn("Failed to delete the ResourceSlices of an unregistered DRA driver; will retry", {
          driver: driver ?? "any",
          err: error,
        });
        await wait(this.#o.clock, RETRY_DELAY, undefined, UNREF);
      }
    }
  }
}
