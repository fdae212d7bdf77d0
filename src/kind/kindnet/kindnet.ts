// The pod network of kind's kindnetd, which runs while the container of its DaemonSet does.
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { Informer } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { CNI_VERSION, type CniPlugin } from "../../network/cni.ts";
import { IpRoute } from "../../network/iproute.ts";
import { Nft } from "../../network/nft.ts";
import { Resync } from "../../network/resync.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import {
  kindnetPlugins,
  masqueradeScript,
  ROUTE_PROTOCOL,
  type Route,
  routeChanges,
  routesTo,
} from "./core.ts";

const log = logger("kindnet");

/** Plugins that chain themselves to kind's, such as Istio's and Multus, look for this file. */
const CONFIG_FILE = "/etc/cni/net.d/10-kindnet.conflist";
/** Milliseconds, as in kindnetd. */
const PERIOD = 10_000;

export interface KindnetOptions {
  transport: ApiTransport;
  nodeName: string;
  podCidrs: readonly string[];
  clusterPodCidrs: readonly string[];
  mtu: number;
  /** Without nftables, kube-proxy masquerades, and `hostPortPlugins` replace the portmap plugin. */
  hasNftables: boolean;
  hostPortPlugins: readonly CniPlugin[];
}

export class Kindnet implements Component {
  readonly name = "kindnet";
  readonly #failureLog = new FailureLog({ log, recovery: "Added the routes to other nodes" });
  readonly #options: KindnetOptions;
  readonly #nodes: Informer<core.Node>;
  readonly #stop = new AbortController();
  #resync: Resync | undefined;
  #problem: string | undefined = "waiting for the Node cache to sync";

  constructor(options: KindnetOptions) {
    this.#options = options;
    this.#nodes = new Informer<core.Node>(options.transport, nodes);
  }

  async start(): Promise<void> {
    const { podCidrs, clusterPodCidrs, mtu, hasNftables, hostPortPlugins } = this.#options;
    const plugins = kindnetPlugins(podCidrs, mtu, hasNftables ? undefined : hostPortPlugins);
    if (hasNftables) await new Nft().apply(clusterPodCidrs.map(masqueradeScript).join(""));
    writeAtomic(
      CONFIG_FILE,
      JSON.stringify({ cniVersion: CNI_VERSION, name: this.name, plugins }, null, 2),
    );
    const sync = (): void => this.#resync?.requestSync();
    this.#nodes.on({
      add: sync,
      update: (old, node) => deepEqual(routesTo(old), routesTo(node)) || sync(),
      delete: sync,
    });
    this.#nodes.start();
    void this.#nodes.synced.then(() => {
      const options = {
        clock: realClock,
        changed: () => false,
        failed: () => this.#problem !== undefined,
        period: PERIOD,
      };
      this.#resync = new Resync(options, () => this.#syncRoutes(), this.#stop.signal);
    });
  }

  notReady(): string | undefined {
    return this.#problem ?? this.#nodes.trouble;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#nodes.stop(), this.#resync?.stopped]);
  }

  async #syncRoutes(): Promise<void> {
    const others = this.#nodes.lister
      .list()
      .filter(({ metadata }) => metadata.name !== this.#options.nodeName);
    try {
      const ip = new IpRoute();
      const [found] = await ip.list<Route>("ip", [`route show table all proto ${ROUTE_PROTOCOL}`]);
      await ip.applyOrThrow("ip", routeChanges(others.flatMap(routesTo), found!.rows));
      this.#problem = undefined;
      this.#failureLog.succeeded();
    } catch (error) {
      const { message } = error as Error;
      this.#failureLog.failed("Failed to add the routes to other nodes; will retry", error);
      this.#problem = message;
    }
  }
}
