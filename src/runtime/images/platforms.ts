// Which entry of an image index runs on this machine. It ranks as github.com/containerd/platforms
// does.

import type { Descriptor, Index, Platform } from "../../api/rules/image-manifest.ts";
import { readText } from "../../platform/files.ts";
import { architecture } from "./oci.ts";

/** Other spellings of "architecture/variant". */
const aliases: readonly [RegExp, string][] = [
  [/^(x86[_-]64|amd64)\/(v1)?$/, "amd64"],
  [/^x86[_-]64\//, "amd64/"],
  [/^(i386\/.*|386\/)$/, "386"],
  [/^(aarch64|arm64)\/(v?8|v8\.0)?$/, "arm64"],
  [/^(armhf\/.*|arm\/)$/, "arm/v7"],
  [/^armel\/.*/, "arm/v6"],
  [/^arm\/(?=\d$)/, "arm/v"],
  [/\/$/, ""],
];

/** "linux/amd64", "linux/arm/v7". */
export function formatPlatform({ os, architecture = "", variant }: Platform): string {
  const name = `${architecture}/${variant ?? ""}`.toLowerCase();
  const alias = aliases.find(([pattern]) => pattern.test(name));
  return `${String(os || "linux").toLowerCase()}/${alias ? name.replace(...alias) : name}`;
}

/** Maps a host architecture to the image architectures that it can run, best first. */
const compatible: Readonly<Record<string, readonly string[]>> = {
  amd64: ["amd64", "386"],
  arm64: ["arm64", "arm/v8", "arm/v7", "arm/v6", "arm/v5"],
};

/** The flags in /proc/cpuinfo that each level of the x86-64 psABI adds, from v2 on. */
const amd64Levels = [
  ["cx16", "lahf_lm", "popcnt", "sse4_1", "sse4_2", "ssse3"],
  ["abm", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "movbe", "xsave"],
  ["avx512bw", "avx512cd", "avx512dq", "avx512f", "avx512vl"],
];

/**
 * The platforms that a machine runs, best first. Like containerd, it prefers the baseline, so that
 * all nodes run the same image. Higher x86-64 levels that the CPU supports, such as amd64/v3, are
 * only a fallback.
 */
export function platformsOf(arch: string, cpuinfo: string): string[] {
  const flags = new Set(/^flags\s*:(.*)$/m.exec(cpuinfo)?.[1]?.split(" "));
  const unsupported = amd64Levels.findIndex((level) => !level.every((flag) => flags.has(flag)));
  const levels = amd64Levels
    .slice(0, unsupported < 0 ? undefined : unsupported)
    .map((_, i) => `amd64/v${i + 2}`);
  return [...(compatible[arch] ?? [arch]), ...levels].map((name) => `linux/${name}`);
}

let ownPlatforms: readonly string[] | undefined;

/**
 * The entry of an index that fits best; undefined if none does. An entry without a platform is the
 * last resort.
 */
export function selectPlatformManifest(
  { manifests }: Index,
  platforms?: readonly string[],
): Descriptor | undefined {
  ownPlatforms ??= platformsOf(architecture, readText("/proc/cpuinfo") ?? "");
  for (const wanted of platforms ?? ownPlatforms) {
    const found = manifests.find(
      ({ platform }) =>
        platform && !platform["os.features"]?.length && formatPlatform(platform) === wanted,
    );
    if (found !== undefined) return found;
  }
  return manifests.find(({ platform }) => !platform);
}

/** The error for an index without an entry for this machine's platform. */
export function noMatchingPlatform({ manifests }: Index): string {
  const offered = new Set(
    manifests.flatMap(({ platform }) =>
      platform && platform.os !== "unknown" ? [formatPlatform(platform)] : [],
    ),
  );
  return `no match for platform in manifest: this machine is linux/${architecture}, and the image has ${[...offered].join(", ") || "no platform"}`;
}
