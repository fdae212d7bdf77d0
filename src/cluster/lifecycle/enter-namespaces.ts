// Carries out the action "enter-namespaces", for an ordinary user or isolated nodes: creates the
// cluster's namespaces if it has none, and continues in them.
import { existsSync } from "node:fs";
import { userKubeconfigs } from "../credentials/kubeconfig/user-config.ts";
import { checkNamespaces } from "../doctor/no-containers.ts";
import { freePort } from "../machine/choose-port.ts";
import { hostCidrOf, hostNetwork } from "../machine/hosts/addresses.ts";
import {
  createNamespaces,
  removeNamespaces,
  runInNamespaces,
} from "../machine/namespaces/namespaces.ts";
import { ensureSysctl } from "../machine/sysctls.ts";
import { stopAtShutdown } from "../machine/systemd.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHomes } from "../model/node-layout.ts";
import type { SpecValues } from "../model/spec.ts";
import { isRoot } from "../model/user.ts";
import type { Start } from "../plan/intent.ts";
import { cancelRestart } from "../processes/supervisor.ts";
import { pathsOf } from "../spec/files.ts";
import { type LaunchOptions, upCommand } from "./launch-options.ts";
import { reserve } from "./reserve.ts";

const USAGE_EXIT_CODE = 2;

/**
 * Chooses the CIDRs and the port outside the namespaces, where the host's routes and listening
 * ports are visible. Returns the port.
 */
async function prepare(dir: DataDir, start: Start, given: SpecValues): Promise<number> {
  const { stored, spec } = start;
  if (stored?.rootless || stored?.namespaces) await removeNamespaces(dir, stored);
  else if (stored) await cancelRestart(dir, stored);
  const port = spec.port || (await freePort("127.0.0.1", 0));
  return reserve(dir, { ...start, stored: dir.read(), spec: { ...spec, port } }, given).port;
}

/**
 * Records the isolated nodes' subnet, which the machine does not route. A cluster that has run
 * before keeps its addresses.
 */
function allocateNodeAddresses(dir: DataDir): void {
  const cluster = dir.read()!;
  const hostCidr = cluster.hostCidr ?? hostCidrOf(cluster, []);
  const firstNodeIp = cluster.server ? cluster.firstNodeIp : hostNetwork(hostCidr).address(0);
  dir.set({ hostCidr, firstNodeIp });
}

/**
 * Does the machine-wide setup that is not possible inside the cluster's namespaces: bridge
 * netfilter and the shutdown hook.
 */
async function prepareAsRoot(dir: DataDir): Promise<void> {
  ensureSysctl("net/bridge/bridge-nf-call-iptables");
  await stopAtShutdown(dir.read()!, dir.path);
}

/** The machine's files and directories that the control plane reads or writes. */
async function userPaths({ spec, request, stored }: Start): Promise<string[]> {
  const kubeconfigs = [request.kubeconfig, ...userKubeconfigs(), ...(stored?.kubeconfigs ?? [])];
  return [
    ...kubeconfigs,
    spec.backupTo,
    spec.backupS3Config,
    ...(await pathsOf(spec, "input", "output")),
  ].filter((path) => path !== undefined);
}

/**
 * Cleans up after a start that failed before it had a node, so that `sudo kubun up` can still use
 * the directory.
 */
async function cleanUpFailedStart(dir: DataDir, isNew: boolean): Promise<void> {
  const cluster = dir.read();
  if (!cluster || nodeHomes(dir, cluster).length > 0) return;
  dir.set({ rootless: undefined });
  if (isNew && !existsSync(dir.file("log/kubun.log"))) await dir.purge();
}

/**
 * Resolves with the exit code. The namespaces stay for as long as the cluster or its containers
 * run.
 */
export async function upInNamespaces(
  dir: DataDir,
  start: Start,
  given: SpecValues,
  options: LaunchOptions,
): Promise<number> {
  const { stored, provider, namespaces } = start;
  const needsNewNamespaces = namespaces !== "usable";
  const settings = needsNewNamespaces
    ? { ...given, port: await prepare(dir, start, given) }
    : given;
  let code: number | undefined;
  try {
    if (needsNewNamespaces && provider.hasOwnNodes) allocateNodeAddresses(dir);
    if (needsNewNamespaces) await createNamespaces(dir, await userPaths(start));
    if (isRoot()) await prepareAsRoot(dir);
    // In the foreground, the command inside takes the lock, because only it sees the start end.
    if (!options.detach) dir.lock?.release();
    code = await runInNamespaces(dir, dir.read()!, upCommand(dir.path, settings, options));
    return code;
  } catch (error) {
    // Probe only now, so that a machine that works does not wait for it.
    if (isRoot()) await checkNamespaces();
    throw error;
  } finally {
    if (existsSync(dir.path) && dir.read()?.pid === undefined) await dir.lock?.renew();
    const cluster = dir.read();
    // After a usage error, keep the namespaces if a different `up` command created them.
    if (cluster && cluster.pid === undefined && (needsNewNamespaces || code !== USAGE_EXIT_CODE)) {
      await removeNamespaces(dir, cluster);
      await cleanUpFailedStart(dir, stored === undefined);
    }
  }
}
