// Who is told how the start goes: a checklist on the screen, or the process
// that waits in front of a detached one.

import type { ComponentStatus } from "../../platform/component.ts";

export interface StepEvent {
  name: string;
  /** "waiting" is a step that still runs after a long time; its note says why. */
  state: "starting" | "waiting" | "ready" | "failed";
  note: string;
  /** Milliseconds; 0 while it runs. */
  took: number;
}

export abstract class Progress {
  abstract step(event: StepEvent): void;

  /** Takes a warning or an error from the log, which may explain a slow step. */
  problem(_text: string): void {}

  /** Rejects early if the user interrupts a start that is stuck. */
  interruptible<T>(work: Promise<T>): Promise<T> {
    return work;
  }

  /** Runs a step and tells how it goes; `note` of its result stands behind its name. */
  async run<T>(name: string, work: () => Promise<T>, note?: (result: T) => string): Promise<T> {
    const started = performance.now();
    this.step({ name, state: "starting", note: "", took: 0 });
    try {
      const result = await this.interruptible(work());
      this.step({ name, state: "ready", note: note?.(result) ?? "", took: performance.now() - started });
      return result;
    } catch (e) {
      this.step({ name, state: "failed", note: e instanceof Error ? e.message : String(e), took: performance.now() - started });
      throw e;
    }
  }
}

/** What a detached `up` tells the one that waits for it, a JSON line each. */
export type DetachedMessage =
  | { type: "step"; step: StepEvent }
  | { type: "problem"; text: string }
  | { type: "ready"; server: string; kubeconfig: string; rows?: ComponentStatus[] | undefined }
  /** `again`: what it waited for may come yet, so that another start may do. */
  | { type: "failed"; message: string; usage: boolean; template?: string | undefined; again?: boolean };

export class DetachedProgress extends Progress {
  step(step: StepEvent): void {
    this.send({ type: "step", step });
  }
  send(message: DetachedMessage): void {
    process.stdout.write(`${JSON.stringify(message)}\n`);
  }
}
