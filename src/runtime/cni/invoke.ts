// Runs CNI plugins (containernetworking/cni SPEC 1.1.0, "Execution protocol").

import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import type { CniResult, InProcessCniPlugins } from "../../network/cni.ts";
import { forgetFlowsOf } from "../../network/released-addresses.ts";
import { run } from "../../platform/process.ts";
import { inProcessBridgePlugin } from "./bridge/plugin.ts";
import type { Capabilities } from "./capabilities.ts";
import { type CniConfig, type CniPlugin, isVersionAtLeast } from "./config.ts";
import { invokeFlannel } from "./flannel.ts";
import { decodeError, decodeResult, decodeVersions } from "./replies.ts";

export type { CniResult };

export interface PortMapping {
  hostPort: number;
  containerPort: number;
  protocol: string;
  hostIP?: string;
}

export interface CniTarget {
  containerId: string;
  /** The path of the network namespace. It is empty for a DEL if the namespace no longer exists. */
  netns: string;
  ifName: string;
  /** The values of CNI_ARGS, such as K8S_POD_NAME. */
  args: Record<string, string>;
  portMappings: readonly PortMapping[];
  capabilities?: Capabilities;
  /** Plugins that run in this process. */
  inProcessPlugins?: InProcessCniPlugins | undefined;
}

/** The error object that a plugin returns (SPEC, "Error"). */
export class CniError extends Error {
  override name = "CniError";
  readonly code: number;
  constructor(plugin: string, command: string, code: number, message: string) {
    super(`plugin type=${JSON.stringify(plugin)} failed (${command.toLowerCase()}): ${message}`);
    this.code = code;
  }
}

/** Milliseconds that a plugin may take. */
const TIMEOUT = 60_000;

function pluginPath(type: string, binDirs: readonly string[]): string {
  for (const dir of binDirs) if (existsSync(join(dir, type))) return join(dir, type);
  throw new Error(`failed to find plugin ${JSON.stringify(type)} in path [${binDirs.join(" ")}]`);
}

/** An installed flannel plugin takes precedence over the built-in one. */
const isBuiltInFlannel = ({ type }: CniPlugin, binDirs: readonly string[]): boolean =>
  type === "flannel" && !binDirs.some((dir) => existsSync(join(dir, type)));

/** Returns the runtimeConfig for the capabilities that the plugin declares. */
function runtimeConfig(plugin: CniPlugin, target: CniTarget): Record<string, unknown> | undefined {
  const offered = {
    ...target.capabilities,
    portMappings: () => (target.portMappings.length > 0 ? target.portMappings : undefined),
  };
  const declared = Object.entries(offered)
    .map(([name, value]) => [name, plugin.capabilities?.[name] ? value() : undefined] as const)
    .filter(([, value]) => value !== undefined);
  return declared.length > 0 ? Object.fromEntries(declared) : undefined;
}

async function invoke(
  command: "ADD" | "DEL",
  config: CniConfig,
  plugin: CniPlugin,
  target: CniTarget,
  binDirs: readonly string[],
  prevResult: CniResult | undefined,
): Promise<CniResult | undefined> {
  if (isBuiltInFlannel(plugin, binDirs))
    return invokeFlannel(command, plugin, target.containerId, (delegate) =>
      invoke(command, config, delegate, target, binDirs, prevResult),
    );
  const { capabilities: _, ...rest } = plugin;
  const input = {
    ...rest,
    cniVersion: config.cniVersion,
    name: config.name,
    runtimeConfig: runtimeConfig(plugin, target),
    prevResult,
  };
  const program = target.inProcessPlugins?.get(plugin.type) ?? inProcessBridgePlugin(input);
  if (program) {
    const { containerId, netns, ifName, args } = target;
    return program({ command, containerId, netns, ifName, args, config: input }).catch(
      (error: unknown) => {
        throw new CniError(plugin.type, command, 0, (error as Error).message);
      },
    );
  }
  const args = { IgnoreUnknown: "1", ...target.args };
  const output = await execute(plugin.type, command, input, binDirs, {
    CNI_CONTAINERID: target.containerId,
    CNI_NETNS: target.netns,
    CNI_IFNAME: target.ifName,
    CNI_ARGS: Object.entries(args)
      .map(([k, v]) => `${k}=${v}`)
      .join(";"),
  });
  // The output of DEL has no meaning.
  return command === "ADD" && output !== "" ? decodeResult(output) : undefined;
}

/** Runs a plugin, and returns its output. */
async function execute(
  type: string,
  command: string,
  input: object,
  binDirs: readonly string[],
  env: Record<string, string> = {},
): Promise<string> {
  const result = await run([pluginPath(type, binDirs)], {
    input: JSON.stringify(input),
    timeout: TIMEOUT,
    env: { ...process.env, ...env, CNI_COMMAND: command, CNI_PATH: binDirs.join(":") },
  });
  if (result.code !== 0)
    throw failure(type, command, result.stdout, result.stderr || `exit code ${result.code}`);
  return result.stdout.trim();
}

function failure(plugin: string, command: string, stdout: string, fallback: string): CniError {
  try {
    const { code, msg, details } = decodeError(stdout);
    return new CniError(
      plugin,
      command,
      code ?? 0,
      [msg, details].filter(Boolean).join("; ") || fallback.trim(),
    );
  } catch {
    // The output is not a CNI error object, so report it as it is.
    return new CniError(plugin, command, 0, (stdout.trim() || fallback).trim());
  }
}

