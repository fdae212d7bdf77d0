// Supervises the gateway from the main process. The gateway's process and pod exist while the
// cluster has an Ingress or Gateway.

import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { deepEqual } from "../../../api/equal.ts";
import { pods, resource } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { ClassController } from "../../../gateway/classes.ts";
import { candidatePorts, urlOf, usableAddresses } from "../../../gateway/model/host-ports.ts";
import type { GatewaySettings } from "../../../gateway/settings.ts";
import type { Component, ComponentStatus } from "../../../platform/component.ts";
import { readJson, writeAtomic } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";
import { claimIngressPorts } from "../../machine/cluster-listeners.ts";
import type { HostPorts } from "../../machine/namespaces/host-ports.ts";
import { PortReservation } from "../../machine/port-reservation.ts";
import { isWildcard } from "../../model/bind-address.ts";
import { heldIngressPorts, ingressServingFile } from "../../model/ingress-ports.ts";
import type { ClusterSpec } from "../../model/spec.ts";
import { addonRunDir, addonSettingsFile } from "../../processes/addon-files.ts";
import { AddonProcess, type AddonProcessOptions } from "../../processes/addon-process.ts";
import { processesOf, terminateGroup } from "../../processes/process-group.ts";
import { componentStatuses } from "../../processes/status-socket.ts";
import { DemandLoop } from "./demand-loop.ts";
import { saveIngressPorts, sortByPortPreference } from "./kept-ports.ts";
import { ensureLocalhostCa } from "./localhost-ca.ts";
import { createGatewayPod, gatewayPodImage, removeGatewayPod } from "./pod.ts";
import type { GatewayProgramSettings, LiveProgramSettings } from "./program.ts";

const log = logger("gateway");

export interface OnDemandGatewayOptions extends Omit<AddonProcessOptions, "name" | "settings"> {
  cluster: ClusterSpec & { id: string };
  transport: ApiTransport;
  hostPorts?: HostPorts | undefined;
  settings: GatewaySettings &
    Omit<
      GatewayProgramSettings,
      "api" | "requestedPorts" | "heldPorts" | "liveSettingsFile" | "podUid"
    >;
  /** Called once, when the process is first needed. */
  credentials(): GatewayProgramSettings["api"];
}

