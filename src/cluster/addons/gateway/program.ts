// The entry point of the gateway's process.
import { basename, dirname } from "node:path";
import { Gateway } from "../../../gateway/gateway.ts";
import {
  type GatewaySettings,
  type LiveSettings,
  METRICS_PORT,
} from "../../../gateway/settings.ts";
import { PortClaims } from "../../../network/guard/port-claims.ts";
import { INGRESS_CONTROLLER, servingListener } from "../../../network/model/ports.ts";
import type { Component } from "../../../platform/component.ts";
import type { KeyPair } from "../../../platform/crypto/certificate.ts";
import { readJson } from "../../../platform/files.ts";
import { logger, setVerbosity } from "../../../platform/log.ts";
import { METRICS_CONTENT_TYPE } from "../../../platform/metrics.ts";
import { type HttpServer, serveHttp } from "../../../platform/runtime/serve-http.ts";
import { type DirectoryWatcher, watchDirectory } from "../../../platform/watch-directory.ts";
import { type ApiAccess, transportOf } from "../../processes/api-access.ts";
import { PodDialer } from "./pod-dialer.ts";
import { GatewayPolicies } from "./policies.ts";

const log = logger("gateway");

export type LiveProgramSettings = LiveSettings & { verbosity: number };

/** A change of these restarts the process. */
export interface GatewayProgramSettings
  extends Omit<GatewaySettings, keyof LiveSettings | "gatewayApi"> {
  api: ApiAccess;
  clusterId: string;
  advertiseAddress: string;
  nodeName: string;
  podUid: string;
  /** The path of the node's CRI socket. */
  runtimeSocket: string;
  clientRecordDir?: string;
  localhostCa?: KeyPair;
  /** The HTTP and HTTPS ports that the user asked for, which may have been in use. */
  requestedPorts: readonly number[];
  heldPorts: readonly number[];
  /** Has the LiveProgramSettings. */
  liveSettingsFile: string;
}

/** The gateway as an add-on: it connects from its pod, and serves /metrics where pods can scrape it. */
class GatewayProgram extends Gateway {
  readonly #host: string;
  readonly #liveSettingsFile: string;
  readonly #dialer: PodDialer;
  readonly #releasePorts: () => void;
  #server: HttpServer | undefined;
  #watcher: DirectoryWatcher | undefined;

  constructor({
    api,
    clusterId,
    podUid,
    runtimeSocket,
    liveSettingsFile,
    ...options
  }: GatewayProgramSettings) {
    const transport = transportOf(api, { stripManagedFields: false });
    const dialer = new PodDialer(options.nodeName, podUid, runtimeSocket);
    const policies = new GatewayPolicies(transport, options.nodeName);
    // These open the firewall to the cluster. Only `heldPorts` are refused to pods.
    const claim = (sockets: readonly { address: string; port: number }[]): void =>
      new PortClaims(clusterId).listen(
        "gateway",
        sockets.map(({ address, port }) =>
          servingListener(INGRESS_CONTROLLER, "published", { ip: address, protocol: "tcp", port }),
        ),
      );
    super({
      ...options,
      onHostPorts: claim,
      isAddon: true,
      transport,
      backendNetwork: {
        openTcp: dialer.openTcp,
        settled: () => dialer.settled(),
        findDenial: (ip, port) => policies.findDenial(ip, port),
      },
    });
    this.#host = options.advertiseAddress;
    this.#liveSettingsFile = liveSettingsFile;
    this.#dialer = dialer;
    this.#releasePorts = () => claim([]);
  }

  override async start(): Promise<void> {
    const file = this.#liveSettingsFile;
    this.#watcher = watchDirectory(dirname(file), (name) => {
      if (name === null || name === basename(file)) this.#readLiveSettings();
    });
    this.#readLiveSettings();
    this.#dialer.start();
    await super.start();
    try {
      this.#server = serveHttp({ host: this.#host, port: METRICS_PORT }, ({ url }) =>
        new URL(url).pathname === "/metrics"
          ? new Response(this.metrics(), { headers: { "content-type": METRICS_CONTENT_TYPE } })
          : new Response("404 page not found\n", { status: 404 }),
      );
    } catch (error) {
      log.error("Failed to serve metrics", error, { port: METRICS_PORT });
    }
  }

  override notReady(): string | undefined {
    return super.notReady() ?? this.#dialer.notReady();
  }

  override async stop(): Promise<void> {
    this.#watcher?.close();
    this.#dialer.stop();
    await Promise.all([super.stop(), this.#server?.stop()]);
    this.#releasePorts();
  }

  #readLiveSettings(): void {
    const settings = readJson<LiveProgramSettings>(this.#liveSettingsFile);
    if (!settings) return;
    setVerbosity(settings.verbosity);
    this.reconfigure(settings);
  }
}

export default (settings: GatewayProgramSettings): Component => new GatewayProgram(settings);
