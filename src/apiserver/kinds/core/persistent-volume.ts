import type * as core from "../../../api/gen/core/v1.ts";
import { timestamp } from "../../../api/rules/time.ts";
import type { Strategy } from "../../registry/registry.ts";

export const persistentVolume: Strategy<core.PersistentVolume> = {
  prepareCreate(volume) {
    volume.status = { phase: "Pending", lastPhaseTransitionTime: timestamp(Date.now()) };
  },
  prepareStatus(next, old) {
    if (!next.status) return;
    const { status } = next;
    const before = old.status?.lastPhaseTransitionTime;
    if (status.phase === old.status?.phase) {
      if (before !== undefined) status.lastPhaseTransitionTime ??= before;
      // A transition time that the client sets is kept.
    } else if (
      status.lastPhaseTransitionTime === undefined ||
      status.lastPhaseTransitionTime === before
    )
      status.lastPhaseTransitionTime = timestamp(Date.now());
  },
};
