// The rows of `settingRows` on their way from the flags of `up` to cluster.json.

import { statSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { resolve } from "node:path";
import { type Features, gatesOf } from "../../api/features/gates.ts";
import { gateWarnings } from "../../cluster/components/model/gate-warnings.ts";
import { boundAddress } from "../../cluster/model/bind-address.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { droppedArguments, givenSettings } from "../../cluster/model/setting-changes.ts";
import { type ClusterSpec, hasArguments, isEnabled } from "../../cluster/model/spec.ts";
import { absolutePath, storedPath } from "../../cluster/model/stored-path.ts";
import type { UpOptions } from "../../cluster/model/up-options.ts";
import { versionOf } from "../../cluster/model/upgrade.ts";
import { checkArguments } from "../../cluster/spec/check.ts";
import { mapSpecPaths } from "../../cluster/spec/files.ts";
import { settingRows } from "../../cluster/spec/table.ts";
import { UsageError } from "../model/flags.ts";

type Settings = { -readonly [K in keyof ClusterSpec]?: ClusterSpec[K] };

/** The settings that were given, with their paths as they are stored. */
export async function settingsToStore(
  values: Readonly<Record<string, unknown>>,
  given: ReadonlySet<string>,
  dir: DataDir,
): Promise<Settings> {
  const settings: Settings = givenSettings(settingRows, values, given);
  if (Object.keys(settings).length === 0) return settings;
  return mapSpecPaths(settings, (path, use) => (use === "node" ? absolutePath(".", path) : storedPath(absolutePath(".", path), dir.path)));
}

/** Returns warnings about the gates that were given. Throws a UsageError for a gate that the cluster's version does not allow. */
export async function checkGates({ featureGates }: Features, settings: Settings, stored: ClusterFile | undefined): Promise<string[]> {
  const kubernetesVersion = settings.kubernetesVersion ?? versionOf(stored);
  if (featureGates || kubernetesVersion === versionOf(stored))
    return gateWarnings(["apiserver", "kubelet"], { kubernetesVersion, featureGates });
  try {
    gatesOf({ kubernetesVersion, featureGates: stored?.featureGates });
  } catch (error) {
    throw new UsageError(
      `the cluster's feature gates are not valid in Kubernetes ${kubernetesVersion}: ${(error as Error).message}; replace them with --feature-gates`,
    );
  }
  return [];
}

function checkAddress(flag: string, ip: string | undefined, otherwise: string): void {
  if (ip === undefined || ip.startsWith("127.")) return;
  const own = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));
  if (!own.includes(ip))
    throw new UsageError(`--${flag} ${ip}: this machine has no such address: choose one of ${own.join(", ")}, or ${otherwise}`);
}

/** Checks the cluster as it would start, before anything is changed. Returns warnings; throws a UsageError. */
export async function checkSettings(options: UpOptions, stored: ClusterFile | undefined, dir: DataDir): Promise<string[]> {
  const { podCidr, serviceCidr, clusterDomain, featureGates = stored?.featureGates, settings = {} } = options;
  const spec: ClusterSpec = { ...stored, podCidr, serviceCidr, clusterDomain, featureGates, ...settings };
  checkAddress("bind-address", boundAddress(spec), "local");
  checkAddress("node-ip", spec.nodeIp, '"" for the default');
  if (options.simulatedNodes > 0 && !isEnabled(spec, "simulation"))
    throw new UsageError(`--disable simulation: the cluster has ${options.simulatedNodes} simulated nodes: add --simulated-nodes 0`);
  if (spec.testing && Math.max(options.controlPlanes, stored?.controlPlanes ?? 1) > 1)
    throw new UsageError("--testing needs a single control plane: faults and the clock are not shared between replicas");
  const manifests = settings.manifests && settings.manifests !== stored?.manifests ? resolve(dir.path, settings.manifests) : undefined;
  if (manifests && !statSync(manifests, { throwIfNoEntry: false })?.isDirectory())
    throw new UsageError(`--manifests ${manifests}: no such directory: create it, or choose another`);
  const warnings = hasArguments(spec) ? await checkArguments(spec, dir.path) : [];
  return [...droppedArguments(settingRows, settings, stored ?? {}), ...warnings];
}
