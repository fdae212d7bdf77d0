// Supervises the gateway from the main process. The gateway's process starts when the first Ingress
// or Gateway is created.

import { pods, resource } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { ClassController } from "../../../gateway/classes.ts";
import { candidatePorts, urlOf, usableAddresses } from "../../../gateway/model/host-ports.ts";
import type { Component, ComponentStatus } from "../../../platform/component.ts";
import { readJson } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";
import type { HostPorts } from "../../machine/namespaces/host-ports.ts";
import { isWildcard } from "../../model/bind-address.ts";
import type { ClusterSpec } from "../../model/spec.ts";
import { addonSettingsFile } from "../../processes/addon-files.ts";
import { AddonProcess, type AddonProcessOptions } from "../../processes/addon-process.ts";
import { processesOf } from "../../processes/process-group.ts";
import { componentStatuses } from "../../processes/status-socket.ts";
import { saveIngressPorts, sortByPortPreference } from "./kept-ports.ts";
import { ensureLocalhostCa } from "./localhost-ca.ts";
import { PortReservation } from "./port-claim.ts";
import type { GatewayProgramSettings } from "./program.ts";

const log = logger("gateway");

export interface OnDemandGatewayOptions extends Omit<AddonProcessOptions, "name" | "settings"> {
  cluster: ClusterSpec & { id: string };
  transport: ApiTransport;
  hostPorts?: HostPorts | undefined;
  settings: Omit<GatewayProgramSettings, "api">;
  /** Called once, when the process is needed. */
  credentials(): GatewayProgramSettings["api"];
}

export class OnDemandGateway implements Component {
  readonly name = "gateway";
  readonly #options: OnDemandGatewayOptions;
  readonly #classes: ClassController;
  readonly #reservations = { http: new PortReservation(), https: new PortReservation() };
  #process: AddonProcess | undefined;
  #activated: Promise<void> | undefined;
  #stopped = false;

  constructor(options: OnDemandGatewayOptions) {
    this.#options = options;
    this.#classes = new ClassController(
      options.transport,
      options.settings.ingressClass,
      () => void this.#activate(),
    );
  }

  /** The URLs on which the gateway listens, or will listen once it starts. */
  get address(): string {
    const { ingressAddress } = this.#options.settings;
    const urls = (["http", "https"] as const).flatMap((scheme) =>
      this.#reservations[scheme].port
        ? urlOf(scheme, ingressAddress, this.#reservations[scheme].port)
        : [],
    );
    return this.#process?.address || urls.join(" ");
  }

  async start(): Promise<void> {
    await Promise.all([this.#classes.start(), this.#choosePorts()]);
    if (this.#classes.isNeeded || this.#isRunning) await this.#activate();
  }

  notReady(): string | undefined {
    return this.#process?.notReady();
  }

  async childStatuses(): Promise<ComponentStatus[]> {
    if (this.#process)
      return (await this.#process.childStatuses()).map((row) => ({ ...row, name: this.name }));
    await this.#choosePorts().catch((error) =>
      log.info("Failed to check the ports for Ingresses", { err: error }, 2),
    );
    return componentStatuses([this], "");
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all([this.#classes.stop(), this.#process?.stop()]);
    for (const reservation of Object.values(this.#reservations)) reservation.release();
  }

  /** Whether a gateway process is running. It may have outlived the previous main process. */
  get #isRunning(): boolean {
    return processesOf(this.#options.dir, `addon ${this.name}`).length > 0;
  }

  #activate(): Promise<void> {
    // A process that fails is started again, and `status` shows why.
    this.#activated ??= this.#choosePorts()
      .catch((error) => log.error("Failed to check the ports for Ingresses", error))
      .then(() => (this.#stopped ? undefined : this.#startProcess()))
      .catch((error) => log.error("Failed to start the gateway", error));
    return this.#activated;
  }

  async #choosePorts(): Promise<void> {
    const { transport, settings, dir, runDir, hostPorts } = this.#options;
    const { http, https } = this.#reservations;
    const previousSettings = readJson<GatewayProgramSettings>(addonSettingsFile(runDir, this.name));
    // The ports of a running gateway would appear to be in use, so keep them without probing.
    if (previousSettings && this.#isRunning)
      return void [
        http.tryReserve(previousSettings.ingressHttpPort),
        https.tryReserve(previousSettings.ingressHttpsPort),
      ];
    const { items } = await resource(transport, pods).list({
      fieldSelector: `spec.nodeName=${settings.nodeName}`,
      resourceVersion: "0",
    });
    const addresses = await usableAddresses(settings.ingressAddress);
    if (addresses.length === 0) return;
    // ::1 is not published: a rootless network namespace has it even if the host has no IPv6.
    const [first = "", ...others] = addresses;
    const hosts = [first, ...others.filter((address) => address !== "::1")];
    const publish = (scheme: string) =>
      hostPorts &&
      ((port: number) =>
        hostPorts.publishPort(
          `ingress ${scheme}`,
          port,
          isWildcard(first) ? "127.0.0.1" : first,
          hosts,
          settings.advertiseAddress,
        ));
    for (const scheme of ["http", "https"] as const) {
      const preferred = scheme === "http" ? settings.ingressHttpPort : settings.ingressHttpsPort;
      await this.#reservations[scheme].reserveFirstFree(
        sortByPortPreference(this.#options, scheme, candidatePorts(scheme, preferred, items)),
        addresses,
        publish(scheme),
      );
    }
    saveIngressPorts(dir, { http: http.port, https: https.port });
  }

  #startProcess(): Promise<void> {
    const { settings: configured, credentials, dir, cluster } = this.#options;
    const { http, https } = this.#reservations;
    const settings: GatewayProgramSettings = {
      ...configured,
      api: credentials(),
      localhostCa: ensureLocalhostCa(dir.file("pki", "localhost"), cluster.id),
      ingressHttpPort: http.port || configured.ingressHttpPort,
      ingressHttpsPort: https.port || configured.ingressHttpsPort,
    };
    this.#process = new AddonProcess({ ...this.#options, name: this.name, settings });
    return this.#process.start();
  }
}
