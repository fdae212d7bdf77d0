// Creates the backend that the network configuration selects.
import type { Family, Network } from "../api/rules/ip.ts";
import type { IpRoute } from "../network/iproute.ts";
import { HostGateway } from "./host-gw.ts";
import type { Backend, ExternalInterface, LeaseAttributes, NetworkConfig } from "./model/types.ts";
import { Udp } from "./udp/udp.ts";
import { Vxlan } from "./vxlan/vxlan.ts";

/** Overrides upstream's device names. The udp backend uses the IPv4 name for both families. */
export type DeviceNames = Partial<Record<Family, string>>;

export interface BackendOptions {
  config: NetworkConfig;
  external: ExternalInterface;
  ip: IpRoute;
  /** The network namespace that `ip` works in, if not this process' own. */
  netns?: string;
  /** This host's lease attributes from its previous run. */
  storedAttributes: Partial<LeaseAttributes>;
  /** The networks of an earlier configuration. */
  staleNetworks?: readonly Network[];
  names?: DeviceNames;
  wireguardKeyFile?: string | undefined;
}

export async function makeBackend({
  config,
  external,
  ip,
  netns,
  storedAttributes,
  staleNetworks,
  names,
  wireguardKeyFile,
}: BackendOptions): Promise<Backend> {
  const { backend } = config;
  switch (backend.type) {
    case "vxlan":
      return Vxlan.make({
        config: { ...config, backend },
        external,
        ip,
        netns,
        storedAttributes,
        staleNetworks,
        ...(names ? { devices: names } : {}),
      });
    case "wireguard": {
      const { WireGuard } = await import("./wireguard.ts");
      return new WireGuard({
        config: { ...config, backend },
        external,
        ip,
        netns,
        devices: names,
        keyFile: wireguardKeyFile,
      });
    }
    case "host-gw":
      return new HostGateway({ config, external, ip });
    case "udp":
      return new Udp({
        config: { ...config, backend },
        external,
        ip,
        ...(names?.IPv4 ? { device: names.IPv4 } : {}),
        ...(netns === undefined ? {} : { namespace: netns }),
      });
  }
}
