// Flows as text and as JSON.
import { endpointText, portText, reasonText, stagedText } from "../../../client/flow-text.ts";
import {
  type Flow,
  type FlowEnd,
  FlowEnd_Kind,
} from "../../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { localTime } from "../../model/time.ts";

export const headings = tableColumns.flows;

export function flowAsRow(flow: Flow): string[] {
  const { lastSeen, source, destination, connections, verdict, staged } = flow;
  const reason = reasonText(verdict) + (staged ? ` (staged policies ${stagedText(staged)})` : "");
  const time = localTime(Number(lastSeen)).slice(11, 19);
  return [
    time,
    endpointText(source),
    endpointText(destination),
    portText(flow),
    String(connections),
    verdict?.allowed ? "allowed" : "denied",
    reason,
  ];
}

/** Formats a flow as one line of JSON. */
export function flowAsJson(flow: Flow): string {
  const formatEndpoint = (endpoint: FlowEnd) => ({
    ...endpoint,
    kind: FlowEnd_Kind[endpoint.kind],
  });
  const time = (ms: bigint) => new Date(Number(ms)).toISOString();
  const plain = {
    ...flow,
    source: formatEndpoint(flow.source!),
    destination: formatEndpoint(flow.destination!),
    connections: Number(flow.connections),
    firstSeen: time(flow.firstSeen),
    lastSeen: time(flow.lastSeen),
  };
  return JSON.stringify(plain, (key, value) =>
    key === "$typeName" || key === "$unknown" ? undefined : value,
  );
}
