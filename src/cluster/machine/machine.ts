// Changes machine-wide settings for nodes, and restores them.

import { removeFuse } from "../../network/guard/fuse.ts";
import { removeTransit, TRANSIT_TABLE } from "../../network/guard/guard.ts";
import { dottedSysctl } from "../../platform/sysctl-name.ts";
import { restoreCgroupRoot } from "./cgroup-root.ts";
import { areHostSettingsInUse, markHostSettingsInUse, removeSharedDir } from "./changes.ts";
import { removeIptablesHint } from "./iptables-hint.ts";
import { removeMountPoints } from "./mount-points.ts";
import { findNewNetwork, forgetOtherNetworks } from "./other-networks.ts";
import { restoreMounts } from "./shared-mounts.ts";
import {
  changedSysctls,
  ensureSysctl,
  familySettings,
  guardRecord,
  isSharedSysctl,
  restoreSysctls,
  setSysctl,
} from "./sysctls.ts";

/** What another program may need stays recorded, so that a later `down` restores it. */
function restoreNetworkSettings(): void {
  restoreSysctls(changedSysctls().filter((key) => !isSharedSysctl(key)));
  const shared = changedSysctls();
  const network = shared.length > 0 ? findNewNetwork() : undefined;
  const recorded = guardRecord.read();
  const families = (["IPv4", "IPv6"] as const).filter((f) => familySettings[f].key in recorded);
  // Each protection goes after what it protects against.
  if (!network) restoreSysctls(shared);
  // No process would be left to restore the rules without which the fuse blocks the other program.
  if ("guarded" in recorded) removeFuse();
  if (network) {
    // The transit tables stay too: Docker restricts forwarding only if it turned forwarding on
    // itself.
    const tables = families.map(
      (family) => `the nftables table ${familySettings[family].key} ${TRANSIT_TABLE}`,
    );
    const kept = [...shared.map(dottedSysctl), ...tables].join(", ");
    process.stderr.write(
      `kubun: keeping ${kept}: ${network} appeared after kubun changed the machine's settings, and may depend on them\n`,
    );
    return;
  }
  for (const family of families) removeTransit(family);
  guardRecord.clear();
  forgetOtherNetworks();
}

/**
 * Restores the settings that nodes changed, unless another cluster or program on this machine needs
 * them.
 */
export function restoreHostSettings(): void {
  if (areHostSettingsInUse()) return;
  restoreNetworkSettings();
  removeIptablesHint();
  restoreCgroupRoot();
  restoreMounts();
  removeMountPoints();
  removeSharedDir();
}

/** Sets a sysctl for a standalone component, if the kernel has it. */
export function setSysctlFor(component: string, key: string, value: string): void {
  if (!ensureSysctl(key)) return;
  markHostSettingsInUse(component, true);
  setSysctl(key, value);
}

/** Undoes a component's changes, unless a cluster or another component needs them. */
export function releaseHostSettings(component: string): void {
  markHostSettingsInUse(component, false);
  restoreHostSettings();
}
