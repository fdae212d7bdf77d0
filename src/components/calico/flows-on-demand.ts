// Runs a node's flow recorder only while clients request flows. Until then its code is not even
// loaded.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { FlowRecorder, RecorderOptions } from "../../calico/flow-logs/recorder.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { realClock, type Timer } from "../../platform/time/clock.ts";

/** Milliseconds after the last request at which the recording ends. */
const IDLE_TIMEOUT = 3_600_000;

export class FlowsOnDemand implements Component {
  readonly name = "flow-logs";
  readonly #options: RecorderOptions;
  #recorder: FlowRecorder | undefined;
  #idleTimer: Timer | undefined;
  #teardown: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: Omit<RecorderOptions, "clock" | "log">) {
    this.#options = { ...options, clock: realClock, log: logger("felix") };
  }

  async start(): Promise<void> {}

  /** A recorder failure is reported only in flow queries, because the node works without it. */
  notReady(): undefined {}

  /** Answers a binary ListFlowsRequest with a binary ListFlowsResponse. */
  async list(request: Uint8Array): Promise<Uint8Array> {
    const { FlowRecorder } = await import("../../calico/flow-logs/recorder.ts");
    await this.#teardown;
    if (this.#isStopped) throw new Error("the node is stopping");
    let recorder: FlowRecorder;
    try {
      recorder = this.#recorder ??= new FlowRecorder(this.#options);
      this.#idleTimer?.cancel();
      this.#idleTimer = this.#options.clock.after(IDLE_TIMEOUT, () => this.#stopRecorder());
      await recorder.ready;
    } catch (error) {
      this.#stopRecorder();
      const needs = "the kernel needs the modules nfnetlink_log and nft_log";
      throw new Error(`failed to record flows (${needs}): ${(error as Error).message}`, {
        cause: error,
      });
    }
    return recorder.list(request);
  }

  admit(pod: coreV1.Pod, addresses: readonly string[]): void {
    this.#recorder?.admit(pod, addresses);
  }

  #stopRecorder(): void {
    this.#idleTimer?.cancel();
    if (this.#recorder) this.#teardown = this.#recorder.stop();
    this.#recorder = undefined;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopRecorder();
    await this.#teardown;
  }
}
