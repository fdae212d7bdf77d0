/** @jsxImportSource preact */
// The pods that belong to an object, or use it.
import type * as core from "../../../api/gen/core/v1.ts";
import { summarizePod } from "../../../api/printers/pod.ts";
import { usageKey, useUsage } from "../client/metrics.ts";
import type { ListQuery, LoadResult } from "../client/objects.ts";
import { MAX_PODS, usePods } from "../client/workloads.ts";
import { backend } from "../model/backend.ts";
import { type Health, podHealth } from "../model/health.ts";
import { podReferences } from "../model/references.ts";
import { formatAge, mebibytes, millicores } from "../model/text.ts";
import { Alert, Badge, Card, objectLink, Table } from "../ui/parts.tsx";
import type { TabProps } from "../ui/tab.ts";

const MAX_ROWS = 50;

const urgency = ({ tone }: Health): number => (tone === "bad" ? 0 : tone === "busy" ? 1 : 2);

/** Failing pods first. */
const sortByUrgency = (pods: readonly core.Pod[]): { pod: core.Pod; health: Health }[] =>
  pods
    .map((pod) => ({ pod, health: podHealth(pod, backend.now()) }))
    .sort((a, b) => urgency(a.health) - urgency(b.health));

interface Props {
  title?: string;
  pods: LoadResult<readonly core.Pod[]>;
  /** Undefined for the pods of a node. */
  namespace: string | undefined;
  /** Narrows the request for the pods' metrics. */
  labelSelector?: string;
  filter?(pod: core.Pod): boolean;
}

export function PodTable({
  title = "Pods",
  pods: { value, problem },
  namespace,
  labelSelector,
  filter = () => true,
}: Props) {
  const usage = useUsage("pods", namespace, { labelSelector });
  const all = sortByUrgency(value?.filter(filter) ?? []);
  const rows = all.slice(0, MAX_ROWS).map(({ pod, health }) => {
    const { metadata, spec } = pod;
    const { ready, total, restarts } = summarizePod(pod);
    const used = usage?.get(usageKey(metadata));
    return [
      objectLink("Pod", metadata.name, metadata.namespace),
      <Badge of={health} />,
      `${ready}/${total}`,
      restarts,
      used && millicores(used.cpu),
      used && mebibytes(used.memory),
      namespace ? objectLink("Node", spec.nodeName) : metadata.namespace,
      formatAge(Date.parse(metadata.creationTimestamp!)),
    ];
  });
  const shown = rows.length < all.length ? `${rows.length} of ${all.length}` : all.length;
  return (
    <Card
      title={title}
      aside={
        value && (
          <small>
            {value.length >= MAX_PODS ? `${shown}, among the first ${MAX_PODS} pods` : shown}
          </small>
        )
      }
    >
      <Alert of={problem} />
      {value && (
        <Table
          label={title}
          columns={[
            "Name",
            "Status",
            "Ready",
            "Restarts",
            "CPU",
            "Memory",
            namespace ? "Node" : "Namespace",
            "Age",
          ]}
          rows={rows}
          empty="No pods."
        />
      )}
    </Card>
  );
}

export function Pods({
  query,
  ...props
}: Omit<Props, "pods" | "labelSelector"> & { query: ListQuery | undefined }) {
  return (
    <PodTable
      pods={usePods(props.namespace, query)}
      labelSelector={query?.labelSelector}
      {...props}
    />
  );
}

/** The pods that refer to a ConfigMap, Secret, PVC or ServiceAccount. */
export function UsedBy({ kind, object: { metadata } }: TabProps) {
  const uses = (pod: core.Pod) =>
    podReferences(pod).some((one) => one.kind === kind.kind && one.name === metadata.name);
  return <Pods title="Used by" namespace={metadata.namespace} query={{}} filter={uses} />;
}
