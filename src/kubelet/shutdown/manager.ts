// Graceful node shutdown: terminates the node's pods in ascending order of priority (upstream's
// pkg/kubelet/nodeshutdown).
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { systemBusPath } from "../../platform/linux/dbus/bus.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, UNREF, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import type { AdmissionFailure } from "../../pod/admission.ts";
import type { TerminationCause } from "../../pod/lifecycle.ts";
import { groupByPriority, type ShutdownGroup } from "./groups.ts";
import { Logind } from "./logind.ts";

export interface NodeShutdownOptions {
  groups: readonly ShutdownGroup[];
  rootDir: string;
  /** The pods that hold node resources. */
  activePods(): readonly coreV1.Pod[];
  /** Terminates a pod, and resolves when its containers, volumes and cgroup are gone. */
  killPod(pod: coreV1.Pod, why: TerminationCause): Promise<void>;
  /** Called when the node's readiness changes. */
  onReadinessChanged(): void;
  recordEvent(reason: string, message: string): void;
  log: Logger;
  clock: Clock;
}

/** The times of the last shutdown, in RFC 3339. */
interface Times {
  startTime: string;
  endTime?: string;
}

/** The state file in the kubelet's root directory. */
export const SHUTDOWN_FILE = "graceful_node_shutdown_state";

const RECONNECT_DELAY = 1000;
const MESSAGE = "Pod was terminated in response to imminent node shutdown.";
const shutdownRejection: AdmissionFailure = {
  reason: "NodeShutdown",
  message: "Pod was rejected as the node is shutting down.",
};

export class NodeShutdown {
  readonly #o: NodeShutdownOptions;
  readonly #file: string;
  readonly #stop = new AbortController();
  #times: Times | undefined;
  #isShuttingDown = false;

  constructor(options: NodeShutdownOptions) {
    this.#o = options;
    this.#file = join(options.rootDir, SHUTDOWN_FILE);
  }

  /** The reasons why the node is not ready. */
  get notReadyReasons(): string[] {
    return this.#isShuttingDown ? ["node is shutting down"] : [];
  }

  /** The admission failure during a shutdown. */
  get admissionFailure(): AdmissionFailure | undefined {
    return this.#isShuttingDown ? shutdownRejection : undefined;
  }

  /** Seconds since the epoch; 0 if unset. */
  get times(): { start: number; end: number } {
    // Upstream writes the year 1 for a time that is not set.
    const seconds = (time = ""): number => Math.max(0, Math.floor(Date.parse(time) / 1000) || 0);
    return { start: seconds(this.#times?.startTime), end: seconds(this.#times?.endTime) };
  }

  start(): void {
    try {
      this.#times = readJson<Times>(this.#file);
    } catch (error) {
      // It was written just before the power went off, and only the metrics need it.
      this.#o.log.warn("Failed to load graceful shutdown state", { err: error });
    }
    void this.#watchLogind();
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Watches logind for shutdowns, and reconnects if it restarts. */
  async #watchLogind(): Promise<void> {
    const { log, groups } = this.#o;
    const { signal } = this.#stop;
    const totalGraceMs = groups.reduce((sum, { seconds }) => sum + seconds, 0) * 1000;
    for (let wasConnected = false; !signal.aborted;) {
      try {
        using logind = await Logind.connect(systemBusPath(), undefined, this.#o.clock);
        await logind.inhibit(totalGraceMs);
        wasConnected = true;
        for await (const isShuttingDown of logind.shutdowns(signal)) {
          if (isShuttingDown) {
            await this.shutDown();
            logind.release();
          } else {
            this.#o.recordEvent("NodeShutdown", "Shutdown manager detected shutdown cancellation");
            this.#isShuttingDown = false;
            this.#o.onReadinessChanged();
            await logind.lock();
          }
        }
      } catch (error) {
        if (signal.aborted) return;
        if (!wasConnected)
          return log.warn(
            "Failed to connect to systemd-logind; graceful node shutdown starts only on SIGUSR2",
            {
              err: (error as Error).message,
            },
          );
        log.warn("Lost the connection to systemd-logind, which reports node shutdowns", {
          err: (error as Error).message,
        });
      }
      await wait(this.#o.clock, RECONNECT_DELAY, signal, UNREF);
    }
  }

  /**
   * Terminates the pods one group at a time. Resolves when all have stopped or their grace periods
   * have expired.
   */
  async shutDown(): Promise<void> {
    const { groups, log } = this.#o;
    this.#o.recordEvent("NodeShutdown", "Shutdown manager detected shutdown event");
    this.#isShuttingDown = true;
    this.#o.onReadinessChanged();
    const startTime = new Date().toISOString();
    this.#saveTimes({ startTime });
    for (const [group, pods] of groupByPriority(groups, this.#o.activePods())) {
      if (pods.length === 0) continue;
      log.info("Shutdown manager terminating pods", {
        pods: pods.length,
        priority: group.priority,
        seconds: group.seconds,
      });
      const why = {
        reason: "Terminated",
        message: MESSAGE,
        disruption: true,
        grace: group.seconds,
      };
      const all = Promise.all(pods.map((pod) => this.#o.killPod(pod, why)));
      await waitAtMost(all, group.seconds * 1000, this.#o.clock);
    }
    this.#saveTimes({ startTime, endTime: new Date().toISOString() });
  }

  #saveTimes(times: Times): void {
    this.#times = times;
    try {
      writeDurable(this.#file, JSON.stringify(times));
    } catch (error) {
      // The disk may be full, or read-only already.
      this.#o.log.warn("Failed to store graceful shutdown state", { err: error });
    }
  }
}
