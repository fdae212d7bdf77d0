// Applies conntrack-settings.ts to the kernel.
import { cpus } from "node:os";
import { readText } from "../platform/files.ts";
import type { Logger } from "../platform/log.ts";
import { dottedSysctl } from "../platform/sysctl-name.ts";
import { type ConntrackSettings, conntrackSysctls } from "./conntrack-settings.ts";

/**
 * A setting that cannot be changed is only a warning: in a container, the sizes belong to the host.
 * The kernel has these settings once a rule uses conntrack.
 */
export function applyConntrackSettings(
  settings: ConntrackSettings,
  setSysctl: (key: string, value: string) => void,
  log: Logger,
  lacksOwnTimeouts = false,
): void {
  if (
    Object.keys(conntrackSysctls(settings, { cpus: 1, buckets: 0, lacksOwnTimeouts })).length === 0
  )
    return;
  const buckets = Number(readText("/proc/sys/net/netfilter/nf_conntrack_buckets") ?? 0);
  const facts = { cpus: cpus().length, buckets, lacksOwnTimeouts };
  for (const [key, value] of Object.entries(conntrackSysctls(settings, facts)))
    try {
      if (readText(`/proc/sys/${key}`) === undefined) throw new Error("nf_conntrack is not loaded");
      setSysctl(key, value);
    } catch (error) {
      log.warn("Failed to set a conntrack sysctl", { name: dottedSysctl(key), value, err: error });
    }
}
