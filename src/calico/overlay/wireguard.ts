// A node's WireGuard device of one family, with Felix's annotations and tunnel address.

import { parseDuration } from "../../api/codec/time.ts";
import type * as core from "../../api/gen/core/v1.ts";
import {
  type Address,
  addressBits,
  type Family,
  formatAddress,
  type Network,
  overlaps,
  parseAddress,
} from "../../api/rules/ip.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { runCommands } from "../../network/host.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { ListedRoute } from "../../network/kernel/routes.ts";
import { WireGuardDevice } from "../../network/wireguard/device.ts";
import { loadPrivateKey, publicKeyOf } from "../../network/wireguard/keys.ts";
import type { WireGuardPeer } from "../../network/wireguard/messages.ts";
import { mustRun, run } from "../../platform/process.ts";
import type { Ipam } from "../ipam/mod.ts";
import { addressAnnotation, annotate } from "../model/annotations.ts";
import type { FelixSpec } from "../resources/felix.ts";
import type { NodeNetwork } from "./routes.ts";
import {
  type RouteTable,
  tableChanges,
  type WireGuardHost,
  type WireGuardNetwork,
  wireguardPlan,
} from "./wireguard-routes.ts";

export interface WireGuardNames {
  links: Readonly<Record<Family, string>>;
  /** The number of a routing table that nothing else uses. */
  table: number;
  /** The private key's file, which is created if it is missing. */
  keyFile: string;
}

export interface WireGuardOptions extends WireGuardNames {
  transport: ApiTransport;
  ipam: Ipam;
  nodeName: string;
}

export interface WireGuardSettings {
  port: number;
  mtu: number;
  /** The persistent keepalive interval, in seconds. */
  keepalive: number;
  rulePriority: number;
}

const upstreamNames = {
  IPv4: {
    key: "WireguardPublicKey",
    address: "IPv4WireguardInterfaceAddr",
    host: "IPv4Address",
    handle: "wireguard-tunnel-addr",
    type: "wireguardTunnelAddress",
  },
  IPv6: {
    key: "WireguardPublicKeyV6",
    address: "IPv6WireguardInterfaceAddr",
    host: "IPv6Address",
    handle: "wireguard-v6-tunnel-addr",
    type: "wireguardV6TunnelAddress",
  },
} as const;

const hostNetwork = ({ family, value }: Address): Network => ({
  family,
  base: value,
  prefix: addressBits(family),
});

/** Bytes of the IP, UDP and WireGuard headers. */
const overhead = { IPv4: 60, IPv6: 80 } as const;

/**
 * Returns the settings with Felix's defaults, or undefined if WireGuard is off for the IP family.
 */
export function wireguardSettings(
  spec: FelixSpec,
  family: Family,
  uplinkMtu: number,
): WireGuardSettings | undefined {
  const [isEnabled, port, mtu] =
    family === "IPv4"
      ? [spec.wireguardEnabled, spec.wireguardListeningPort ?? 51820, spec.wireguardMTU]
      : [spec.wireguardEnabledV6, spec.wireguardListeningPortV6 ?? 51821, spec.wireguardMTUV6];
  if (!isEnabled) return undefined;
  const keepalive = Math.min(
    Math.ceil(parseDuration(spec.wireguardKeepAlive ?? "0s") / 1e9),
    65_535,
  );
  return {
    port,
    mtu: mtu ?? uplinkMtu - overhead[family],
    keepalive,
    rulePriority: spec.wireguardRoutingRulePriority ?? 99,
  };
}

/** Rules need their own `ip` process, because a batch cannot select the IP family. */
const ipOf = (family: Family): string[] => ["ip", family === "IPv4" ? "-4" : "-6"];

/** The priorities of the rules that look up the table. */
async function rulesFor(family: Family, table: number): Promise<number[]> {
  // The command fails on a kernel without this IP family.
  const { stdout } = await run([...ipOf(family), "-json", "rule", "show", "table", String(table)]);
  return (JSON.parse(stdout || "[]") as { priority?: number }[]).flatMap(
    (rule) => rule.priority ?? [],
  );
}

/**
 * Ensures that one `ip rule`, at `priority`, looks up the table. If `priority` is undefined,
 * deletes all rules for the table.
 */
async function syncRule(
  family: Family,
  table: number,
  priority: number | undefined,
): Promise<void> {
  const found = await rulesFor(family, table);
  const change = (verb: string, at: number) =>
    mustRun([...ipOf(family), "rule", verb, "priority", String(at), "lookup", String(table)]);
  if (priority !== undefined && !found.includes(priority)) await change("add", priority);
  for (const other of found) if (other !== priority) await change("delete", other);
}

async function syncTable(
  family: Family,
  { table, links }: Omit<WireGuardNames, "keyFile">,
  desired: RouteTable,
  problems: string[],
): Promise<string[]> {
  const ip = new IpRoute();
  const [all] = await ip.list<ListedRoute>("ip", ["route show table all"]);
  const found = all!.rows.filter(
    (route) => route.table === String(table) && route.dst.includes(":") === (family === "IPv6"),
  );
  return runCommands(ip, "ip", tableChanges(table, links[family], desired, found), problems);
}

