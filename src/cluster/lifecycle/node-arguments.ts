import type { NodeFlags } from "../model/node-spec.ts";
import { hasNodeArguments } from "../model/spec.ts";
import type { FeatureSpec } from "../model/upgrade.ts";

const warn = (warning: string): void => void process.stderr.write(`${warning}\n`);

/** Reads the configuration files that the arguments name, so that a restart does not need them. */
export async function expandArguments(flags: NodeFlags): Promise<NodeFlags> {
  if (!hasNodeArguments(flags)) return flags;
  const { expandNodeArguments } = await import("../spec/node-arguments.ts");
  const expanded = await expandNodeArguments(flags, process.cwd(), warn);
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
export async function checkNodeArguments(flags: NodeFlags, cluster: FeatureSpec): Promise<void> {
  if (hasNodeArguments(flags))
    await (await import("../spec/node-arguments.ts")).configureNode([flags], cluster, warn);
}
