// The checks of decision.ts that read the settings and the data directory.

import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { resolve } from "node:path";
import { gatesByComponent } from "../../api/features/table.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { checkEndpoints } from "../../client/etcd/external.ts";
import { clusterFeatures, versionOf } from "../../components/model/features.ts";
import { gateWarnings } from "../../components/model/gate-warnings.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { FORMAT } from "../../migrations/format.ts";
import { isLinux } from "../../platform/system.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import { checkKeyChange } from "../change/transaction.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { checkKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { s3FileError } from "../credentials/s3-settings.ts";
import { checkScaleDown } from "../deletion.ts";
import { diskProblems, stateProblems } from "../health/data-dir.ts";
import {
  clockBehindWarning,
  clockProblem,
  installTime,
  validitiesOf,
} from "../machine/clock-check.ts";
import { hostCidrOf } from "../machine/hosts/addresses.ts";
import { faultsFile } from "../machine/hosts/faults.ts";
import { chooseMtu } from "../machine/mtu.ts";
import { isS3 } from "../model/backup-settings.ts";
import { boundAddress } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning, runDirOf } from "../model/data-dir.ts";
import { withFlagRules } from "../model/distribution.ts";
import { isIPv6Only } from "../model/dual-stack.ts";
import { checkLinux } from "../model/needs-linux.ts";
import { isError, type Problem, preventsStart } from "../model/problems.ts";
import { registryUsersOf } from "../model/registry-users.ts";
import { remedy, runsAsRoot } from "../model/remedy.ts";
import { readSourceUse } from "../model/source-use.ts";
import {
  fieldPlaceholder,
  hasComponentArguments,
  isAddonEnabled,
  type ResolvedSpec,
  type SettingKey,
  type SpecSettings,
  type SpecValues,
} from "../model/spec.ts";
import { specToValues } from "../model/spec-values.ts";
import { needsRoot } from "../model/sudo.ts";
import { nameOrDirectory } from "../model/title.ts";
import { checkUpgrade } from "../model/upgrade.ts";
import { isInClusterNamespaces, isRoot, type Owner } from "../model/user.ts";
import { fetchStatus } from "../processes/status-socket.ts";
import { providerOf } from "../providers/choose.ts";
import { unreadChangeWarnings } from "../spec/changes.ts";
import { checkArguments } from "../spec/check.ts";
import { checkEncryption } from "../spec/encryption.ts";
import { checkSavedFlags } from "../spec/saved-flags.ts";
import { checkKubelets } from "./kubelet-settings.ts";
import { lastKubeconfig } from "./launch.ts";
import type { Findings, Start } from "./start-request.ts";
import { fetchPeerVersions } from "./version.ts";

/**
 * Throws a UsageError for a spec that this user, operating system or JavaScript runtime cannot
 * start.
 */
export function checkPlatform(spec: ResolvedSpec, owner: Owner | undefined): void {
  const hasNode = spec.runtime !== "none";
  if (hasNode) checkLinux("a node");
  if (spec.controlPlanes > 1) checkLinux("--control-planes");
  if (!isLinux && isRoot())
    throw new UsageError("on macOS, run the control plane as your own user, without sudo");
  if (isRoot()) return;
  if (spec.controlPlanes > 1)
    throw needsRoot("{controlPlane.replicas} needs root, for the network namespace of each");
  if (owner) throw needsRoot("--owner needs root");
  if (hasNode && isIPv6Only(spec))
    throw new UsageError(
      "an IPv6-only cluster does not support rootless nodes: use IPv4 or dual stack",
    );
}

/** Throws a SpecError for a cluster that cannot be a system service. */
export function checkServiceSpec(spec: SpecSettings): void {
  const refusal = providerOf(spec).refusals.service;
  if (refusal) throw new SpecError(refusal);
}

async function checkGates(spec: ResolvedSpec, request: SpecValues): Promise<string[]> {
  const warnings = gateWarnings(Object.keys(gatesByComponent), clusterFeatures(spec));
  if (request.featureGates) return warnings;
  try {
    await warnings;
  } catch (error) {
    throw new SpecError(
      `the cluster's feature gates are not valid in Kubernetes ${versionOf(spec)}: ${(error as Error).message}; remove a gate with {featureGates} NAME-`,
    );
  }
  return [];
}

function checkAddress(key: SettingKey, ip: string | undefined, alternative: string): void {
  if (ip === undefined || ip.startsWith("127.") || isInClusterNamespaces()) return;
  const localAddresses = Object.values(networkInterfaces()).flatMap((addresses = []) =>
    addresses.map(({ address }) => address),
  );
  if (!localAddresses.includes(ip))
    throw new SpecError(
      `${fieldPlaceholder(key)} ${ip}: this machine has no such address: choose one of ${localAddresses.join(", ")}, or ${alternative}`,
    );
}

/** Only new addresses count: the loss of an earlier one must not stop the whole cluster. */
async function checkIngressAddresses(
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
): Promise<void> {
  const added = spec.ingressAddress?.filter((ip) => !stored?.ingressAddress?.includes(ip)) ?? [];
  if (added.length === 0) return;
  const { tryBind, usableAddresses } = await import("../../gateway/model/host-ports.ts");
  for (const ip of await usableAddresses(added))
    if (await tryBind(ip, 0)) checkAddress("ingressAddress", ip, "0.0.0.0 for all");
}

