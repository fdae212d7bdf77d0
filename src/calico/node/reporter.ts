// Updates this node's CalicoNodeStatus objects.
import { timestamp } from "../../api/rules/time.ts";
import { Informer } from "../../client/informer.ts";
import { resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock, Timer } from "../../platform/time/clock.ts";
import {
  type CalicoNodeStatus,
  calicoNodeStatuses,
  type NodeReport,
  type ReportClass,
} from "../resources/node-status.ts";

export interface NodeStatusReporterOptions {
  transport: ApiTransport;
  nodeName: string;
  /** Returns undefined while the speaker is not running. */
  report(classes: readonly ReportClass[]): NodeReport | undefined;
  clock: Clock;
  log: Logger;
}

export class NodeStatusReporter {
  readonly #o: NodeStatusReporterOptions;
  readonly #informer: Informer<CalicoNodeStatus>;
  readonly #timers = new Map<string, Timer>();

  constructor(options: NodeStatusReporterOptions) {
    this.#o = options;
    this.#informer = new Informer(options.transport, calicoNodeStatuses, {
      clock: options.clock,
      log: options.log,
    });
    const put = (object: CalicoNodeStatus) => void this.#updateStatus(object);
    this.#informer.on({
      add: put,
      // Ignore this reporter's own status updates.
      update: (before, current) =>
        before.metadata.generation !== current.metadata.generation && put(current),
      delete: ({ metadata }) => this.#cancel(metadata.name!),
    });
  }

  start(): void {
    this.#informer.start();
  }

  async stop(): Promise<void> {
    for (const name of [...this.#timers.keys()]) this.#cancel(name);
    await this.#informer.stop();
  }

  #cancel(name: string): void {
    this.#timers.get(name)?.cancel();
    this.#timers.delete(name);
  }

  async #updateStatus({ metadata, spec }: CalicoNodeStatus): Promise<void> {
    const { transport, nodeName, report, clock, log } = this.#o;
    const name = metadata.name!;
    this.#cancel(name);
    if (spec.node !== nodeName) return;
    const reportAgain = () => {
      const current = this.#informer.lister.get(name);
      if (current) void this.#updateStatus(current);
    };
    if (spec.updatePeriodSeconds > 0)
      this.#timers.set(name, clock.after(spec.updatePeriodSeconds * 1000, reportAgain));
    const found = report(spec.classes);
    if (!found) return;
    try {
      const status = {
        agent: null,
        bgp: null,
        routes: null,
        ...found,
        lastUpdated: timestamp(clock.now()),
      };
      await resource(transport, calicoNodeStatuses).patch(
        name,
        "merge",
        { status },
        { subresource: "status" },
      );
    } catch (error) {
      log.warn("Failed to update CalicoNodeStatus", { name, err: (error as Error).message });
    }
  }
}
