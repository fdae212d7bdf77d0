// Lets pods with dnsPolicy Default use a DNS server that listens only on the machine's loopback, as
// Docker's 127.0.0.11 does.
//
// Pods get a virtual address, which a DNAT rule leads to a forwarder on a free port. So port 53
// stays free for host-network pods, and nodes in network namespaces reach the forwarder by their
// default route. Cluster DNS cannot do this job: a user's CoreDNS that replaces it would forward to
// itself.
import { familyOf } from "../../api/rules/ip.ts";
import type { Listener } from "../../dns/listener.ts";
import { hasOnlyLoopbackServers, inheritedDns } from "../../kubelet/pod/dns.ts";
import { Nft } from "../../network/nft.ts";
import { Resync } from "../../network/resync.ts";
import { StaticTables } from "../../network/static-tables.ts";
import type { NftBase } from "../../network/table.ts";
import type { Component } from "../../platform/component.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import { familySyntax, hostPort } from "../../proxy/family.ts";
import { hostDnsTable } from "../model/node-layout.ts";
import type { Host } from "./host.ts";

type RelayHost = Pick<Host, "id" | "address">;

const log = logger("host-dns");

/**
 * Milliseconds between reads of resolv.conf, which a VPN client may point to loopback at any time.
 */
const PERIOD = 5000;

/**
 * The virtual address, which differs between the clusters of a machine. 169.254.64.0/18 avoids the
 * addresses that clouds use.
 */
export function hostDnsAddress({ id, address }: RelayHost): string {
  if (familyOf(address) === "IPv6") return `fd6b:${id.slice(0, 4)}:${id.slice(4)}::53`;
  const number = Number.parseInt(id, 16);
  return `169.254.${64 + ((number >>> 8) % 64)}.${number % 256}`;
}

function relayChains(host: RelayHost, port: number): NftBase {
  const { ip } = familySyntax[familyOf(host.address)];
  const to = (address: string, dport: number): string =>
    `${ip} daddr ${address} meta l4proto { tcp, udp } th dport ${dport}`;
  return {
    chains: [
      {
        name: "relay",
        hook: "nat hook prerouting priority dstnat",
        rules: [`${to(hostDnsAddress(host), 53)} dnat to ${hostPort(host.address, port)}`],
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

export class HostDnsRelay implements Component {
  readonly name = "host DNS relay";
  readonly #host: RelayHost;
  readonly #abort = new AbortController();
  #listener: Listener | undefined;
  #tables: StaticTables | undefined;
  #resync: Resync | undefined;
  #failure: string | undefined;

  constructor(host: RelayHost) {
    this.#host = host;
  }

  async start(): Promise<void> {
    const changed = (): boolean => this.#tables?.changed() ?? false;
    this.#resync = new Resync(
      { clock: realClock, changed, period: PERIOD },
      () => this.#sync(),
      this.#abort.signal,
    );
  }

  notReady(): string | undefined {
    return this.#failure;
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#resync?.stopped;
    await this.#listener?.close();
  }

  async #sync(): Promise<void> {
    try {
      if (!this.#tables && hasOnlyLoopbackServers(inheritedDns(readText)))
        this.#tables = await this.#open();
      if (this.#tables?.changed()) await this.#tables.ensure();
      this.#failure = undefined;
    } catch (error) {
      if (!this.#failure)
        log.error(
          "Failed to relay the machine's DNS server to pods with dnsPolicy Default; will retry",
          error,
        );
      this.#failure = (error as Error).message;
    }
  }

  async #open(): Promise<StaticTables> {
    const host = this.#host;
    const { openForwardingServer } = await import("../../dns/forwarding-server.ts");
    this.#listener = await openForwardingServer(host.address, "/etc/resolv.conf", log);
    const nft = new Nft();
    const id = { family: familySyntax[familyOf(host.address)].ip, name: hostDnsTable(host.id) };
    return new StaticTables(nft, () => nft.generation(), [
      { id, base: relayChains(host, this.#listener.port) },
    ]);
  }
}
