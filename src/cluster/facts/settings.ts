// Checks the files, addresses and component arguments that a spec names.

import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { resolve } from "node:path";
import { gatesByComponent } from "../../api/features/table.ts";
import { checkEndpoints } from "../../client/etcd/external.ts";
import { clusterFeatures, versionOf } from "../../components/model/features.ts";
import { gateWarnings } from "../../components/model/gate-warnings.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { FORMAT } from "../../migrations/format.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { s3FileError } from "../credentials/s3-settings.ts";
import { checkScaleDown } from "../deletion.ts";
import { chooseMtu } from "../machine/mtu.ts";
import { isS3 } from "../model/backup-settings.ts";
import { boundAddress } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { withFlagRules } from "../model/distribution.ts";
import { registryUsersOf } from "../model/registry-users.ts";
import { readSourceUse } from "../model/source-use.ts";
import {
  fieldPlaceholder,
  hasComponentArguments,
  type ResolvedSpec,
  type SettingKey,
  type SpecValues,
} from "../model/spec.ts";
import { specToValues } from "../model/spec-values.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import { checkArguments } from "../spec/check.ts";
import { checkEncryption } from "../spec/encryption.ts";
import { checkSavedFlags } from "../spec/saved-flags.ts";
import { checkKubelets } from "./kubelet-settings.ts";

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
