// --kubernetes-version, --feature-gates, and featureGates of configuration files.

import type { Option } from "../options/option.ts";
import { parseNamedBool } from "../options/switch.ts";
import {
  DEFAULT_VERSION,
  type KubernetesVersion,
  kubernetesVersions,
  parseKubernetesVersion,
} from "../version.ts";

/** Gates as the user set them. FeatureGates validates the combination. */
export type GateOverrides = Readonly<Record<string, boolean>>;

/** Strips the component prefix. Only "kube" is valid. */
function withoutComponent(pairs: readonly string[]): string[] {
  const bare = pairs.filter((pair) => !pair.includes(":"));
  for (const pair of pairs) {
    const component = pair.slice(0, Math.max(0, pair.indexOf(":"))).trim();
    if (pair.includes(":") && component !== "kube")
      throw new Error(`component not registered: ${component}`);
  }
  if (bare.length > 0 && bare.length < pairs.length)
    throw new Error(
      "set kube feature gates with default empty prefix or kube: prefix consistently, do not mix use",
    );
  return pairs.map((pair) => pair.slice(pair.indexOf(":") + 1));
}

const gatesOption = (
  help: string,
  read: (pairs: readonly string[]) => readonly string[] = (pairs) => pairs,
): Option<GateOverrides> => ({
  placeholder: "GATE=BOOL,…",
  fallback: {},
  help,
  mergesWithConfig: true,
  parse: (text) =>
    Object.fromEntries(
      read(text.split(",").filter((pair) => pair !== "")).map((pair) => {
        const at = pair.indexOf("=");
        const name = (at < 0 ? pair : pair.slice(0, at)).trim();
        if (at < 0) throw new Error(`missing bool value for ${name}`);
        return [name, parseNamedBool(name, pair.slice(at + 1).trim())];
      }),
    ),
  merge: (before, next) => ({ ...before, ...next }),
});

const HELP = "feature gates to enable or disable";

/** The flag of the kubelet and kube-proxy. */
export const nodeGatesOption = gatesOption(HELP);
/** The control plane's flag, in which a gate may name its component: "kube:GATE=BOOL". */
export const controlPlaneGatesOption = gatesOption(
  `${HELP}; each may have the prefix "kube:"`,
  withoutComponent,
);

export const kubernetesVersion: Option<KubernetesVersion> = {
  placeholder: "VERSION",
  fallback: DEFAULT_VERSION,
  help: `Kubernetes version to run as: ${kubernetesVersions.join(", ")} or latest`,
  parse: parseKubernetesVersion,
};

/** Upstream's name for --kubernetes-version. */
export const emulatedVersion: Option<KubernetesVersion | undefined> = {
  placeholder: "VERSION",
  fallback: undefined,
  help: 'same as --kubernetes-version; may have the prefix "kube="',
  parse: (text) => (text === "" ? undefined : parseKubernetesVersion(text.replace(/^kube=/, ""))),
};
