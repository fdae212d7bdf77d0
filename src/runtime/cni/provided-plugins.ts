// The CNI plugins that a node's /opt/cni/bin has before any pod installs one. Delegating plugins,
// such as Multus, look there for the plugins of the cluster's own network.
import {
  copyFileSync,
  existsSync,
  fchmodSync,
  futimesSync,
  lstatSync,
  readdirSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import type { InProcessCniPlugin, InProcessCniPlugins } from "../../network/cni.ts";
import { writeAtomic } from "../../platform/files.ts";
import { mountsUnder } from "../../platform/linux/mount.ts";
import type { HttpServer } from "../../platform/runtime/serve-http.ts";
import { inProcessBridgePlugin } from "./bridge/plugin.ts";
import { type ForwardingCommand, forwardingScript, serveCniCalls } from "./forwarding.ts";

export interface ProvidedPluginsOptions {
  /** The node's /opt/cni/bin. */
  installDir: string;
  /** Where the runtime looks for plugins first. Its path contains no colon. */
  searchDir: string;
  /** Where the runtime pins network namespaces. Plugins see it at /var/run/netns. */
  netnsDir: string;
  /** Where the machine may have plugins. */
  machineDirs: readonly string[];
  /** The in-process plugins of the cluster's own pod network. */
  builtIn: InProcessCniPlugins;
  forwardingCommand: ForwardingCommand;
}

/** Those of kind's nodes, and `bridge` for kubun's pod network. */
const STANDARD_PLUGINS: readonly string[] = ["bridge", "host-local", "loopback", "portmap", "ptp"];

/**
 * The modification time of each provided file, in seconds. A pod that overwrites the file changes
 * it, and the file is then the pod's.
 */
const PROVIDED_AT = 1_000_000_007;

export const isProvided = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.mtimeMs === PROVIDED_AT * 1000;

const isInstalledByPod = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false }) !== undefined && !isProvided(path);

const markProvided = (fd: number): void => futimesSync(fd, PROVIDED_AT, PROVIDED_AT);

function provide(path: string, script: string): void {
  if (!isInstalledByPod(path)) writeAtomic(path, script, 0o755, markProvided);
}

/** A link would lead nowhere in a pod that mounts the directory. */
function provideCopy(path: string, source: string): void {
  const isCurrent = isProvided(path) && statSync(path).size === statSync(source).size;
  if (isCurrent || isInstalledByPod(path)) return;
  writeAtomic(path, "", 0o755, (fd) => {
    // The kernel copies it, so that its megabytes do not pass through this process's memory.
    copyFileSync(source, `/proc/self/fd/${fd}`);
    fchmodSync(fd, 0o755);
    markProvided(fd);
  });
}

export const builtInBridge: InProcessCniPlugin = async (call) => {
  const plugin = inProcessBridgePlugin(call.config);
  if (plugin) return plugin(call);
  throw new Error(
    "the built-in bridge plugin does not support this configuration: install the CNI plugins (containernetworking-plugins) on the machine, and restart the cluster",
  );
};

/** A delegating plugin names a namespace by the path at which the node's pods see it. */
const withNetnsIn =
  (netnsDir: string, plugin: InProcessCniPlugin): InProcessCniPlugin =>
  (call) => {
    const isNodePath = /^(\/var)?\/run\/netns$/.test(dirname(call.netns));
    return plugin(isNodePath ? { ...call, netns: join(netnsDir, basename(call.netns)) } : call);
  };

/**
 * Fills the directory, and leaves alone what pods have installed. Returns the server for the
 * plugins that run in this process, if there are any.
 */
export function providePlugins(options: ProvidedPluginsOptions): HttpServer | undefined {
  const { installDir, machineDirs, netnsDir } = options;
  // The user has mounted a directory of their own there.
  if (mountsUnder(installDir).includes(installDir)) return undefined;

  const copied = new Set<string>();
  for (const name of STANDARD_PLUGINS) {
    const candidates = machineDirs.map((dir) => join(dir, name));
    const source = candidates.find((path) => existsSync(path) && !isProvided(path));
    if (source === undefined) continue;
    provideCopy(join(installDir, name), source);
    copied.add(name);
  }

  const forwarded = new Map(options.builtIn);
  if (!copied.has("bridge")) forwarded.set("bridge", builtInBridge);
  const socket = join(dirname(options.searchDir), "delegates");
  for (const [name, plugin] of forwarded) {
    forwarded.set(name, withNetnsIn(netnsDir, plugin));
    provide(join(installDir, name), forwardingScript(options.forwardingCommand, socket));
  }

  for (const name of readdirSync(installDir)) {
    const path = join(installDir, name);
    if (!copied.has(name) && !forwarded.has(name) && isProvided(path)) rmSync(path);
  }
  return forwarded.size > 0 ? serveCniCalls(socket, forwarded) : undefined;
}
