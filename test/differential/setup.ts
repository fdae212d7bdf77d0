// What the differential tests share: the Kubernetes version to compare, and how many cases to
// generate.

import { existsSync } from "node:fs";
import { changesIn, type VersionChange } from "../../src/api/features/changes.ts";
import {
  DEFAULT_VERSION,
  isKubernetesVersion,
  type KubernetesVersion,
  kubernetesVersions,
  minorOf,
  parseKubernetesVersion,
} from "../../src/api/version.ts";
import { isExhaustive, type Need } from "../../src/testing/needs.ts";
import { seed } from "../../src/testing/seed.ts";
import { upstream } from "../e2e/support/upstream.ts";

export { upstream, upstreamProgram } from "../e2e/support/upstream.ts";

export interface Versions {
  /** What upstream's program behaves as: "1.37". */
  upstream: string;
  /** What kubun must run as: the same version, or the nearest that it has. */
  kubun: string;
  /** Flags for upstream's control plane components. The kubelet cannot emulate a version. */
  flags: readonly string[];
}

/**
 * The version of one of upstream's programs, or the older one that KUBUN_EMULATED_VERSION makes it
 * emulate.
 */
export function versionsOf(program: string): Versions {
  const printed = Bun.spawnSync([upstream(program), "--version"]).stdout.toString();
  const binary = /v(1\.\d+)\./.exec(printed)?.[1];
  if (!binary) throw new Error(`${upstream(program)} --version printed no release: ${printed}`);
  const emulated = program === "kubelet" ? undefined : process.env.KUBUN_EMULATED_VERSION;
  const version = emulated ?? binary;
  return {
    upstream: version,
    kubun: isKubernetesVersion(version) ? version : kubernetesVersions.at(-1)!,
    flags: emulated ? [`--emulated-version=${emulated}`] : [],
  };
}

/**
 * The feature gates for both sides. Beside 1.34, an odd seed turns on those that 1.35 does, so that
 * 1.35's features are compared too. An even seed compares the defaults.
 */
export const gatesBeside = (
  { upstream }: Versions,
  onSince135: readonly string[],
): Record<string, boolean> =>
  upstream === "1.34" && seed % 2 === 1
    ? Object.fromEntries(onSince135.map((gate) => [gate, true]))
    : {};

export const gatesFlag = (gates: Readonly<Record<string, boolean>>): string =>
  `--feature-gates=${Object.entries(gates).map((pair) => pair.join("="))}`;

/** The version that kubun runs as beside upstream's programs, and in place of missing ones. */
export const comparedVersion: KubernetesVersion = existsSync(upstream("kube-apiserver"))
  ? parseKubernetesVersion(versionsOf("kube-apiserver").kubun)
  : DEFAULT_VERSION;

export const hasChange = (change: VersionChange): boolean => changesIn(comparedVersion).has(change);

export const upstreamSince = (version: string): Need => [
  `kube-apiserver ${version} or later`,
  minorOf(comparedVersion) >= minorOf(version),
];

/**
 * How many requests, scenarios or pods a test generates: KUBUN_CASES, or else its sample for CI or
 * its number for `test:all`.
 */
export const cases = (sample: number, all: number): number =>
  Number(process.env.KUBUN_CASES ?? (isExhaustive ? all : sample));
