// Calls kubun's Cluster service (proto/kubun/cluster) with the Connect protocol's JSON encoding.
import type {
  ExplainReachabilityResponse,
  ExplainSchedulingResponse,
  HealthResponse,
  HistoryResponse,
  StoreResponse,
  TopologyResponse,
} from "../../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { request } from "./api.ts";

/** A protobuf message in JSON, which omits fields that have their default value. */
export type ProtoJson<T> = T extends readonly (infer E)[]
  ? ProtoJson<E>[]
  : T extends object
    ? { [K in Exclude<keyof T, "$typeName" | "$unknown">]?: ProtoJson<T[K]> }
    : T;

interface Responses {
  Topology: TopologyResponse;
  ExplainScheduling: ExplainSchedulingResponse;
  ExplainReachability: ExplainReachabilityResponse;
  Health: HealthResponse;
  Store: StoreResponse;
  History: HistoryResponse;
}

export async function callCluster<M extends keyof Responses>(
  method: M,
  message: object,
  signal?: AbortSignal,
): Promise<ProtoJson<Responses[M]>> {
  const path = `/kubun.cluster.v1.Cluster/${method}`;
  const response = await request(path, {
    method: "POST",
    type: "application/json",
    body: JSON.stringify(message),
    signal,
  });
  return response.json() as Promise<ProtoJson<Responses[M]>>;
}
