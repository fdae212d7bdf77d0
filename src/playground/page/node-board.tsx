/** @jsxImportSource preact */
// A card for each node with its pods, and one for the pods that have no node.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { usageOf } from "../../api/rules/machines.ts";
import { podRequests } from "../../api/rules/resources.ts";
import { conditionOf, healthOf, isFinished, podHealth } from "../../console/page/model/health.ts";
import { useNow } from "../../console/page/ui/now.ts";
import { Badge, Card, Meter } from "../../console/page/ui/parts.tsx";
import { linkTo } from "../../console/page/ui/route.ts";
import { explainOutage, isStopped } from "../model/node-outage.ts";
import { OperationButton } from "./controls.tsx";
import { worker } from "./lifecycle.ts";

const MAX_PODS_PER_CARD = 30;
/**
 * Pods younger than this many milliseconds are marked, so that replacements stand out after the
 * clock was advanced.
 */
const RECENT_POD_AGE = 300_000;

export interface NodesAndPods {
  nodes: readonly core.Node[];
  pods: readonly core.Pod[];
}

const oldestFirst = ({ metadata: a }: KubeObject, { metadata: b }: KubeObject): number =>
  a.creationTimestamp!.localeCompare(b.creationTimestamp!) || a.name!.localeCompare(b.name!);

/** Omits the template's hash, which is the same for all replicas: "web-…-x7k2p". */
const shortName = ({ metadata: { name, labels } }: core.Pod): string =>
  labels?.["pod-template-hash"] ? name!.replace(labels["pod-template-hash"], "…") : name!;

const PodList = ({ pods, now }: { pods: readonly core.Pod[]; now: number }) => (
  <ul class="pod-list">
    {pods.slice(0, MAX_PODS_PER_CARD).map((pod) => {
      const { uid, namespace, name, creationTimestamp, deletionTimestamp } = pod.metadata;
      const { label, tone = "soft" } = podHealth(pod, now);
      return (
        <li
          key={uid}
          class={now - Date.parse(creationTimestamp!) < RECENT_POD_AGE ? "recent" : undefined}
        >
          <a
            class={deletionTimestamp ? "soft" : tone}
            href={linkTo("pods", namespace, name, "placement")}
          >
            <span class="pod-name" title={name}>
              {shortName(pod)}
            </span>{" "}
            {label}
          </a>
        </li>
      );
    })}
    {pods.length > MAX_PODS_PER_CARD && (
      <li>
        <a href={linkTo("pods")}>and {pods.length - MAX_PODS_PER_CARD} more</a>
      </li>
    )}
  </ul>
);

function NodeCard({
  node,
  pods,
  now,
}: {
  node: core.Node;
  pods: readonly core.Pod[];
  now: number;
}) {
  const name = node.metadata.name!;
  const allocatableCpus = usageOf(node.status?.allocatable).cpu;
  const requestedCpus =
    pods.reduce(
      (sum, pod) => sum + (isFinished(pod) ? 0 : (podRequests(pod.spec).get("cpu") ?? 0)),
      0,
    ) / 1000;
  const [verb, command] = isStopped(node)
    ? (["Start", "startNode"] as const)
    : (["Stop", "stopNode"] as const);
  return (
    <section
      class={isStopped(node) ? "card node-card stopped" : "card node-card"}
      aria-label={name}
    >
      <div class="bar">
        <h3>
          <a href={linkTo("nodes", undefined, name)}>{name}</a>
        </h3>
        <Badge of={healthOf("nodes", node)} />
      </div>
      <small>
        <Meter used={requestedCpus} of={allocatableCpus} label="CPU requested" />
        {requestedCpus} of {allocatableCpus} CPUs
        <OperationButton label={`${verb} ${name}`} operation={() => worker.run(command, name)}>
          {verb}
        </OperationButton>
      </small>
      {isStopped(node) && (
        <p class="notice">
          <strong>Stopped.</strong> {explainOutage(node, pods, now)}
        </p>
      )}
      <PodList pods={pods} now={now} />
    </section>
  );
}

/** Shows the pods that the scheduler has rejected, grouped by its reason. */
function UnschedulablePods({ pods, now }: { pods: readonly core.Pod[]; now: number }) {
  // The first sentence has the reason. The rest is about preemption and devices.
  const podsByReason = Map.groupBy(
    pods,
    (pod) => conditionOf(pod, "PodScheduled", "False")?.message?.split(". ")[0],
  );
  podsByReason.delete(undefined);
  if (podsByReason.size === 0) return null;
  return (
    <Card title="Waiting for a node">
      {[...podsByReason].map(([reason, rejected]) => [
        <p class="soft">{reason}</p>,
        <PodList pods={rejected} now={now} />,
      ])}
    </Card>
  );
}

export function NodeBoard({ nodes, pods }: NodesAndPods) {
  const now = useNow(1000);
  const podsByNode = Map.groupBy(pods.toSorted(oldestFirst), ({ spec }) => spec.nodeName);
  return (
    <>
      <div class="bar">
        <h2>Nodes and their pods</h2>
        <span>New pods have a colored edge. Select a pod to see the scheduler’s scores.</span>
      </div>
      <UnschedulablePods pods={podsByNode.get(undefined) ?? []} now={now} />
      <div class="node-board">
        {nodes.toSorted(oldestFirst).map((node) => (
          <NodeCard
            key={node.metadata.uid}
            node={node}
            pods={podsByNode.get(node.metadata.name) ?? []}
            now={now}
          />
        ))}
      </div>
    </>
  );
}
