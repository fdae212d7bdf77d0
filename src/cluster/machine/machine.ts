// The machine as nodes need it, and as it was before them.

import { isUsed, removeNotes, setNeeded } from "./changes.ts";
import { removeMountPoints } from "./mount-points.ts";
import { restoreMounts } from "./shared-mounts.ts";
import { ensureSysctl, restoreSysctls, setSysctl } from "./sysctls.ts";
import { removeTransitTables } from "./transit.ts";

/** Puts back what nodes changed, when no other cluster of this machine needs it. */
export function restoreMachine(): void {
  if (isUsed()) return;
  restoreSysctls();
  removeTransitTables();
  restoreMounts();
  removeMountPoints();
  removeNotes();
}

/** Sets a kernel setting, where the kernel has it, for a component that is part of no cluster of `up`. */
export function setSysctlFor(component: string, key: string, value: string): void {
  if (!ensureSysctl(key)) return;
  setNeeded(component, true);
  setSysctl(key, value);
}

/** Undoes what was set for a component, unless somebody else needs it. */
export function restoreMachineOf(component: string): void {
  setNeeded(component, false);
  restoreMachine();
}
