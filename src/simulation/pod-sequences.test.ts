// The rules of src/kubelet/sequences.test.ts that apply to simulated pods, which run no hooks or probes.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { pods, serviceAccounts } from "../client/resources.ts";
import { startApiServer } from "../testing/api-server.ts";
import { impossibleStates } from "../testing/pod-states.ts";
import { statusesOf } from "./kubelet/runtime.ts";
import { Simulation } from "./simulation.ts";

/** Runs a pod on a simulated node, and yields it after each change. */
async function* versionsOf(
  annotations: Record<string, string>,
  spec: Partial<core.PodSpec>,
): AsyncGenerator<core.Pod> {
  await using cleanUp = new AsyncDisposableStack();
  const server = cleanUp.use(await startApiServer({ kubernetesVersion: DEFAULT_VERSION }));
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  const simulation = new Simulation({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    simulatedNodes: 1,
  });
  cleanUp.defer(() => simulation.stop());
  await simulation.start();
  await api.create({ ...serviceAccounts, namespace: "default" }, { metadata: { name: "default" } });
  const target = { ...pods, namespace: "default" };
  const { metadata } = await api.create<core.Pod>(target, {
    metadata: { name: "p", annotations },
    spec: {
      nodeName: "simulated-0",
      automountServiceAccountToken: false,
      containers: [{ name: "c", image: "x" }],
      ...spec,
    },
  });
  const options = { resourceVersion: metadata.resourceVersion };
  for await (const event of api.watch(target, options, AbortSignal.any([]))) {
    expect(impossibleStates(event.object as core.Pod)).toEqual([]);
    yield event.object as core.Pod;
  }
}

const simulate = (behavior: string) => ({ "kubun.dev/simulate": behavior });

test.each<[string, Record<string, string>, Partial<core.PodSpec>]>([
  ["a failed init container", { "simulate.kubun.dev/init": "exit=1,run-for=50ms" }, {}],
  ["the end of its work", simulate("run-for=50ms"), {}],
  ["activeDeadlineSeconds", {}, { activeDeadlineSeconds: 1 }],
])(
  "after %s, a pod has a terminal phase only once its sidecar has ended",
  async (_, annotations, more) => {
    const initContainers: core.Container[] = [
      { name: "side", image: "x", restartPolicy: "Always" },
      { name: "init", image: "x" },
    ];
    const spec: Partial<core.PodSpec> = { restartPolicy: "Never", initContainers, ...more };
    for await (const object of versionsOf(annotations, spec)) {
      if (!isTerminal(object)) continue;
      expect(statusesOf(object).filter(({ state }) => state?.running)).toEqual([]);
      expect(object.status?.initContainerStatuses?.[0]?.state?.terminated).toBeDefined();
      expect(isReady(object)).toBe(false);
      break;
    }
  },
);

test.each<[string, Record<string, string>, Partial<core.PodSpec>]>([
  ["fail", simulate("fail"), {}],
  ["crash-loop,run-for=300ms", simulate("crash-loop,run-for=300ms"), {}],
  ["exit=0", simulate("exit=0"), {}],
  [
    "fail and a readiness probe",
    simulate("fail"),
    { containers: [{ name: "c", image: "x", readinessProbe: { tcpSocket: { port: 80 } } }] },
  ],
  [
    "a sidecar that fails",
    { "simulate.kubun.dev/side": "fail" },
    { initContainers: [{ name: "side", image: "x", restartPolicy: "Always" }] },
  ],
  [
    "a deadline of one second and a readiness probe",
    {},
    {
      activeDeadlineSeconds: 1,
      containers: [{ name: "c", image: "x", readinessProbe: { tcpSocket: { port: 80 } } }],
    },
  ],
])("a pod with %s is never ready", async (_, annotations, spec) => {
  for await (const pod of versionsOf(annotations, { restartPolicy: "Always", ...spec })) {
    expect(isReady(pod)).toBe(false);
    if (statusesOf(pod).some(({ state, lastState }) => state?.terminated ?? lastState?.terminated))
      break;
  }
});

test.each(["", "crash-loop,run-for=2s", "fail,run-for=1m", "crash-loop,times=1"])(
  "a pod with the behavior %j is ready as soon as it runs",
  async (behavior) => {
    for await (const pod of versionsOf(simulate(behavior), { restartPolicy: "Always" })) {
      if (!statusesOf(pod)[0]?.state?.running) continue;
      expect(isReady(pod)).toBe(true);
      break;
    }
  },
);
