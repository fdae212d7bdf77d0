// The Kubernetes versions that kubun serves.
import { runtimeInfo } from "../platform/process-info.ts";

/** Each minor version, oldest first, with the patch release whose behavior it has. */
const patches = { "1.33": 4, "1.34": 3, "1.35": 12, "1.36": 8, "1.37": 3, "1.38": 0 } as const;

export type KubernetesVersion = keyof typeof patches;

export const kubernetesVersions = Object.keys(patches) as readonly KubernetesVersion[];

/**
 * The version of every new cluster whose user names none: the newest whose own test suites kubun
 * has passed. Only entry points read it. Everywhere else the version is a required parameter.
 */
export const DEFAULT_VERSION: KubernetesVersion = "1.37";

/**
 * The version of a cluster whose data does not record one. This is part of the stored formats, and
 * never changes.
 */
export const UNRECORDED_VERSION: KubernetesVersion = "1.35";

/** 36 for "1.36" and for "v1.36.2+build". */
export const minorOf = (version: string): number =>
  Number.parseInt(version.slice(version.indexOf(".") + 1), 10);

/**
 * The Kubernetes versions that have a kind, a field or a value. If `since` or `until` is omitted,
 * the range is unbounded on that side.
 */
export interface VersionRange {
  readonly since?: string | undefined;
  /** The version that removed the kind, field or value. */
  readonly until?: string | undefined;
}

export const existsIn = (version: KubernetesVersion, { since, until }: VersionRange): boolean =>
  (!since || minorOf(since) <= minorOf(version)) && (!until || minorOf(version) < minorOf(until));

/** "v1.36.8" for "1.36". */
export const releaseOf = (version: KubernetesVersion): string => `v${version}.${patches[version]}`;

/**
 * Returns the supported version that is closest to an arbitrary Kubernetes version, such as
 * "v1.40.1".
 */
export const nearestVersion = (version: string): KubernetesVersion =>
  kubernetesVersions.findLast((known) => minorOf(known) <= minorOf(version)) ??
  kubernetesVersions[0]!;

/** "kubelet/v1.36.8" */
export const userAgentOf = (program: string, version: KubernetesVersion): string =>
  `${program}/${releaseOf(version)}`;

export const isKubernetesVersion = (text: string): text is KubernetesVersion =>
  Object.hasOwn(patches, text);

/**
 * Reads "1.36", "v1.36", "1.36.2" or "latest". Any patch number selects its minor version.
 * @throws RangeError that lists the supported versions
 */
export function parseKubernetesVersion(text: string): KubernetesVersion {
  const latest = kubernetesVersions.at(-1)!;
  if (text === "latest") return latest;
  const minor = /^v?(\d+\.\d+)(\.\d+)?$/.exec(text)?.[1];
  if (minor && isKubernetesVersion(minor)) return minor;
  const supported = `${kubernetesVersions.join(", ")} or latest (${latest})`;
  throw new RangeError(
    minor
      ? `Kubernetes ${minor} is not supported: use ${supported}`
      : `must be one of ${supported}`,
  );
}

/** The body of /version. */
export function versionInfo(version: KubernetesVersion) {
  const minor = minorOf(version);
  return {
    major: "1",
    minor: `${minor}`,
    emulationMajor: "1",
    emulationMinor: `${minor}`,
    minCompatibilityMajor: "1",
    minCompatibilityMinor: `${minor - 1}`,
    gitVersion: `${releaseOf(version)}+kubun`,
    gitCommit: "",
    gitTreeState: "clean",
    buildDate: "1970-01-01T00:00:00Z",
    goVersion: "",
    ...runtimeInfo(),
  };
}
