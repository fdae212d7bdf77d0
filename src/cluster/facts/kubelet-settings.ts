// Checks the settings of this machine's kubelets before a start.
import { withDefaults } from "../../api/options/settings.ts";
import { type FeatureSpec, versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import type { KubeletSettings } from "../../kubelet/settings.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import type { DataDir } from "../model/data-dir.ts";
import { withFlagRules } from "../model/distribution.ts";
import {
  type ClusterSpec,
  fieldPlaceholder,
  hasNodeArguments,
  type SettingKey,
} from "../model/spec.ts";
import { isRoot } from "../model/user.ts";
import { changedKeys } from "../spec/changes.ts";
import { editedInputs } from "../spec/copies.ts";
import type { NodeArguments } from "../spec/node-arguments.ts";

const kubeletKeys: readonly SettingKey[] = ["kubeletArgs", "kubeletConfig", "perNode"];

/** Other checks print the warnings of the same arguments. */
const ignoreWarning = (): void => {};

export const changesKubelet = async (
  dir: DataDir,
  stored: ClusterSpec,
  spec: ClusterSpec,
): Promise<boolean> =>
  changedKeys(stored, spec).some((key) => kubeletKeys.includes(key)) ||
  (await editedInputs({ kubeletArgs: spec.kubeletArgs }, dir)).length > 0;

/** Throws for a setting that this machine cannot support. The node's rules cover the limits. */
async function checkSupport(settings: KubeletSettings): Promise<void> {
  const { checkMachine } = await import("../../kubelet/check-machine.ts");
  const { readMachineInfo } = await import("../../kubelet/node/machine.ts");
  const machine = readMachineInfo(versionOf(settings));
  checkMachine({ ...settings, allowUnenforcedLimits: true }, machine, { warn: ignoreWarning });
}

function checkLogsDir(path: string): void {
  const reason = whyUnwritable(path, "directory");
  if (reason)
    throw new Error(
      `pod-logs-dir=${path} cannot be written, because ${reason}: correct that, or name another directory`,
    );
}

/** Throws a SpecError for expanded arguments that upstream's kubelet would refuse. */
export async function checkKubeletArguments(
  layers: readonly NodeArguments[],
  cluster: FeatureSpec & Pick<ClusterSpec, "isolateNodes">,
): Promise<void> {
  const args = layers.flatMap((layer) => layer.kubeletArgs ?? []);
  if (args.length === 0) return;
  const [{ configureKubelet }, { kubeletOptions }, { validateSettings }] = await Promise.all([
    import("../../components/kubelet/flags.ts"),
    import("../../kubelet/settings.ts"),
    import("../../kubelet/validation.ts"),
  ]);
  // That file may exist only in an isolated node.
  args.push("image-credential-provider-config=");
  const { options } = await configureKubelet(args, await withFlagRules(cluster), ignoreWarning);
  try {
    const settings = withDefaults(kubeletOptions, options);
    validateSettings(settings);
    if (options.podLogsDir && !cluster.isolateNodes) checkLogsDir(options.podLogsDir);
    // A user's node gets its cgroups only in its namespaces.
    if (isRoot()) await checkSupport({ ...settings, failSwapOn: options.failSwapOn ?? false });
  } catch (error) {
    throw new SpecError(`${fieldPlaceholder("kubeletArgs")}: ${(error as Error).message}`);
  }
}

/** Like `checkKubeletArguments`, for each node of a spec. */
export async function checkKubelets(dir: DataDir, spec: ClusterSpec): Promise<void> {
  const nodes = spec.perNode?.filter(hasNodeArguments) ?? [];
  if (spec.runtime === "none" || (!hasNodeArguments(spec) && nodes.length === 0)) return;
  const { expandNodeArguments } = await import("../spec/node-arguments.ts");
  const shared = await expandNodeArguments(spec, dir, ignoreWarning);
  for (const own of [{}, ...nodes]) await checkKubeletArguments([shared, own], spec);
}
