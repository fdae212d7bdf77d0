/** @jsxImportSource preact */
// The Scheduling tab: why a pod is on its node, or why it is unschedulable.

import type * as core from "../../../api/gen/core/v1.ts";
import { plural } from "../../../platform/plural.ts";
import type { ExplainSchedulingResponse } from "../../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { useLoaded } from "../client/objects.ts";
import { callCluster, type ProtoJson } from "../client/rpc.ts";
import { Alert, objectLink } from "../ui/parts.tsx";
import { ScrollArea } from "../ui/scroll-area.tsx";
import type { TabProps } from "../ui/tab.ts";

/** The maximum number of nodes that are shown, highest score first. */
const MAX_NODES = 100;

type Explanation = ProtoJson<ExplainSchedulingResponse>;

/** "3 nodes: Insufficient cpu", the most frequent first. */
function reasonsOf(nodes: NonNullable<Explanation["nodes"]>): string[] {
  const reasons = nodes.flatMap(({ refused = [] }) => refused.map(({ reason }) => reason ?? ""));
  return [...Map.groupBy(reasons, (reason) => reason)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([reason, { length }]) => `${plural(length, "node")}: ${reason}`);
}

function Verdict({
  of: { nodes = [], nowhere },
  nodeName,
}: {
  of: Explanation;
  nodeName?: string;
}) {
  const feasible = nodes.filter(({ total }) => total !== undefined);
  const summary =
    nodes.length === 0
      ? "The cluster has no nodes."
      : nowhere
        ? `No node fits: ${nowhere}`
        : `The pod would now fit on ${feasible.length} of ${plural(nodes.length, "node")}.`;
  return (
    <>
      <p>
        {nodeName ? (
          <>Scheduled on {objectLink("Node", nodeName)}. </>
        ) : (
          <strong class="busy">Not scheduled. </strong>
        )}
        {summary}
      </p>
      {feasible.length === 0 && (
        <ul>
          {reasonsOf(nodes).map((reason) => (
            <li key={reason}>{reason}</li>
          ))}
        </ul>
      )}
    </>
  );
}

export function SchedulingTab({ object: { metadata, spec } }: TabProps<core.Pod>) {
  const { namespace, name, uid } = metadata;
  const nodeName = spec.nodeName;
  const { value, problem } = useLoaded(
    (signal) => callCluster("ExplainScheduling", { namespace, pod: name }, signal),
    [uid, nodeName],
  );
  if (problem) return <Alert of={problem} />;
  if (!value) return <p role="status">Running the scheduler’s plugins …</p>;
  const { nodes = [], weights = {} } = value;
  // A plugin that gives all feasible nodes the same score gets no column.
  const feasible = nodes.filter(({ total }) => total !== undefined);
  const plugins = Object.keys(weights).filter(
    (plugin) => new Set(feasible.map(({ scores }) => scores?.[plugin] ?? 0)).size > 1,
  );
  const hasRejected = nodes.length > feasible.length;
  return (
    <section class="card">
      <Verdict of={value} nodeName={nodeName} />
      {nodes.length > 0 && (
        <ScrollArea label="Nodes and their scores">
          <table>
            <thead>
              <tr>
                <th scope="col">Node</th>
                {feasible.length > 0 && (
                  <th scope="col" class="number">
                    Score
                  </th>
                )}
                {hasRejected && <th scope="col">Rejected by</th>}
                {plugins.map((plugin) => (
                  <th key={plugin} scope="col" class="number">
                    {plugin} {weights[plugin] !== 1 && <small>×{weights[plugin]}</small>}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {nodes
                .slice(0, MAX_NODES)
                .map(({ name: node = "", current, total, refused = [], scores = {} }) => (
                  <tr key={node}>
                    <td>
                      {objectLink("Node", node)} {current && <small>current</small>}
                    </td>
                    {feasible.length > 0 && <td class="number">{total}</td>}
                    {hasRejected && (
                      <td class="bad message">
                        {refused.map(({ plugin, reason }) => `${plugin}: ${reason}`).join("; ")}
                      </td>
                    )}
                    {plugins.map((plugin) => (
                      <td key={plugin} class="number">
                        {total === undefined ? "" : (scores[plugin] ?? 0)}
                      </td>
                    ))}
                  </tr>
                ))}
            </tbody>
          </table>
        </ScrollArea>
      )}
      {feasible.length > 1 && (
        <p>
          {plugins.length > 0
            ? "All other plugins give these nodes the same score."
            : "All plugins give these nodes the same score."}
        </p>
      )}
      {nodes.length > MAX_NODES && <p>and {nodes.length - MAX_NODES} more</p>}
    </section>
  );
}
