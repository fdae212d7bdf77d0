// Host ports as sockets of the relay, for a node without nftables. They end with this process, and
// its successor opens them again.
import { type Address, formatAddress } from "../../api/rules/ip.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { servingListener } from "../../network/model/ports.ts";
import type { Frontend } from "../../network/relay/model.ts";
import { describeFailure, Relay } from "../../network/relay/relay.ts";
import { logger } from "../../platform/log.ts";
import { claimHostPorts, type HostPortDriver, targetsOf } from "./hostport.ts";
import { type HostPort, parseHostPort, portsOf } from "./hostport-rules.ts";
import type { PortMapping } from "./invoke.ts";

function frontendOf(pod: Address, port: HostPort): Frontend {
  const { protocol, hostPort, containerPort, hostIP } = port;
  if (protocol === "sctp")
    throw new Error(`host port ${hostPort}/sctp needs nftables, which this node does not use`);
  return {
    protocol,
    ip: formatAddress(hostIP ?? { family: pod.family, value: 0n }),
    port: hostPort,
    followsBackends: true,
    pools: [{ backends: [{ ip: formatAddress(pod), port: containerPort }] }],
  };
}

export class RelayedHostPorts implements HostPortDriver {
  readonly #relay = new Relay({ log: logger("cri-runtime") });
  /** The sandboxes whose ports are open. */
  readonly #open = new Set<string>();

  /** Throws if a port is in use, in which case the kubelet reports that and tries again. */
  async add(
    clusterId: string,
    sandboxId: string,
    podIps: readonly string[],
    _links: readonly string[],
    mappings: readonly PortMapping[],
  ): Promise<void> {
    const ports = mappings.map(parseHostPort);
    const frontends = targetsOf(podIps, ports).flatMap((pod) =>
      portsOf(pod, ports).map((port) => frontendOf(pod, port)),
    );
    if (frontends.length === 0) return;
    claimHostPorts(clusterId, sandboxId, ports);
    this.#relay.set(sandboxId, frontends);
    const failure = (await this.#relay.apply()).find(({ owner }) => owner === sandboxId);
    if (failure) throw new Error(`failed to open host port ${describeFailure(failure)}`);
    this.#open.add(sandboxId);
    const sockets = frontends.map((frontend) =>
      servingListener("a host port", "relayed", frontend),
    );
    new PortClaims(clusterId).listen(sandboxId, sockets);
  }

  async remove(clusterId: string, sandboxId: string): Promise<void> {
    this.#open.delete(sandboxId);
    this.#relay.set(sandboxId, []);
    await this.#relay.apply();
    new PortClaims(clusterId).release(sandboxId);
  }

  areMissing(_clusterId: string, sandboxId: string): boolean {
    return !this.#open.has(sandboxId);
  }

  /** A socket follows the host's addresses by itself. */
  async areStale(): Promise<boolean> {
    return false;
  }

  /** No other program can close the sockets. */
  generation(): undefined {}

  stop(): Promise<void> {
    this.#open.clear();
    return this.#relay.stop();
  }
}