/** Runs CNI ADD for each plugin in order, passing the previous plugin's result as prevResult. */
export async function addNetwork(
  config: CniConfig,
  target: CniTarget,
  binDirs: readonly string[],
): Promise<CniResult> {
  let result: CniResult | undefined;
  for (const plugin of config.plugins)
    result = (await invoke("ADD", config, plugin, target, binDirs, result)) ?? result;
  return result ?? {};
}

/**
 * Runs CNI DEL for the plugins in reverse order. Every plugin is called, and the first failure is
 * thrown at the end.
 */
export async function delNetwork(
  config: CniConfig,
  target: CniTarget,
  binDirs: readonly string[],
  cached?: CniResult,
): Promise<void> {
  // Once the namespace is gone, as after a reboot, the addresses may be another pod's.
  if (cached && existsSync(target.netns)) await forgetFlowsOf(addressesOf(cached, target.ifName));
  const failures: unknown[] = [];
  for (const plugin of [...config.plugins].reverse()) {
    try {
      await invoke(
        "DEL",
        config,
        plugin,
        target,
        binDirs,
        isVersionAtLeast(config, "0.4.0") ? cached : undefined,
      );
    } catch (error) {
      failures.push(error);
    }
  }
  if (failures.length > 0) throw failures[0];
}

/**
 * Extracts the pod's IPs from a result of any CNI version, ignoring IPs of other interfaces, such
 * as host-side links.
 */
export function addressesOf(
  { ips = [], ip4, ip6, interfaces = [] }: CniResult,
  ifName: string,
): string[] {
  const podIps = ips.filter(
    ({ interface: index = -1 }) => (interfaces[index]?.name ?? ifName) === ifName,
  );
  return [...podIps.map(({ address }) => address), ip4?.ip, ip6?.ip].flatMap(
    (cidr) => cidr?.split("/")[0] ?? [],
  );
}

/** The versions of the specification that an executable plugin supports. */
export async function pluginVersions(
  type: string,
  binDirs: readonly string[],
): Promise<readonly string[]> {
  const output = await execute(type, "VERSION", { cniVersion: "1.1.0" }, binDirs);
  return output === "" ? [] : decodeVersions(output);
}

export interface PluginSources {
  cniBinDirs: readonly string[];
  /** Plugins that run in this process. */
  cniPrograms?: InProcessCniPlugins | undefined;
}

const executablesOf = ({ name, plugins }: CniConfig, sources: PluginSources): CniPlugin[] =>
  plugins.filter(
    (plugin) =>
      !sources.cniPrograms?.has(plugin.type) &&
      !inProcessBridgePlugin({ ...plugin, name }) &&
      !isBuiltInFlannel(plugin, sources.cniBinDirs),
  );

/**
 * Chooses the highest of a configuration's versions that all its plugins support (SPEC, "Version
 * considerations").
 */
export async function negotiateVersion(
  { cniVersions, ...config }: CniConfig,
  sources: PluginSources,
): Promise<CniConfig> {
  if (!cniVersions) return config;
  const types = new Set(
    executablesOf(config, sources).flatMap(({ type, ipam }) =>
      ipam?.type ? [type, basename(ipam.type)] : [type],
    ),
  );
  const supported = await Promise.all(
    Array.from(types, (type) => pluginVersions(type, sources.cniBinDirs)),
  );
  const cniVersion = cniVersions.find((version) =>
    supported.every((versions) => versions.includes(version)),
  );
  if (!cniVersion)
    throw new Error(
      `the plugins ${[...types].join(", ")} share none of the CNI versions ${cniVersions.join(", ")}`,
    );
  return { ...config, cniVersion };
}

/**
 * Runs a command about the whole network. Every plugin is called; the first failure is thrown at
 * the end.
 */
async function executeAll(
  command: "STATUS" | "GC",
  config: CniConfig,
  sources: PluginSources,
  extraFields?: object,
): Promise<void> {
  if (!isVersionAtLeast(config, "1.1.0")) return;
  const { cniVersion, name } = config;
  const failures: unknown[] = [];
  for (const plugin of executablesOf(config, sources))
    await execute(
      plugin.type,
      command,
      { ...plugin, cniVersion, name, ...extraFields },
      sources.cniBinDirs,
    ).catch((error) => failures.push(error));
  if (failures.length > 0) throw failures[0];
}

/** @throws CniError if a plugin cannot connect pods now. */
export const networkStatus = (config: CniConfig, sources: PluginSources): Promise<void> =>
  executeAll("STATUS", config, sources);

/**
 * Runs CNI GC, which releases the resources of every attachment that is not in `valid`. No ADD or
 * DEL may run meanwhile.
 */
export async function garbageCollectNetwork(
  config: CniConfig,
  sources: PluginSources,
  valid: readonly { containerID: string; ifname: string }[],
): Promise<void> {
  // Versions of the specification differ in the name of this key, so send both.
  if (!config.disableGC)
    await executeAll("GC", config, sources, {
      "cni.dev/valid-attachments": valid,
      "cni.dev/attachments": valid,
    });
}
