// Finds the tunnels between nodes. As in upstream, host endpoints allow them regardless of policy.
// The pod traffic inside is subject to the pods' own policies.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { network } from "../../api/rules/calico-values.ts";
import { formatAddress, type Network } from "../../api/rules/ip.ts";
import { InformerFactory } from "../../client/informer.ts";
import { keyOf, nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { type IpPool, ipPools } from "../ipam/model/resources.ts";
import { tunnelHostAddress } from "../model/annotations.ts";
import { watchCalicoObjects } from "../model/either-group.ts";
import type { FelixSpec } from "../resources/felix.ts";
import type { Tunnels } from "./rules/hosts.ts";

export const VXLAN_PORT = 4789;

/** The hosts whose VXLAN and IP-in-IP packets are accepted. */
export function tunnelSources(allNodes: readonly coreV1.Node[], felix: FelixSpec): Network[] {
  const addresses = allNodes.flatMap((node) =>
    (["IPv4", "IPv6"] as const).flatMap((family) => tunnelHostAddress(node, family) ?? []),
  );
  return [...addresses.map(formatAddress), ...(felix.externalNodesList ?? [])].map(network);
}

export function tunnelsOf(
  allNodes: readonly coreV1.Node[],
  pools: readonly IpPool[],
  felix: FelixSpec,
): Tunnels {
  const uses = (mode: "vxlanMode" | "ipipMode") =>
    pools.some(({ spec }) => spec[mode] === "Always" || spec[mode] === "CrossSubnet");
  const [vxlan, ipip] = [uses("vxlanMode"), uses("ipipMode")];
  return {
    peers: vxlan || ipip ? tunnelSources(allNodes, felix) : [],
    vxlanPort: vxlan ? (felix.vxlanPort ?? VXLAN_PORT) : undefined,
    ipip,
    wireguardPorts: [
      ...(felix.wireguardEnabled ? [felix.wireguardListeningPort ?? 51820] : []),
      ...(felix.wireguardEnabledV6 ? [felix.wireguardListeningPortV6 ?? 51821] : []),
    ],
  };
}

export class TunnelWatch {
  readonly #informers: InformerFactory;
  readonly #pools = new Map<string, IpPool>();

  /** Starts to watch nodes and pools. */
  constructor(
    transport: ApiTransport,
    options: { clock: Clock; log: Logger },
    changed: () => void,
  ) {
    this.#informers = new InformerFactory(transport, options);
    const handler = { add: changed, update: changed, delete: changed };
    this.#informers
      .for(nodes, {
        keep: ({ metadata, status }) =>
          ({ metadata, status: { addresses: status?.addresses } }) as coreV1.Node,
      })
      .on(handler);
    void watchCalicoObjects(this.#informers, [ipPools], () => ({
      put: (pool) => {
        this.#pools.set(keyOf(pool), pool as IpPool);
        changed();
      },
      remove: (pool) => {
        this.#pools.delete(keyOf(pool));
        changed();
      },
    }));
    this.#informers.start();
  }

  tunnels(felix: FelixSpec): Tunnels {
    return tunnelsOf(this.#informers.for(nodes).lister.list(), [...this.#pools.values()], felix);
  }

  stop(): Promise<void> {
    return this.#informers.stop();
  }
}