function checkPaths(dir: DataDir, stored: ClusterFile | undefined, spec: ResolvedSpec): void {
  const manifests =
    spec.manifests && spec.manifests !== stored?.manifests
      ? resolve(dir.path, spec.manifests)
      : undefined;
  if (manifests && !existsSync(`${manifests}/`))
    throw new SpecError(
      `{addons.manifests} ${manifests}: no such directory: create it, or choose another`,
    );
  const { backupTo, backupS3Config } = spec;
  // A saved file that has gone must not keep the cluster down. `status` reports it.
  const s3Error =
    backupS3Config && backupS3Config !== stored?.backupS3Config && s3FileError(backupS3Config);
  if (s3Error) throw new SpecError(`{backup.s3Config}: ${s3Error}`);
  const isNewBackupDir = backupTo && backupTo !== stored?.backupTo && !isS3(backupTo);
  const reason = isNewBackupDir && whyUnwritable(backupTo, "directory");
  if (reason)
    throw new SpecError(
      `{backup.to} ${backupTo} cannot be written, because ${reason}: name a directory, in which each backup gets its own file`,
    );
  const missing =
    !isInClusterNamespaces() && spec.nodeMounts?.find(({ hostPath }) => !existsSync(hostPath));
  if (missing)
    throw new SpecError(
      `{nodes.mounts}: ${missing.hostPath} does not exist: create it, or remove the mount`,
    );
  const values = specToValues(spec);
  for (const key of ["etcdCafile", "etcdCertfile", "etcdKeyfile"] as const)
    if (values[key] && !existsSync(values[key]))
      throw new SpecError(`${fieldPlaceholder(key)} ${values[key]}: no such file`);
}

/**
 * Checks the files, addresses and arguments that a spec names. Returns warnings, as templates of a
 * SpecError; throws a UsageError.
 */
export async function checkSpec(
  dir: DataDir,
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
  request: SpecValues,
): Promise<string[]> {
  const isMember = stored && (stored.joinedControlPlane || readMembership(dir));
  if (isMember)
    (await import("../control-plane/machines/shared-settings.ts")).checkMemberSpec(
      dir,
      stored,
      spec,
    );
  if (stored) checkScaleDown(dir, stored, spec.nodes);
  checkAddress("bindAddress", boundAddress(spec), "local");
  checkAddress("nodeIp", spec.nodeIp, '"" for the default');
  // Control plane machines share the setting, so it may list the addresses of the others.
  if (!isMember) await checkIngressAddresses(stored, spec);
  checkPaths(dir, stored, spec);
  if (spec.registry || request.registryUsers) registryUsersOf(spec);
  const isUpgrade = stored && (stored.format < FORMAT || versionOf(stored) !== versionOf(spec));
  if (isUpgrade && hasComponentArguments(spec))
    await checkSavedFlags(stored, spec, async (each) => {
      await checkArguments(await withFlagRules(each), dir);
      await checkKubelets(dir, each);
    });
  const warnings = await checkSpecForAnyMachine(dir, stored, spec, request);
  await checkKubelets(dir, spec);
  if (spec.manifests && spec.manifests !== stored?.manifests && readSourceUse(dir.path))
    warnings.push(
      "this cluster is a copy, and {addons.manifests} applies its files as they are: they can resume CronJobs, and take the source's node ports and external IPs",
    );
  return [...warnings, ...(await proxyWarnings(spec))];
}

/** Call it where the nodes' links are. Policies name these addresses to admit node ports. */
export function hostNetworkWarnings(stored: ClusterFile, spec: ResolvedSpec): string[] {
  if (!stored.hostCidr || spec.isolateNodes || !(spec.nodes > 1 || spec.network)) return [];
  const next = hostCidrOf(stored);
  if (next === stored.hostCidr) return [];
  return [
    `the nodes move from ${stored.hostCidr}, which this machine now uses, to ${next}: the stored network policies follow, so update your manifests too`,
  ];
}

/** A node in a network namespace of its own has another loopback interface. */
async function proxyWarnings({ nodes, isolateNodes }: ResolvedSpec): Promise<string[]> {
  if (!(nodes > 1 || isolateNodes) || !(process.env.HTTPS_PROXY || process.env.https_proxy))
    return [];
  const { environmentProxy, isLoopback } = await import("../../platform/http/external.ts");
  const { url = "", variable } = environmentProxy(new URL("https://registry-1.docker.io")) ?? {};
  const proxy = URL.parse(url);
  if (!proxy || !isLoopback(proxy)) return [];
  return [
    `${isolateNodes ? "nodes" : "worker nodes"} cannot pull through ${variable}, because ${proxy.host} is out of their reach: let the proxy listen on another address of this machine, and name that`,
  ];
}

