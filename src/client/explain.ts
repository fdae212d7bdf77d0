// Reads a cluster, and explains what does not serve.
import type { KubeObject } from "../api/object.ts";
import { apiVersion } from "../api/object.ts";
import { explain } from "../api/rules/explain/explain.ts";
import {
  type Explanation,
  LAST_LINES,
  withDistinctCauses,
} from "../api/rules/explain/explanation.ts";
import { templatePaths } from "../api/rules/references/objects.ts";
import { isForbidden, isNotFound } from "../api/status.ts";
import { DETAIL_TIMEOUT, Observer } from "./observer.ts";
import * as resources from "./resources.ts";
import type { ApiTransport, LogRequest } from "./transport.ts";

const ofWorkloads: readonly resources.Collection[] = [
  resources.pods,
  resources.coreEvents,
  resources.persistentVolumeClaims,
  resources.replicaSets,
  resources.deployments,
  resources.statefulSets,
  resources.daemonSets,
  resources.jobs,
  resources.cronJobs,
];

const ofRequests: readonly resources.Collection[] = [
  resources.services,
  resources.endpointSlices,
  resources.builtin("networking.k8s.io/v1/Ingress"),
  ...["Gateway", "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"].map((kind) =>
    resources.collection("gateway.networking.k8s.io", "v1", `${kind.toLowerCase()}s`, kind),
  ),
];

const MAX_LOGS = 20;

export interface ExplainOptions {
  /** By default all. */
  namespace?: string | undefined;
  /** The only object to explain, with its `apiVersion` and `kind`. */
  subject?: KubeObject;
  /** The cluster's time, in milliseconds since the epoch. */
  now?: number;
  withLogs?: boolean;
}

async function lastLines(transport: ApiTransport, request: LogRequest): Promise<string[]> {
  let text = "";
  try {
    for await (const piece of transport.logs?.(request, AbortSignal.timeout(DETAIL_TIMEOUT)) ?? [])
      text += piece;
  } catch (error) {
    return [`(cannot read the log: ${(error as Error).message})`];
  }
  return text === "" ? [] : text.replace(/\n$/, "").split("\n");
}

/**
 * Explains each workload, Service and route that does not serve, with the last lines of its logs.
 * @throws StatusError if the pods cannot be listed. Other kinds that are forbidden are left out.
 */
export async function explainCluster(
  transport: ApiTransport,
  { namespace, subject, now = Date.now(), withLogs = true }: ExplainOptions = {},
): Promise<Explanation[]> {
  const isWorkload = ["/Pod", ...Object.keys(templatePaths)].some((kind) =>
    kind.endsWith(`/${subject?.kind}`),
  );
  const objects = new Map<string, KubeObject[]>();
  const list = async (of: resources.Collection): Promise<void> => {
    const { group, version, resource, kind } = of;
    try {
      const { items } = await transport.list({ group, version, resource, namespace });
      const typed = items.map((item) => ({ ...item, apiVersion: apiVersion(of), kind }));
      objects.set(`${group}/${kind}`, typed);
    } catch (error) {
      if (of === resources.pods || !(isForbidden(error) || isNotFound(error))) throw error;
    }
  };
  await Promise.all([...ofWorkloads, ...(isWorkload ? [] : ofRequests)].map(list));
  const snapshot = { namespace: namespace ?? "", objects, now };
  const observed = await new Observer(transport).observe(snapshot, !isWorkload);
  const explanations = explain(observed, subject && [subject]);
  const logs = [...new Set(withLogs ? withDistinctCauses(explanations) : [])].flatMap(
    ({ object, facts }) => facts.flatMap(({ log }) => (log ? { object, log } : [])),
  );
  await Promise.all(
    logs.slice(0, MAX_LOGS).map(async ({ object, log }) => {
      const request = { ...log, namespace: object.namespace!, pod: object.name };
      log.lines = await lastLines(transport, { ...request, tailLines: LAST_LINES });
    }),
  );
  return explanations;
}
