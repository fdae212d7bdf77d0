import { configureKubelet, kubeletFlags } from "../../components/kubelet/flags.ts";
import {
  type ComponentFlags,
  expandConfig,
  type Warn,
  withFieldInErrors,
} from "../../components/model/arguments.ts";
import type { FeatureSpec } from "../../components/model/features.ts";
import { locatePaths, type SpecDir } from "../../components/model/paths.ts";
import { configureProxy, proxyFlags, proxyModeOf } from "../../components/proxy/flags.ts";
import type { ClusterSpec } from "../model/spec.ts";

export type NodeArguments = Pick<ClusterSpec, "kubeletArgs" | "proxyArgs">;

/**
 * Expands kubelet and kube-proxy configuration files into individual arguments, because nodes on
 * other machines cannot read the files.
 */
export async function expandNodeArguments(
  spec: NodeArguments & Pick<ClusterSpec, "kubeletConfig" | "proxyConfig">,
  dir: SpecDir,
  warn: Warn,
): Promise<NodeArguments> {
  const expand = (
    c: ComponentFlags,
    args: readonly string[] | undefined,
    inline: object | undefined,
  ) =>
    withFieldInErrors(c, () =>
      expandConfig(c, locatePaths(c, args ?? [], dir), inline, warn, { checksFields: true }),
    );
  return {
    kubeletArgs: await expand(kubeletFlags, spec.kubeletArgs, spec.kubeletConfig),
    proxyArgs: await expand(proxyFlags, spec.proxyArgs, spec.proxyConfig),
  };
}

/**
 * @param layers sets of arguments from `expandNodeArguments`. A later set overrides an earlier set.
 */
export async function configureNode(
  layers: readonly NodeArguments[],
  cluster: FeatureSpec,
  warn: Warn,
) {
  const all = (key: keyof NodeArguments) => layers.flatMap((layer) => layer[key] ?? []);
  return {
    kubelet: await configureKubelet(all("kubeletArgs"), cluster, warn),
    proxy: await configureProxy(all("proxyArgs"), cluster, warn),
    proxyMode: proxyModeOf(all("proxyArgs")),
  };
}
