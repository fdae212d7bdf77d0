// What the differential tests share: the Kubernetes version to compare, and how many cases to generate.
import { isKubernetesVersion, kubernetesVersions } from "../../src/api/version.ts";
import { isExhaustive } from "../../src/testing/needs.ts";
import { upstream } from "../e2e/support/upstream.ts";

export { upstream, upstreamProgram } from "../e2e/support/upstream.ts";

/** conda-forge's newest. kubun cannot run as that version, so it runs as the next. */
export const OLDER_UPSTREAM = "1.34";

export interface Versions {
  /** What upstream's program behaves as: "1.37". */
  upstream: string;
  /** What kubun must run as: the same version, or the nearest that it has. */
  kubun: string;
  /** Flags for upstream's control plane components. The kubelet cannot emulate a version. */
  flags: readonly string[];
}

/** The version of one of upstream's programs, or the older one that KUBUN_EMULATED_VERSION makes it emulate. */
export function versionsOf(program: string): Versions {
  const printed = Bun.spawnSync([upstream(program), "--version"]).stdout.toString();
  const binary = /v(1\.\d+)\./.exec(printed)?.[1];
  if (!binary) throw new Error(`${upstream(program)} --version printed no release: ${printed}`);
  const emulated = program === "kubelet" ? undefined : process.env.KUBUN_EMULATED_VERSION;
  const version = emulated ?? binary;
  return {
    upstream: version,
    kubun: version === OLDER_UPSTREAM ? "1.35" : isKubernetesVersion(version) ? version : kubernetesVersions.at(-1)!,
    flags: emulated ? [`--emulated-version=${emulated}`] : [],
  };
}

/** How many requests, scenarios or pods a test generates: KUBUN_CASES, or else its sample for CI or its number for `test:all`. */
export const cases = (sample: number, all: number): number => Number(process.env.KUBUN_CASES ?? (isExhaustive ? all : sample));
