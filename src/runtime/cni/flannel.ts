// The flannel CNI plugin (flannel-io/cni-plugin), for a machine that lacks its executable. It
// configures another plugin, by default `bridge`, with the subnet that Flannel has leased.
import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { formatNetwork, type Network } from "../../api/rules/ip.ts";
import type { CniPlugin, CniResult } from "../../network/cni.ts";
import {
  readPodNetworks,
  readSubnetFile,
  type SubnetFile,
} from "../../network/flannel-subnet-file.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";

interface FlannelPlugin extends CniPlugin {
  subnetFile?: string;
  /** Has the delegate's configuration of each container, as upstream's plugin stores it. */
  dataDir?: string;
  delegate?: Partial<CniPlugin>;
}

const SUBNET_FILE = "/run/flannel/subnet.env";
const DATA_DIR = "/var/lib/cni/flannel";
const defaultRoutes = { IPv4: "0.0.0.0/0", IPv6: "::/0" };

/** The configuration of the plugin that does the work. */
function delegateOf(
  plugin: FlannelPlugin,
  leased: SubnetFile,
  networks: readonly Network[],
): CniPlugin {
  const given = plugin.delegate ?? {};
  if ("type" in given && typeof given.type !== "string")
    throw new Error("'delegate' dictionary, if present, must have (string) 'type' field");
  for (const field of ["name", "ipam"])
    if (field in given)
      throw new Error(
        `'delegate' dictionary must not have '${field}' field, it'll be set by flannel`,
      );
  const subnets = [leased.subnet, leased.ipv6Subnet].filter((subnet) => subnet !== undefined);

  const routes = [
    ...((plugin.ipam?.routes ?? []) as { dst?: string }[]),
    ...networks.map((network) => ({ dst: formatNetwork(network) })),
  ];
  const delegate: CniPlugin = {
    type: "bridge",
    capabilities: plugin.capabilities,
    ipMasq: !leased.ipMasq,
    mtu: leased.mtu,
    ...given,
    ipam: {
      type: "host-local",
      ...plugin.ipam,
      ranges: subnets.map((subnet) => [{ subnet: formatNetwork(subnet) }]),
      routes,
    },
  };
  if (delegate.type !== "bridge") return delegate;

  // The in-process bridge plugin needs its defaults spelled out.
  delegate.bridge ??= "cni0";
  delegate.isGateway ??= true;
  if (delegate.isDefaultGateway === true) {
    delegate.isDefaultGateway = undefined;
    delegate.isGateway = true;
    for (const dst of subnets.map(({ family }) => defaultRoutes[family]))
      if (!routes.some((route) => route.dst === dst)) routes.push({ dst });
  }
  return delegate;
}

/** A power cut can tear a record of upstream's plugin, which must not keep its pod from ending. */
function readDelegate(record: string): CniPlugin | undefined {
  const text = readText(record);
  try {
    return text === undefined ? undefined : (JSON.parse(text) as CniPlugin);
  } catch (err) {
    logger("cni").warn("Ignoring a corrupt record of the flannel plugin", { file: record, err });
    return undefined;
  }
}

/** @param invoke runs the same command with the delegate */
export async function invokeFlannel(
  command: "ADD" | "DEL",
  plugin: FlannelPlugin,
  containerId: string,
  invoke: (delegate: CniPlugin) => Promise<CniResult | undefined>,
): Promise<CniResult | undefined> {
  const { subnetFile = SUBNET_FILE, dataDir = DATA_DIR } = plugin;
  const record = join(dataDir, containerId);
  if (command === "DEL") {
    // After a reboot, the subnet file may be missing or have another subnet.
    const delegate = readDelegate(record);
    if (delegate) await invoke(delegate);
    rmSync(record, { force: true });
    return undefined;
  }
  const leased = readSubnetFile(subnetFile);
  if (!leased.subnet && !leased.ipv6Subnet)
    throw new Error(
      `plugin type="flannel" failed (add): no subnet in ${subnetFile}; is Flannel running?`,
    );
  const networks = readPodNetworks(subnetFile);
  const missing = [
    ...(networks.length === 0 ? ["FLANNEL_NETWORK", "FLANNEL_IPV6_NETWORK"] : []),
    ...(leased.mtu === undefined ? ["FLANNEL_MTU"] : []),
    ...(leased.ipMasq === undefined ? ["FLANNEL_IPMASQ"] : []),
  ];
  if (missing.length > 0)
    throw new Error(
      `plugin type="flannel" failed (add): ${subnetFile} is missing ${missing.join(", ")}`,
    );
  const delegate = delegateOf(plugin, leased, networks);
  mkdirSync(dirname(record), { recursive: true, mode: 0o700 });
  writeAtomic(record, JSON.stringify(delegate), 0o600);
  return invoke(delegate);
}
