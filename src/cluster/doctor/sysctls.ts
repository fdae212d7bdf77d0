// Whether a node can start where /proc/sys is read-only.
import { readText } from "../../platform/files.ts";
import { canSetOwnSysctls, hasReadOnlySysctls } from "../../platform/linux/proc-sys.ts";
import { sysctlFile } from "../../platform/linux/sysctl.ts";
import { missing, ok, type Verdict } from "./rules.ts";

export interface ReadOnlySysctls {
  /** The machine's settings that a node needs, and that are off. */
  unset: string[];
  /** Whether the settings of pods' namespaces can be changed. */
  canSetOwn: boolean;
}

/** Returns undefined if /proc/sys is writable. */
export function probeSysctls(uses: {
  ipv6: boolean;
  nftables: boolean;
}): ReadOnlySysctls | undefined {
  if (!hasReadOnlySysctls()) return undefined;
  const needed = ["net.ipv4.ip_forward"];
  if (uses.ipv6) needed.push("net.ipv6.conf.all.forwarding");
  // Pods always have link-local IPv6 addresses, which policies must cover too.
  if (uses.nftables)
    needed.push("net.bridge.bridge-nf-call-iptables", "net.bridge.bridge-nf-call-ip6tables");
  return {
    unset: needed.filter((name) => readText(sysctlFile(name))?.trim() === "0"),
    canSetOwn: canSetOwnSysctls(),
  };
}

export function sysctlsVerdict(readOnly: ReadOnlySysctls | undefined): Verdict {
  if (!readOnly) return ok("/proc/sys is writable");
  if (!readOnly.canSetOwn)
    return missing(
      "/proc/sys is read-only even for a pod's own namespaces; a container needs --privileged",
    );
  if (readOnly.unset.length === 0) return ok("/proc/sys is read-only, and has what a node needs");
  const flags = readOnly.unset.map((name) => `--sysctl ${name}=1`).join(" ");
  return missing(
    `/proc/sys is read-only, and a node needs settings that are off: start this container with ${flags}`,
  );
}