/** The part of `checkSpec` that does not depend on this machine's addresses and directories. */
export async function checkSpecForAnyMachine(
  dir: DataDir,
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
  request: SpecValues,
): Promise<string[]> {
  checkEncryption(spec, stored, dir);
  if (spec.etcd) checkEndpoints(spec.etcd.servers);
  if (spec.runtime !== "none") chooseMtu(spec, undefined);
  return [
    ...(await checkGates(spec, request)),
    ...(hasComponentArguments(spec) ? await checkArguments(await withFlagRules(spec), dir) : []),
  ];
}

export async function checkSettings(start: Start, { warnings }: Findings): Promise<void> {
  const { dir, stored, spec, request } = start;
  warnings.push(...(await checkSpec(dir, stored, spec, request)));
  if (stored?.server) warnings.push(...unreadChangeWarnings(stored, spec));
}

/** The data directory, and the directory of the cluster's sockets. */
export function checkDirectories({ dir, stored, way }: Start): void {
  // `doctor` shows a user what it can of root's components.
  if (stored && runsAsRoot(stored) && !isRoot()) return;
  if (stored) dir.checkWritable();
  else dir.checkCanCreate(way === "worker" ? "worker" : "first");
  const runDir = stored?.runDir ?? runDirOf("ID");
  const reason = whyUnwritable(runDir, "directory");
  if (reason)
    throw new UsageError(
      `the cluster's sockets cannot be created in ${runDir}, because ${reason}: correct that`,
    );
}

/** The kubeconfig of the last start, which a start without --kubeconfig writes again. */
export async function checkLastKubeconfig({ dir, stored, isPreview }: Start): Promise<void> {
  const file = lastKubeconfig(dir, stored);
  // A start spares itself the YAML parser for the file that only kubun writes.
  if (isPreview || file !== dir.file("admin.kubeconfig")) await checkKubeconfig(file);
}

export async function checkVersion({ dir, stored, request }: Start): Promise<void> {
  if (!stored) return;
  if (readMembership(dir))
    await (await import("../control-plane/machines/fence.ts")).checkNotSuperseded(dir, stored);
  if (request.kubernetesVersion)
    checkUpgrade(
      versionOf(stored),
      request.kubernetesVersion,
      await fetchPeerVersions(dir, stored),
    );
}

export async function checkManifests({ dir, spec }: Start): Promise<void> {
  if (!spec.manifests || !isAddonEnabled(spec, "manifests")) return;
  const { unreadableManifests } = await import("../addons/manifests.ts");
  const problems = await unreadableManifests(resolve(dir.path, spec.manifests));
  if (problems.length > 0)
    throw new UsageError(
      `'up' would fail to apply the manifests:\n  ${problems.join("\n  ")}\nCorrect that, or do without them by --manifests ""`,
    );
}

/** Reads etcd's whole log, as etcd does at its start. */
export async function checkStoreFiles({ dir, stored }: Start): Promise<void> {
  if (!stored || isRunning(stored)) return;
  const { checkDataDirFiles } = await import("../health/examine.ts");
  throwIfProblem(checkDataDirFiles(dir, stored).find(preventsStart));
}

function throwIfProblem(found: Problem | undefined, state = ""): void {
  if (found) throw new UsageError(`${found.message} (${found.code}): ${found.remedy}${state}`);
}

/**
 * Throws if the disk is full. A joining etcd member would otherwise wait forever for space to store
 * the leader's data.
 */
export const checkDiskSpace = (dir: DataDir): void =>
  throwIfProblem(diskProblems(dir).find(isError));

/** Checks the clock, the keys and etcd. */
export async function checkData({ dir, stored, spec }: Start, { notes }: Findings): Promise<void> {
  const { etcd } = spec;
  const wrongClock = clockProblem(Date.now(), validitiesOf(dir.file("pki")));
  if (wrongClock) throw new UsageError(wrongClock);
  throwIfProblem(stored && stateProblems(dir, stored, false, Date.now()).find(preventsStart));
  if (stored && readMembership(dir)?.joining) checkDiskSpace(dir);
  if (etcd) await (await import("../control-plane/external-etcd.ts")).probeEtcd(etcd);
  if (stored) await checkKeyChange(dir, stored, spec);
  const moveNotes =
    stored && !stored.etcd !== !etcd
      ? await (await import("../store-move/move.ts")).checkMove(dir, stored, spec)
      : [];
  const faults =
    stored &&
    existsSync(faultsFile(stored)) &&
    `network faults are injected between hosts: ${remedy("hosts list")} shows them, ${remedy("hosts heal")} removes them`;
  const found = [...moveNotes, faults, clockBehindWarning(Date.now(), installTime())];
  notes.push(...found.filter((note) => typeof note === "string"));
}

/** Throws a UsageError if a running cluster would not come back after it was stopped. */
export async function checkRestartable({ dir, replaced }: Start): Promise<void> {
  const state = `\nThe cluster ${nameOrDirectory(dir)} is still running, and was not changed.`;
  throwIfProblem(diskProblems(dir).find(isError), state);
  const status = await fetchStatus(replaced!.runDir).catch(() => undefined);
  throwIfProblem(
    status?.problems?.find(({ code }) => code === "QuorumLost"),
    state,
  );
}
