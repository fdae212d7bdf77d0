/** @jsxImportSource preact */
// The connections of pods, with the verdicts of network policies.
import {
  endpointText,
  flowLogWarnings,
  portText,
  reasonText,
  stagedText,
} from "../../../client/flow-text.ts";
import type { FlowEnd, ListFlowsResponse } from "../../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { request } from "../client/api.ts";
import { usePolled } from "../client/objects.ts";
import type { ProtoJson } from "../client/rpc.ts";
import { Alert, Badge, Table, timeAgo } from "../ui/parts.tsx";
import { linkTo, setQuery, useNamespace } from "../ui/route.ts";

const MAX_ROWS = 200;
/** Milliseconds. */
const POLL_INTERVAL_MS = 2_000;

const filters: Readonly<Record<string, string>> = {
  "": "All",
  ALLOWED: "Allowed",
  DENIED: "Denied",
  STAGED: "Reversed by staged policies",
};

async function listFlows(
  params: object,
  signal: AbortSignal,
): Promise<ProtoJson<ListFlowsResponse>> {
  const body = JSON.stringify({ ...params, limit: MAX_ROWS });
  const response = await request("/kubun.cluster.v1.FlowLogs/ListFlows", {
    method: "POST",
    type: "application/json",
    body,
    signal,
  });
  return response.json() as Promise<ProtoJson<ListFlowsResponse>>;
}

const renderEndpoint = (of: ProtoJson<FlowEnd> = {}) =>
  String(of.kind) === "POD" ? (
    <a href={linkTo("pods", of.namespace, of.name)}>{endpointText(of)}</a>
  ) : (
    endpointText(of)
  );

export function Flows({ query }: { query: URLSearchParams }) {
  const namespace = useNamespace();
  const verdict = Object.keys(filters).find((key) => key === query.get("verdict")) ?? "";
  const name = query.get("name") ?? "";
  const params = { namespace, name, verdict: verdict || undefined };
  const { value, problem } = usePolled(
    (signal) => listFlows(params, signal),
    [namespace, name, verdict],
    POLL_INTERVAL_MS,
  );
  const { flows = [], nodes = [] } = value ?? {};
  return (
    <section class="view" aria-labelledby="title">
      <h1 id="title">Flows</h1>
      <p class="soft">
        The latest {MAX_ROWS} flows of pods. Nodes record from the first request for flows until an
        hour after the last.
      </p>
      <div class="card form">
        <label class="field">
          Pod, workload or IP
          <input
            type="text"
            spellcheck={false}
            defaultValue={name}
            onChange={(e) => setQuery({ name: e.currentTarget.value.trim() })}
          />
        </label>
        <label class="field">
          Verdict
          <select value={verdict} onChange={(e) => setQuery({ verdict: e.currentTarget.value })}>
            {Object.entries(filters).map(([key, label]) => (
              <option key={key} value={key}>
                {label}
              </option>
            ))}
          </select>
        </label>
      </div>
      <Alert of={problem} />
      {flowLogWarnings(nodes).map((message) => (
        <Alert key={message} of={{ message }} />
      ))}
      {value && (
        <div class="card">
          <Table
            label="Flows"
            empty="No flows yet."
            columns={["Last seen", "Source", "Destination", "Port", "Count", "Verdict", "Reason"]}
            rows={flows.map((flow) => [
              timeAgo(new Date(Number(flow.lastSeen)).toISOString()),
              renderEndpoint(flow.source),
              renderEndpoint(flow.destination),
              portText(flow),
              String(flow.connections),
              <Badge
                of={
                  flow.verdict?.allowed
                    ? { label: "Allowed", tone: "good" }
                    : { label: "Denied", tone: "bad" }
                }
              />,
              [
                reasonText(flow.verdict),
                flow.staged && <div class="soft">Staged policies {stagedText(flow.staged)}</div>,
              ],
            ])}
          />
        </div>
      )}
    </section>
  );
}
