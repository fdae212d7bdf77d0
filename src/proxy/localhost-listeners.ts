// Relays TCP NodePorts on the loopback addresses from which the kernel cannot forward: on ::1, and
// on 127.0.0.1 without route_localnet (upstream's pkg/proxy/localnodeportproxy).
import type { Family } from "../api/rules/ip.ts";
import type { Frontend } from "../network/relay/model.ts";
import { describeFailure, Relay } from "../network/relay/relay.ts";
import type { Logger } from "../platform/log.ts";
import type { Metrics } from "./metrics.ts";
import { localhost } from "./node-port-addresses.ts";
import { externalEndpoints, type ServicePort } from "./service-ports.ts";

export interface ListenerOptions {
  log: Logger;
  metrics: Pick<Metrics, "setListenerCount" | "listenFailed" | "observeKernel">;
}

export class LocalhostListeners {
  readonly #family: Family;
  readonly #options: ListenerOptions;
  readonly #relay: Relay;

  constructor(family: Family, options: ListenerOptions) {
    this.#family = family;
    this.#options = options;
    this.#relay = new Relay({ log: options.log });
    options.metrics.observeKernel(() => this.#relay.kernelCounts);
  }

  /**
   * Listens on exactly those node ports that have endpoints. A port that is in use is retried in
   * the next call.
   */
  async sync(ports: readonly ServicePort[]): Promise<void> {
    const { log, metrics } = this.#options;
    const frontends = ports
      .filter((p) => p.nodePort && p.protocol === "tcp" && externalEndpoints(p).length > 0)
      .map(
        (p): Frontend => ({
          protocol: "tcp",
          ip: localhost[this.#family],
          port: p.nodePort,
          pools: [{ backends: externalEndpoints(p).map(({ ip, port }) => ({ ip, port })) }],
          affinity: p.affinity ? { group: String(p.nodePort), seconds: p.affinity } : undefined,
        }),
      );
    this.#relay.set("node ports", frontends);
    for (const failure of await this.#relay.apply()) {
      log.error("Failed to serve a NodePort on localhost", describeFailure(failure));
      metrics.listenFailed(this.#family);
    }
    metrics.setListenerCount(this.#family, this.#relay.counts.listeners);
  }

  stop(): Promise<void> {
    return this.#relay.stop();
  }
}
