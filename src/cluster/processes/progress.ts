// Reports startup progress to a terminal checklist, or to the parent of a detached process.

import type { ComponentStatus } from "../../platform/component.ts";
import { errorMessage } from "../../platform/errors.ts";
import type { Problem } from "../model/problems.ts";

export interface StepEvent {
  name: string;
  /**
   * "waiting" is a step that still runs after a long time, and "blocked" one that goes on only
   * after a repair by the user. The note says why.
   */
  state: "starting" | "waiting" | "blocked" | "ready" | "failed";
  note: string;
  /** The step's duration in milliseconds; 0 while it is starting. */
  took: number;
}

export abstract class Progress {
  abstract step(event: StepEvent): void;

  /** Takes a warning or an error from the log, which may explain a slow step. */
  recordProblem(_text: string): void {}

  /** Rejects early if the user interrupts a start that is stuck. */
  interruptible<T>(work: Promise<T>): Promise<T> {
    return work;
  }

  /** Runs a step and reports its state. `note` formats the text shown after the step's name. */
  async run<T>(name: string, work: () => Promise<T>, note?: (result: T) => string): Promise<T> {
    const started = performance.now();
    this.step({ name, state: "starting", note: "", took: 0 });
    try {
      const result = await this.interruptible(work());
      this.step({
        name,
        state: "ready",
        note: note?.(result) ?? "",
        took: performance.now() - started,
      });
      return result;
    } catch (e) {
      this.step({
        name,
        state: "failed",
        note: errorMessage(e),
        took: performance.now() - started,
      });
      throw e;
    }
  }
}

/** The messages that a detached `up` sends to its parent, one JSON line each. */
export type DetachedMessage =
  | { type: "step"; step: StepEvent }
  | { type: "problem"; text: string }
  | { type: "ready"; server: string; kubeconfig: string; rows?: ComponentStatus[] | undefined }
  | ({ type: "failed" } & Failure)
  /** New settings have failed. The start with the earlier ones follows. */
  | ({ type: "undoing" } & Failure);

export interface Failure {
  message: string;
  usage: boolean;
  template?: string | undefined;
  /** Marks a transient failure that is worth a retry. */
  again?: boolean;
  isFullEtcd?: boolean;
  /** Set if the components have started, but do not work. */
  problems?: readonly Problem[] | undefined;
}

export class DetachedProgress extends Progress {
  step(step: StepEvent): void {
    this.send({ type: "step", step });
  }
  /** Also resolves if the parent has exited. */
  sendAndFlush(message: DetachedMessage): Promise<void> {
    return new Promise((done) =>
      process.stdout.write(`${JSON.stringify(message)}\n`, () => done()),
    );
  }
  send(message: DetachedMessage): void {
    process.stdout.write(`${JSON.stringify(message)}\n`);
  }
}