export class OnDemandGateway implements Component {
  readonly name = "gateway";
  readonly #options: OnDemandGatewayOptions;
  readonly #classes: ClassController;
  readonly #reservations = { http: new PortReservation(), https: new PortReservation() };
  #process: AddonProcess | undefined;
  #api: GatewayProgramSettings["api"] | undefined;
  readonly #loop = new DemandLoop({
    isNeeded: () => this.#classes.isNeeded,
    start: () => this.#activate(),
    stop: () => this.#deactivate(),
    log,
  });
  #stopped = false;

  constructor(options: OnDemandGatewayOptions) {
    this.#options = options;
    this.#classes = new ClassController(options.transport, options.settings.ingressClass, () =>
      this.#loop.demandChanged(),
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
    await this.#endMovedProcess();
    await Promise.all([this.#classes.start(), this.#choosePorts()]);
    await this.#loop.start(this.#isRunning);
  }

  notReady(): string | undefined {
    return this.#loop.problem ?? this.#process?.notReady();
  }

  async childStatuses(): Promise<ComponentStatus[]> {
    if (this.#loop.problem) return componentStatuses([this], "");
    if (this.#process)
      return (await this.#process.childStatuses()).map((row) => ({ ...row, name: this.name }));
    await this.#choosePorts().catch((error) =>
      log.info("Failed to check the ports for Ingresses", { err: error }, 2),
    );
    return componentStatuses([this], "");
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all([this.#classes.stop(), this.#loop.stop(), this.#process?.stop()]);
    for (const reservation of Object.values(this.#reservations)) reservation.release();
  }

  /** Whether a gateway process is running. It may have outlived the previous main process. */
  get #isRunning(): boolean {
    return processesOf(this.#options.dir, `addon ${this.name}`).length > 0;
  }

  get #previousSettings(): GatewayProgramSettings | undefined {
    return readJson(addonSettingsFile(this.#options.runDir, this.name));
  }

  get #requestedPorts(): number[] {
    const { ingressHttpPort, ingressHttpsPort } = this.#options.settings;
    return [ingressHttpPort, ingressHttpsPort];
  }

  /** Stops a running gateway whose configured addresses or ports have changed, so that it rebinds. */
  async #endMovedProcess(): Promise<void> {
    const { dir, settings } = this.#options;
    const previous = this.#previousSettings;
    const before = [previous?.ingressAddress, previous?.requestedPorts];
    if (previous && !deepEqual(before, [settings.ingressAddress, this.#requestedPorts]))
      await terminateGroup(dir, `addon ${this.name}`);
  }

  async #activate(): Promise<void> {
    const { cluster, settings } = this.#options;
    // A process that could not start would otherwise be restarted beside the new one.
    await this.#endProcess();
    await this.#choosePorts();
    this.#setServing(true);
    const image = await gatewayPodImage(cluster, settings.runtimeSocket);
    if (!this.#stopped) await this.#startProcess(image);
  }

  async #deactivate(): Promise<void> {
    await this.#endProcess();
    removeGatewayPod(this.#options.runDir);
    this.#setServing(false);
  }

  get #heldPorts(): number[] {
    const { cluster, dir } = this.#options;
    return heldIngressPorts({ path: dir.path, ingressAddress: cluster.ingressAddress });
  }

  #setServing(isServing: boolean): void {
    const file = ingressServingFile(this.#options.dir.path);
    if (isServing) writeAtomic(file, "", 0o644);
    else rmSync(file, { force: true });
    claimIngressPorts(this.#options.cluster, this.#heldPorts);
  }

  async #endProcess(): Promise<void> {
    await this.#process?.terminate();
    this.#process = undefined;
  }

  async #choosePorts(): Promise<void> {
    const { transport, settings, dir, hostPorts } = this.#options;
    const { http, https } = this.#reservations;
    const previousSettings = this.#previousSettings;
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
        sortByPortPreference(
          this.#options,
          scheme,
          candidatePorts(scheme, preferred, items, this.#heldPorts),
        ),
        addresses,
        publish(scheme),
      );
    }
    saveIngressPorts(dir, { http: http.port, https: https.port });
  }

  #startProcess(image: string): Promise<void> {
    const { credentials, dir, cluster, runDir, verbosity } = this.#options;
    const { http, https } = this.#reservations;
    const {
      gatewayApi: _,
      ingressClass,
      ingressAccessLog,
      ingressIgnoreRestrictions,
      ingressTrustedProxies,
      ingressMaxHeaderBytes,
      ingressClientTimeout,
      ...configured
    } = this.#options.settings;
    const live: LiveProgramSettings = {
      ingressClass,
      ingressAccessLog,
      ingressIgnoreRestrictions,
      ingressTrustedProxies,
      ingressMaxHeaderBytes,
      ingressClientTimeout,
      verbosity,
    };
    const liveSettingsFile = join(addonRunDir(runDir, this.name), "live-settings.json");
    mkdirSync(dirname(liveSettingsFile), { recursive: true, mode: 0o700 });
    writeAtomic(liveSettingsFile, JSON.stringify(live), 0o600);
    const podUid = createGatewayPod(runDir, cluster.id, image);
    this.#api ??= credentials();
    const settings: GatewayProgramSettings = {
      ...configured,
      api: this.#api,
      requestedPorts: this.#requestedPorts,
      heldPorts: this.#heldPorts,
      liveSettingsFile,
      podUid,
      localhostCa: ensureLocalhostCa(dir.file("pki", "localhost"), cluster.id),
      ingressHttpPort: http.port || configured.ingressHttpPort,
      ingressHttpsPort: https.port || configured.ingressHttpsPort,
    };
    this.#process = new AddonProcess({ ...this.#options, name: this.name, settings });
    return this.#process.start();
  }
}
