// CNI network configuration lists and plugin calls (containernetworking/cni SPEC).
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeAtomic } from "../platform/files.ts";

export interface CniPlugin {
  type: string;
  capabilities?: Record<string, boolean>;
  ipam?: { type?: string; dataDir?: string; [key: string]: unknown };
  [key: string]: unknown;
}

export interface CniConfig {
  cniVersion: string;
  /**
   * If the configuration offers several versions, those that the runtime supports, the highest
   * first.
   */
  cniVersions?: string[];
  disableGC?: boolean;
  name: string;
  plugins: CniPlugin[];
}

export interface CniResult {
  cniVersion?: string;
  interfaces?: { name: string; mac?: string; sandbox?: string }[];
  ips?: { address: string; gateway?: string; interface?: number }[];
  /** Results before version 0.3.0 have these instead of `ips`. */
  ip4?: { ip: string };
  ip6?: { ip: string };
  routes?: { dst: string; gw?: string }[];
  dns?: { nameservers?: string[]; search?: string[] };
}

/** The parameters of a call to an executable or in-process plugin. */
export interface CniCall {
  command: "ADD" | "DEL" | "CHECK";
  containerId: string;
  /** The path of the network namespace. Empty in a DEL call if the namespace no longer exists. */
  netns: string;
  ifName: string;
  /** The CNI_ARGS, such as K8S_POD_NAME. */
  args: Readonly<Record<string, string>>;
  /** The plugin's configuration, with the network's name and the previous plugin's result. */
  config: CniPlugin & { cniVersion?: string; name?: string; prevResult?: CniResult | undefined };
}

/** An in-process plugin. */
export type InProcessCniPlugin = (call: CniCall) => Promise<CniResult | undefined>;

/** In-process plugins by their `type`. */
export type InProcessCniPlugins = ReadonlyMap<string, InProcessCniPlugin>;

/** The name of the network in the configurations that kubun writes. */
export const NETWORK_NAME = "kubun";

/** Runtimes use the first file in name order. Each cluster has its own directory. */
const FILE = "10-kubun.conflist";

/**
 * The CNI version of kubun's networks. Plugins before 1.0, as in Ubuntu 22.04, support no later
 * one, and containerd does not negotiate.
 */
export const CNI_VERSION = "0.4.0";

export function writeCniConfig(confDir: string, plugins: readonly CniPlugin[]): void {
  mkdirSync(confDir, { recursive: true });
  const config: CniConfig = { cniVersion: CNI_VERSION, name: NETWORK_NAME, plugins: [...plugins] };
  writeAtomic(join(confDir, FILE), `${JSON.stringify(config, null, 2)}\n`);
}

export const removeCniConfig = (confDir: string): void =>
  rmSync(join(confDir, FILE), { force: true });
