// The two ways to lead port 53 of a virtual address to a forwarder for the machine's DNS servers.
import { familyOf, joinHostPort } from "../../api/rules/ip.ts";
import type { Listener } from "../../dns/listener.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { Nft } from "../../network/nft.ts";
import { describeFailure, Relay } from "../../network/relay/relay.ts";
import { StaticTables } from "../../network/static-tables.ts";
import type { NftBase } from "../../network/table.ts";
import { VirtualAddresses } from "../../network/virtual-addresses.ts";
import type { Logger } from "../../platform/log.ts";
import { familySyntax } from "../../proxy/family.ts";
import { hostDnsTable } from "../model/node-layout.ts";
import type { Host } from "./host.ts";

export type RelayHost = Pick<Host, "id" | "address">;

export interface DnsRoute {
  /** Whether `ensure` may have something to do. */
  changed(): boolean;
  ensure(): Promise<unknown>;
  close(): Promise<void>;
}

/** Starts the forwarder. */
export type OpenDnsRoute = (host: RelayHost, address: string, log: Logger) => Promise<DnsRoute>;

async function openForwarder(address: string, log: Logger): Promise<Listener> {
  const { openForwardingServer } = await import("../../dns/forwarding-server.ts");
  return openForwardingServer(address, "/etc/resolv.conf", log);
}

function relayChains(host: RelayHost, virtual: string, port: number): NftBase {
  const { ip } = familySyntax[familyOf(host.address)];
  const to = (address: string, dport: number): string =>
    `${ip} daddr ${address} meta l4proto { tcp, udp } th dport ${dport}`;
  return {
    chains: [
      {
        name: "relay",
        hook: "nat hook prerouting priority dstnat",
        rules: [`${to(virtual, 53)} dnat to ${joinHostPort(host.address, port)}`],
      },
      // The node's address may be public, and must not become an open resolver.
      {
        name: "guard",
        hook: "filter hook prerouting priority mangle",
        rules: [`${to(host.address, port)} ct state new drop`],
      },
    ],
  };
}

export const routeWithNftables: OpenDnsRoute = async (host, address, log) => {
  const forwarder = await openForwarder(host.address, log);
  const { port } = forwarder;
  new PortClaims(host.id).listen(
    "host-dns",
    ["tcp", "udp"].map((protocol) => ({
      owner: "the DNS relay",
      address: host.address,
      protocol,
      port,
    })),
  );
  const nft = new Nft();
  const id = { family: familySyntax[familyOf(host.address)].ip, name: hostDnsTable(host.id) };
  const base = relayChains(host, address, port);
  const tables = new StaticTables(nft, () => nft.generation(), [{ id, base }]);
  return {
    changed: () => tables.changed(),
    ensure: () => tables.ensure(),
    close: () => forwarder.close(),
  };
};

export const routeWithRelay: OpenDnsRoute = async (host, address, log) => {
  const ip = "127.0.0.1";
  const forwarder = await openForwarder(ip, log);
  const addresses = new VirtualAddresses(`kd-${host.id}`);
  const relay = new Relay({ log });
  const pools = [{ backends: [{ ip, port: forwarder.port }] }];
  const frontend = { ip: address, port: 53, netns: addresses.netns, pools };
  relay.set("dns", [
    { ...frontend, protocol: "tcp" },
    { ...frontend, protocol: "udp" },
  ]);
  let isRouted = false;
  return {
    changed: () => !isRouted,
    async ensure() {
      const [failure] = await relay.apply();
      if (failure) throw new Error(`failed to listen on ${describeFailure(failure)}`);
      await addresses.sync({ addresses: [address] });
      isRouted = true;
    },
    async close() {
      await relay.stop();
      await addresses.stop();
      await forwarder.close();
    },
  };
};
