// Watches for the nodes whose volumes wait in a restored or cloned cluster. A child process hands
// them over (backup/delivery/deliver.ts), because it reads whole volumes.
import { existsSync } from "node:fs";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { nodes, persistentVolumes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { REAL_NODES_SELECTOR } from "../images/real-nodes.ts";
import type { DataDir } from "../model/data-dir.ts";
import { RESTORED_VOLUMES_DIR } from "../model/layout.ts";

/** Milliseconds between two looks at the nodes, which grow after a failure. */
const intervals = { initial: 2000, max: 300_000 };

const log = logger("kubun");

/** Changes when a volume may have become deliverable or obsolete. */
async function stateOf(api: ApiTransport): Promise<string> {
  const fromCache = { resourceVersion: "0" };
  const real = await api.list<core.Node>(nodes, {
    ...fromCache,
    labelSelector: REAL_NODES_SELECTOR,
  });
  const volumes = await api.list(persistentVolumes, fromCache);
  return JSON.stringify([
    real.items.map((node) => [node.metadata.labels, node.spec?.taints, isReady(node)]),
    volumes.items.map(({ metadata }) => metadata.name),
  ]);
}

/** Starts at once, and ends by itself when no volume is left. */
export function startVolumeDelivery(api: ApiTransport, dir: DataDir): Component {
  const stopped = new AbortController();
  const { signal } = stopped;
  const failures = new FailureLog({ log, recovery: "Restored volumes reach their nodes again" });
  const backoff = new Backoff(intervals);
  let handled: string | undefined;
  async function deliver(): Promise<boolean> {
    try {
      const state = await stateOf(api);
      if (state !== handled) {
        const command = selfCommand("restore", "--deliver", `--data-dir=${dir.path}`);
        for (const result of (await mustRun(command, { signal })).split("\n").filter(Boolean))
          log.info("Delivered a restored volume", { result });
      }
      handled = state;
      backoff.reset();
      failures.succeeded();
    } catch (error) {
      if (!signal.aborted)
        failures.failed("Failed to deliver a restored volume; will retry", error);
    }
    return !existsSync(dir.file(RESTORED_VOLUMES_DIR));
  }
  const running = pollUntil(deliver, { interval: () => backoff.next(), signal });
  return {
    name: "restored-volumes",
    start: async () => {},
    notReady: () => undefined,
    async stop() {
      stopped.abort();
      await running;
    },
  };
}
