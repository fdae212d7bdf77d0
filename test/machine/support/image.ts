// The base image of the virtual machines: built once, kept in the cache directory, and never
// written to.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../../../src/platform/process.ts";
import { peerCache } from "../../e2e/support/peer-cache.ts";

export const cacheDir: string = join(peerCache, "machine");

/** What `apt-get install` finds in the machine. */
const availablePackages: readonly string[] = [
  ...[
    "runc",
    "crun",
    "conmon",
    "containernetworking-plugins",
    "nftables",
    "conntrack",
    "iproute2",
    "kmod",
    "procps",
    "iptables",
  ],
  ...["containerd", "docker.io", "docker-cli"],
  ...["busybox-static", "nfs-kernel-server"],
  ...["uidmap", "passt", "slirp4netns"],
  ...["tcpdump", "etcd-client"],
];

/**
 * Returns the directory with the files `disk`, `kernel` and `initrd`. Building them needs root and
 * Debian's mirror.
 */
export async function baseImage(): Promise<string> {
  const script = join(import.meta.dirname, "build-image");
  const recipe = createHash("sha256")
    .update(readFileSync(script))
    .update(availablePackages.join())
    .digest("hex");
  const image = join(cacheDir, `debian-13-${recipe.slice(0, 12)}`);
  if (existsSync(image)) return image;
  console.error(`Building ${image}; this takes several minutes`);
  mkdirSync(cacheDir, { recursive: true });
  const partial = mkdtempSync(`${image}.partial-`);
  try {
    // In a mount namespace, so that a failed build leaves no /dev or /proc in the directory that is
    // deleted.
    await mustRun(["unshare", "--mount", script, partial, ...availablePackages]);
    renameSync(partial, image);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return image;
}
