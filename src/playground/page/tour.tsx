/** @jsxImportSource preact */
// Four steps that show rescheduling. The suggested step follows from the cluster's state, so it
// survives a reload.
import { patch } from "../../console/page/client/write.ts";
import { conditionOf } from "../../console/page/model/health.ts";
import { isStopped } from "../model/node-outage.ts";
import { advanceMinutes, OperationButton } from "./controls.tsx";
import { worker } from "./lifecycle.ts";
import type { NodesAndPods } from "./node-board.tsx";

/** With this many replicas of web, the sample application needs three nodes. */
const SCALED_REPLICAS = 13;

interface Step {
  title: string;
  effect: string;
  run(state: NodesAndPods): Promise<unknown>;
  isDone(state: NodesAndPods): boolean;
}

const steps: readonly Step[] = [
  {
    title: "Stop a node",
    effect: "Its heartbeats end, as after a power failure.",
    async run({ nodes }) {
      const running = nodes.find((node) => !isStopped(node));
      if (!running) throw new Error("No node is running.");
      await worker.run("stopNode", running.metadata.name!);
    },
    isDone: ({ nodes }) => nodes.some(isStopped),
  },
  {
    title: "Skip 7 minutes",
    effect: "Its pods are evicted, and replaced on the other nodes.",
    run: () => advanceMinutes(7),
    isDone: ({ pods }) => pods.some((pod) => conditionOf(pod, "DisruptionTarget")),
  },
  {
    title: `Scale web to ${SCALED_REPLICAS}`,
    effect: "Two nodes lack the CPUs, so some pods have to wait.",
    run: () =>
      patch("/apis/apps/v1/namespaces/default/deployments/web/scale", {
        type: "merge",
        body: { spec: { replicas: SCALED_REPLICAS } },
      }),
    isDone: ({ pods }) =>
      pods.filter(({ metadata }) => metadata.labels?.app === "web").length >= SCALED_REPLICAS,
  },
  {
    title: "Add a node",
    effect: "The scheduler places the waiting pods on it.",
    run: () => worker.run("addNode"),
    isDone: ({ pods }) => pods.every(({ spec }) => spec.nodeName),
  },
];

export function Tour(state: NodesAndPods) {
  const suggested = steps.find(({ isDone }) => !isDone(state));
  return (
    <ol class="tour card" aria-label="Things to try">
      {steps.map((step) => (
        <li key={step.title}>
          <OperationButton isPrimary={step === suggested} operation={() => step.run(state)}>
            {step.title}
          </OperationButton>
          <small>{step.effect}</small>
        </li>
      ))}
    </ol>
  );
}
