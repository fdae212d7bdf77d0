/** @jsxImportSource preact */
// The pods that belong to an object, or use it.
import type * as core from "../../../api/gen/core/v1.ts";
import { summary } from "../../../api/printers/pod.ts";
import { usageKey, useUsage } from "../client/metrics.ts";
import type { ListQuery, Loaded } from "../client/objects.ts";
import { MAX_PODS, usePods } from "../client/workloads.ts";
import { type Health, podHealth } from "../model/health.ts";
import { podReferences } from "../model/references.ts";
import { age, mebibytes, millicores } from "../model/text.ts";
import { Alert, Badge, Card, ref, Table } from "../ui/parts.tsx";
import type { TabProps } from "../ui/tab.ts";

const MAX_ROWS = 50;

const urgency = ({ tone }: Health): number => (tone === "bad" ? 0 : tone === "busy" ? 1 : 2);

/** Failing pods first. */
export const byUrgency = (pods: readonly core.Pod[]): { pod: core.Pod; health: Health }[] =>
  pods.map((pod) => ({ pod, health: podHealth(pod, Date.now()) })).sort((a, b) => urgency(a.health) - urgency(b.health));

interface Props {
  title?: string;
  pods: Loaded<readonly core.Pod[]>;
  /** Undefined for the pods of a node. */
  namespace: string | undefined;
  /** Narrows the request for the pods' metrics. */
  labelSelector?: string;
  keep?(pod: core.Pod): boolean;
}

export function PodTable({ title = "Pods", pods: { value, problem }, namespace, labelSelector, keep = () => true }: Props) {
  const usage = useUsage("pods", namespace, { labelSelector });
  const all = byUrgency(value?.filter(keep) ?? []);
  const rows = all.slice(0, MAX_ROWS).map(({ pod, health }) => {
    const { metadata, spec } = pod;
    const { ready, total, restarts } = summary(pod);
    const used = usage?.get(usageKey(metadata));
    return [
      ref("Pod", metadata.name, metadata.namespace),
      <Badge of={health} />,
      `${ready}/${total}`,
      restarts,
      used && millicores(used.cpu),
      used && mebibytes(used.memory),
      namespace ? ref("Node", spec.nodeName) : metadata.namespace,
      age(Date.parse(metadata.creationTimestamp!)),
    ];
  });
  const shown = rows.length < all.length ? `${rows.length} of ${all.length}` : all.length;
  return (
    <Card title={title} aside={value && <small>{value.length >= MAX_PODS ? `${shown}, among the first ${MAX_PODS} pods` : shown}</small>}>
      <Alert of={problem} />
      {value && (
        <Table
          label={title}
          columns={["Name", "Status", "Ready", "Restarts", "CPU", "Memory", namespace ? "Node" : "Namespace", "Age"]}
          rows={rows}
          empty="No pods."
        />
      )}
    </Card>
  );
}

export function Pods({ query, ...props }: Omit<Props, "pods" | "labelSelector"> & { query: ListQuery | undefined }) {
  return <PodTable pods={usePods(props.namespace, query)} labelSelector={query?.labelSelector} {...props} />;
}

/** The pods that refer to a ConfigMap, Secret, PVC or ServiceAccount. */
export function UsedBy({ kind, object: { metadata } }: TabProps) {
  const uses = (pod: core.Pod) => podReferences(pod).some((one) => one.kind === kind.kind && one.name === metadata.name);
  return <Pods title="Used by" namespace={metadata.namespace} query={{}} keep={uses} />;
}