/** Removes the rule, the routes and the device, where they exist. */
export async function removeWireGuard(
  family: Family,
  names: Omit<WireGuardNames, "keyFile">,
): Promise<void> {
  await syncTable(family, names, new Map(), []);
  await new IpRoute().apply("ip", [`link delete ${names.links[family]}`]);
  // Delete the rule last. After a crash, disable() finds the remaining rule and repeats the
  // cleanup.
  await syncRule(family, names.table, undefined);
}

export class WireGuard {
  readonly #family: Family;
  readonly #options: WireGuardOptions;
  readonly #device: WireGuardDevice;
  /** Set once all WireGuard state of this family is known to be removed. */
  #isOff = false;

  constructor(family: Family, options: WireGuardOptions) {
    this.#family = family;
    this.#options = options;
    this.#device = new WireGuardDevice(options.links[family], new IpRoute());
  }

  get #handle(): string {
    return `${upstreamNames[this.#family].handle}-${this.#options.nodeName}`;
  }

  /**
   * Returns the changes. The routing table is synced even if the device fails, so that nothing is
   * sent in clear text.
   */
  async enable(
    settings: WireGuardSettings,
    nodes: readonly core.Node[],
    { pools, disabledPools }: Pick<WireGuardNetwork, "pools" | "disabledPools">,
    blocks: readonly NodeNetwork[],
    problems: string[],
  ): Promise<string[]> {
    this.#isOff = false;
    const { nodeName, table } = this.#options;
    const names = upstreamNames[this.#family];
    const hosts = nodes.flatMap((node): WireGuardHost[] => {
      const address = addressAnnotation(node, names.host);
      const publicKey = node.metadata.annotations?.[`projectcalico.org/${names.key}`];
      return address ? [{ name: node.metadata.name!, address, publicKey }] : [];
    });
    // With `kubun up`, the first node's IP is inside the pool, but no IPAM block covers it while
    // all nodes share one machine.
    const nodeAddresses = nodes.flatMap(({ metadata, status }) =>
      (status?.addresses ?? [])
        .flatMap(({ address = "" }) => parseAddress(address) ?? [])
        .map((address) => ({ network: hostNetwork(address), host: metadata.name! })),
    );
    const nodeNetworks = [...blocks, ...nodeAddresses].filter(({ network }) =>
      pools.some((pool) => overlaps(pool, network)),
    );
    const plan = wireguardPlan({
      self: nodeName,
      hosts,
      pools,
      disabledPools,
      nodeNetworks,
      ...settings,
    });
    problems.push(...plan.problems);
    const changes: string[] = [];
    try {
      changes.push(
        ...(await this.#syncDevice(
          settings,
          plan.peers,
          pools,
          nodes.find(({ metadata }) => metadata.name === nodeName),
        )),
      );
    } catch (error) {
      problems.push((error as Error).message);
      // If the device is already up, keep routing through it. Otherwise, make the remote pod CIDRs
      // unreachable.
      const [link] = await new IpRoute().list<{ flags: string[] }>("ip", [
        `link show dev ${this.#device.name}`,
      ]);
      if (!link!.rows[0]?.flags.includes("UP"))
        for (const [cidr, type] of plan.table)
          if (type === "unicast") plan.table.set(cidr, "unreachable");
    }
    changes.push(...(await syncTable(this.#family, this.#options, plan.table, problems)));
    await syncRule(this.#family, table, settings.rulePriority);
    return changes;
  }

  async disable(localNode: core.Node | undefined): Promise<void> {
    const { key, address } = upstreamNames[this.#family];
    if (this.#isOff) return;
    const { ipam, transport, table } = this.#options;
    if (
      (localNode && addressAnnotation(localNode, address)) ||
      // Peers would keep encrypting for this key.
      localNode?.metadata.annotations?.[`projectcalico.org/${key}`] ||
      (await rulesFor(this.#family, table)).length > 0
    ) {
      await ipam.releaseHandle(this.#handle);
      await removeWireGuard(this.#family, this.#options);
      if (localNode) await annotate(transport, localNode, { [key]: null, [address]: null });
    }
    this.#isOff = true;
  }

  /**
   * Syncs the device. Its address is the source of host-to-pod packets, and comes from IPAM so that
   * peers have it in allowedIPs.
   */
  async #syncDevice(
    { port, mtu }: WireGuardSettings,
    peers: WireGuardPeer[],
    pools: readonly Network[],
    localNode: core.Node | undefined,
  ): Promise<string[]> {
    const { ipam, nodeName, transport, keyFile } = this.#options;
    const [family, handle, names] = [this.#family, this.#handle, upstreamNames[this.#family]];
    const assigned = (await ipam.addressesOf(handle)).find((address) =>
      pools.some((pool) => overlaps(pool, hostNetwork(address))),
    );
    // An earlier address would keep a block of a deleted pool.
    if (!assigned) await ipam.releaseHandle(handle);
    const address =
      assigned ??
      (await ipam.assign({
        family,
        node: nodeName,
        handle,
        use: "Tunnel",
        attributes: { type: names.type },
      }));
    const privateKey = loadPrivateKey(keyFile);
    const changes = await this.#device.sync({
      privateKey,
      port,
      mtu,
      peers,
      subnets: [hostNetwork(address)],
    });
    if (localNode)
      await annotate(transport, localNode, {
        [names.key]: publicKeyOf(privateKey),
        [names.address]: formatAddress(address),
      });
    return changes;
  }
}
