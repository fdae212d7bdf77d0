// Periodic work must not multiply while the runtime, a driver or a mount is slow.
import { expect, mock, test } from "bun:test";
import { withDefaults } from "../api/options/settings.ts";
import { logger } from "../platform/log.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { container, makePod, runtimePod, sandbox } from "../pod/testing.ts";
import type { Cri } from "./cri/client.ts";
import { Pleg } from "./cri/pleg.ts";
import { ImageCollector } from "./images/collector.ts";
import { PodManager, type PodManagerOptions } from "./pod/manager.ts";
import { ProbeManager } from "./probes/manager.ts";
import { kubeletOptions } from "./settings.ts";

const log = logger("kubelet");
const nothing = async (): Promise<void> => {};

/** Each starts a component that calls `hang`. */
const components: Record<string, (clock: SimulatedClock, hang: () => Promise<never>) => unknown> = {
  "a probe"(clock, hang) {
    const pod = makePod({ containers: [{ name: "a", readinessProbe: { exec: {} } }] });
    const manager = new ProbeManager({ clock, run: hang, onResultChanged: nothing, warn: nothing });
    manager.sync(pod, runtimePod([sandbox()], [container("a")]), false);
  },
  "image garbage collection"(clock, hang) {
    const cri = {
      image: { listImages: hang, imageFsInfo: nothing },
      runtime: { listContainers: nothing },
    } as unknown as Cri;
    new ImageCollector(cri, {} as never, withDefaults(kubeletOptions, {}), log, clock).start();
  },
  "the cleanup of orphaned pods"(clock, hang) {
    const context = {
      clock,
      pleg: { pods: new Map() },
      claims: { reconcile: hang },
      node: { gates: { enabled: () => false } },
    };
    new PodManager({ context, log } as unknown as PodManagerOptions).markSynced();
  },
  async "a relist while the event stream keeps closing"(clock, hang) {
    const runtime = {
      listPodSandbox: async () => ({ items: [] }),
      listContainers: async () => ({ containers: [] }),
      getContainerEvents: () => [],
    };
    await new Pleg({
      clock,
      cri: { runtime } as unknown as Cri,
      log,
      onPodChanged: nothing,
      onRuntimeError: nothing,
    }).start();
    runtime.listPodSandbox = hang;
  },
};

test.each(Object.entries(components))(
  "%s is not started again while it hangs",
  async (_, start) => {
    const clock = new SimulatedClock();
    const hang = mock(() => new Promise<never>(() => {}));
    await start(clock, hang);
    for (let minute = 0; minute < 60; minute++) {
      clock.advance(60_000);
      await nextTurn();
    }
    expect(hang).toHaveBeenCalledTimes(1);
  },
);
