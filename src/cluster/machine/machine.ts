// Changes machine-wide settings for nodes, and restores them.

import { areHostSettingsInUse, markHostSettingsInUse, removeSharedDir } from "./changes.ts";
import { removeMountPoints } from "./mount-points.ts";
import { restoreMounts } from "./shared-mounts.ts";
import { ensureSysctl, restoreSysctls, setSysctl } from "./sysctls.ts";
import { removeTransitTables } from "./transit.ts";

/** Restores the settings that nodes changed, unless another cluster on this machine needs them. */
export function restoreHostSettings(): void {
  if (areHostSettingsInUse()) return;
  restoreSysctls();
  removeTransitTables();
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
