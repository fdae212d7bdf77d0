// The output of `--version` and `version`.
import {
  DEFAULT_VERSION,
  type KubernetesVersion,
  kubernetesVersions,
  releaseOf,
  versionInfo,
} from "../../api/version.ts";
import { FLANNEL_VERSION } from "../../flannel/version.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { VERSION } from "../../platform/version.ts";
import { VERSION as etcd } from "../../store/model/version.ts";
import type { Flag } from "./flags.ts";

/** --version of Kubernetes' components: "false", "true" or "raw". */
export const versionFlag: Flag<string> = {
  fallback: "false",
  help: "print the version and exit; raw prints the full build information",
  boolean: true,
  show: () => "",
  parse: (s) => {
    if (/^(true|t|1)$/i.test(s)) return "true";
    if (/^(false|f|0)$/i.test(s)) return "false";
    if (s === "raw") return s;
    throw new Error("must be true, false or raw: the reported version cannot be overridden");
  },
};

/** Prints a line such as "Kubernetes v1.35.12", which installers read. */
export function printKubernetesVersion(kind: string, version: KubernetesVersion): void {
  const { major, minor, gitVersion, platform } = versionInfo(version);
  const raw = `version.Info{Major:"${major}", Minor:"${minor}", GitVersion:"${gitVersion}-${VERSION}", Platform:"${platform}"}`;
  process.stdout.write(kind === "raw" ? `${raw}\n` : `Kubernetes ${releaseOf(version)}\n`);
}

/** The versions of kubun, its runtime and the projects that it implements. */
export function versions(): Record<string, string> {
  return {
    kubun: VERSION,
    Kubernetes: releaseOf(DEFAULT_VERSION),
    etcd,
    flannel: FLANNEL_VERSION,
    [runtime.name]: runtime.version,
    supported: kubernetesVersions.map(releaseOf).join(", "),
  };
}
