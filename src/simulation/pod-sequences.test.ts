// The rules of src/kubelet/sequences.test.ts that apply to simulated pods, which run no hooks or probes.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { pods } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { statusesOf } from "./kubelet/runtime.ts";
import { Simulation } from "./simulation.ts";

test.each<[string, Record<string, string>, Partial<core.PodSpec>]>([
  ["a failed init container", { "simulate.kubun.dev/init": "exit=1,run-for=50ms" }, {}],
  ["the end of its work", { "kubun.dev/simulate": "run-for=50ms" }, {}],
  ["activeDeadlineSeconds", {}, { activeDeadlineSeconds: 1 }],
])(
  "after %s, a pod has a terminal phase only once its sidecar has ended",
  async (_, annotations, more) => {
    const api = new MemoryApi();
    const simulation = new Simulation({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      simulatedNodes: 1,
    });
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => simulation.stop());
    await simulation.start();
    const initContainers = [
      { name: "side", image: "x", restartPolicy: "Always" },
      { name: "init", image: "x" },
    ];
    const containers = [{ name: "c", image: "x" }];
    const spec = {
      nodeName: "simulated-0",
      restartPolicy: "Never",
      initContainers,
      containers,
      ...more,
    };
    const target = { ...pods, namespace: "default" };
    const { metadata } = await api.create<core.Pod>(target, {
      metadata: { name: "p", annotations },
      spec,
    });
    const options = { resourceVersion: metadata.resourceVersion };
    for await (const event of api.watch(target, options, AbortSignal.any([]))) {
      const object = event.object as core.Pod;
      if (!isTerminal(object)) continue;
      expect(statusesOf(object).filter(({ state }) => state?.running)).toEqual([]);
      expect(object.status?.initContainerStatuses?.[0]?.state?.terminated).toBeDefined();
      expect(isReady(object)).toBe(false);
      break;
    }
  },
);
