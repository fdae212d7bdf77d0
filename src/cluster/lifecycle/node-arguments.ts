import { isDeepStrictEqual } from "node:util";
import type { FeatureSpec } from "../../components/model/features.ts";
import { withFlagRules } from "../model/distribution.ts";
import type { NodeFlags } from "../model/node-spec.ts";
import { noteServiceEdit, service } from "../model/service-start.ts";
import { type ClusterSpec, hasNodeArguments } from "../model/spec.ts";
import { checkSavedFlags } from "../spec/saved-flags.ts";
import { checkKubeletArguments } from "./kubelet-settings.ts";
import type { Start } from "./start-request.ts";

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
export async function checkWorkerArguments({ stored, spec, joins }: Start): Promise<void> {
  const { settings } = joins!;
  const check = async (own: ClusterSpec, onWarning: Warn = () => {}): Promise<void> => {
    await checkNodeArguments(own, settings, onWarning);
    await checkKubeletArguments([settings, own], settings);
  };
  if (stored && hasNodeArguments(stored)) await checkSavedFlags(stored, spec, check);
  await check(spec, warn);
}
