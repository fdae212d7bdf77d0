import { isDeepStrictEqual } from "node:util";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { FeatureSpec } from "../../components/model/features.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { withFlagRules } from "../model/distribution.ts";
import type { NodeFlags } from "../model/node-spec.ts";
import { noteServiceEdit, service } from "../model/service-start.ts";
import { type ClusterSpec, hasNodeArguments } from "../model/spec.ts";
import type { Remarks } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";
import { checkSavedFlags } from "../spec/saved-flags.ts";
import { checkKubeletArguments } from "./kubelet-settings.ts";

type Warn = (warning: string) => void;

const warn: Warn = (warning) => void process.stderr.write(`${warning}\n`);

/** Reads the configuration files that the arguments name, so that a restart does not need them. */
export async function expandArguments(flags: NodeFlags, stored?: NodeFlags): Promise<NodeFlags> {
  if (!hasNodeArguments(flags)) return flags;
  if (stored && service.start?.rejection !== undefined) {
    const { kubeletArgs: _, proxyArgs: __, ...others } = flags;
    return others;
  }
  const { expandNodeArguments } = await import("../spec/node-arguments.ts");
  const expanded = await expandNodeArguments(flags, { path: process.cwd() }, warn).catch(
    (error: unknown) => {
      if (stored) noteServiceEdit();
      throw error;
    },
  );
  for (const key of ["kubeletArgs", "proxyArgs"] as const)
    if (stored && flags[key] && !isDeepStrictEqual(expanded[key], stored[key])) noteServiceEdit();
  return {
    ...flags,
    ...(flags.kubeletArgs && { kubeletArgs: expanded.kubeletArgs }),
    ...(flags.proxyArgs && { proxyArgs: expanded.proxyArgs }),
  };
}

/**
 * Throws a UsageError for expanded arguments that are invalid with the cluster's version and
 * feature gates.
 */
export async function checkNodeArguments(
  flags: NodeFlags,
  cluster: FeatureSpec,
  onWarning: Warn = warn,
): Promise<void> {
  if (!hasNodeArguments(flags)) return;
  const { configureNode } = await import("../spec/node-arguments.ts");
  await configureNode([flags], await withFlagRules(cluster), onWarning);
}

/** A worker's own arguments, saved or new, together with the cluster's. */
export async function checkWorkerArguments({ stored, spec, request }: Start): Promise<Remarks> {
  const { settings } = request.joins!;
  const check = async (own: ClusterSpec, onWarning: Warn = () => {}): Promise<void> => {
    await checkNodeArguments(own, settings, onWarning);
    await checkKubeletArguments([settings, own], settings);
  };
  if (stored && hasNodeArguments(stored)) await checkSavedFlags(stored, spec, check);
  const warnings: string[] = [];
  await check(spec, (warning) => void warnings.push(warning));
  return { warnings };
}

/** Reads --proxy-mode from kube-proxy's arguments and configuration files. */
export async function requestedProxyMode(
  dir: DataDir,
  spec: Pick<ClusterSpec, "proxyArgs" | "proxyConfig">,
  cluster: ClusterSettings | undefined,
): Promise<ProxyMode | undefined> {
  const shared = cluster?.proxyArgs ?? [];
  if (!spec.proxyArgs?.length && !spec.proxyConfig && shared.length === 0) return undefined;
  const { expandNodeArguments } = await import("../spec/node-arguments.ts");
  const { proxyModeOf } = await import("../../components/proxy/flags.ts");
  const { proxyArgs, proxyConfig } = spec;
  // The check of the spec reports the warnings.
  const own = await expandNodeArguments({ proxyArgs, proxyConfig }, dir, () => undefined);
  return proxyModeOf([...shared, ...(own.proxyArgs ?? [])]);
}
