// Asks kubun's API server to explain a pod's scheduling, from the objects that it has in memory.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { StatusError } from "../../api/status.ts";
import type { HttpTransport } from "../../client/http.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import type { ExplainedNode, Explanation } from "../../scheduler/explain.ts";

export interface Subject {
  pod: coreV1.Pod;
  /** False for the pod of a file or of a template, which has not been admitted. */
  exists: boolean;
}

/** The JSON of protobuf leaves out empty fields. */
type Response = Partial<Omit<Explanation, "nodes">> & { nodes?: Partial<ExplainedNode>[] };

/**
 * Resolves with undefined if the server refuses. It may be upstream's, and for any other cause the
 * REST API has the more exact error.
 */
export async function explainInServer(
  api: HttpTransport,
  { pod, exists }: Subject,
): Promise<Explanation | undefined> {
  const { namespace, name } = pod.metadata;
  const request = exists ? { namespace, pod: name } : { namespace, podJson: stringifyJson(pod) };
  const response = (await api
    .post("/kubun.cluster.v1.Cluster/ExplainScheduling", request)
    .catch((error: unknown) => {
      if (!(error instanceof StatusError)) throw error;
    })) as Response | undefined;
  if (!response?.pod) return undefined;
  const { schedulerName = "", nowhere, filters = [], weights = {}, nodes = [] } = response;
  return {
    pod: response.pod,
    schedulerName,
    nowhere,
    filters,
    weights,
    nodes: nodes.map(({ name = "", current = false, refused = [], scores = {}, total }) => ({
      name,
      current,
      refused,
      scores,
      total,
    })),
  };
}
