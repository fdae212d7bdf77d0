import { expect, test } from "bun:test";
import type { Index } from "../../api/rules/image-manifest.ts";
import { platformsOf, selectPlatformManifest } from "./platforms.ts";

const V2 = "processor\t: 0\nflags\t\t: fpu cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3 avx\n";

/**
 * Entries are "os/architecture/variant", or "none" for one without a platform. Each is its own
 * digest.
 */
function indexOf(entries: string): Index {
  const manifests = entries.split(" ").map((digest) => {
    const [os, architecture, variant] = digest.split("/");
    return {
      digest,
      size: 1,
      ...(digest !== "none" && { platform: { os, architecture, variant } }),
    };
  });
  return { manifests };
}

test.each([
  ["amd64", "linux/amd64/v4 linux/amd64/v2 linux/amd64", "linux/amd64"],
  ["amd64", "linux/amd64/v3 linux/amd64/v1", "linux/amd64/v1"],
  ["amd64", "linux/amd64/v3 linux/amd64/v2", "linux/amd64/v2"],
  ["amd64", "linux/amd64/v3 linux/arm64", undefined],
  ["amd64", "none linux/386 Linux/X86_64", "Linux/X86_64"],
  ["amd64", "linux/arm64 linux/i386", "linux/i386"],
  ["amd64", "unknown/unknown windows/amd64 none", "none"],
  ["amd64", "windows/amd64 /amd64", "/amd64"],
  ["arm64", "linux/arm/v7 linux/arm64/v9 linux/arm64/v8", "linux/arm64/v8"],
  ["arm64", "linux/arm64/v8.2 linux/aarch64", "linux/aarch64"],
  ["arm64", "linux/arm/v5 linux/arm/6 linux/arm", "linux/arm"],
  ["arm64", "linux/arm/v5 linux/arm/6", "linux/arm/6"],
  ["arm64", "linux/amd64 linux/arm64/v9", undefined],
])("on %s, of %s, the choice is %s", (arch, entries, expected) => {
  expect(
    selectPlatformManifest(indexOf(entries), platformsOf(arch, arch === "amd64" ? V2 : ""))?.digest,
  ).toBe(expected);
});

test("an entry that needs features of the operating system is passed over", () => {
  const platform = { os: "linux", architecture: "amd64" };
  const manifests = [
    { digest: "erofs", size: 1, platform: { ...platform, "os.features": ["erofs"] } },
    { digest: "plain", size: 1, platform },
  ];
  expect(selectPlatformManifest({ manifests }, ["linux/amd64"])?.digest).toBe("plain");
});
