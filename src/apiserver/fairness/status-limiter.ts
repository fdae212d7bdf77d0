// Limits the status writes of each FlowSchema. Without a limit, API servers that disagree about a
// condition, as during an upgrade, would overwrite each other as fast as they can.
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";

/** Writes per FlowSchema in WINDOW milliseconds. Upstream allows six. */
const MAX_WRITES = 5;
const WINDOW = 60_000;

interface StatusWrite {
  readonly time: number;
  /** Of the FlowSchema that the write replaces. */
  readonly resourceVersion: string | undefined;
}

export class StatusLimiter {
  /** The recent writes by the FlowSchema's UID, oldest first. */
  readonly #writes = new Map<string | undefined, StatusWrite[]>();

  /** Records a write and returns 0, or returns the milliseconds until one is allowed. */
  take({ metadata: { uid, resourceVersion } }: flowcontrol.FlowSchema, now: number): number {
    const isRecent = ({ time }: StatusWrite): boolean => now - time < WINDOW;
    for (const [key, writes] of this.#writes)
      if (!isRecent(writes.at(-1)!)) this.#writes.delete(key);
    const recent = this.#writes.get(uid)?.filter(isRecent) ?? [];
    // Only one of the attempts to replace a version can succeed.
    if (recent.some((write) => write.resourceVersion === resourceVersion)) return 0;
    if (recent.length >= MAX_WRITES) return recent[0]!.time + WINDOW - now;
    this.#writes.set(uid, [...recent, { time: now, resourceVersion }]);
    return 0;
  }
}
