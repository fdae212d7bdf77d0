// The nodes and pods of a workload.
import type * as coreV1 from "../../src/api/gen/core/v1.ts";
import type { Workload } from "./workloads.ts";

const NAMESPACE = "sched-0";

const allocatable = { cpu: "4", memory: "32Gi", pods: "110" };

export function nodeOf({ zones, nodes }: Workload, i: number): coreV1.Node {
  const name = `node-${i}`;
  const labels = {
    "kubernetes.io/hostname": name,
    ...(zones > 0 ? { "topology.kubernetes.io/zone": `zone${(i % zones) + 1}` } : {}),
  };
  const offers = nodes === 1 ? { cpu: "10000", memory: "100Ti", pods: "100000" } : allocatable;
  return { metadata: { name, labels }, spec: {}, status: { allocatable: offers } } as coreV1.Node;
}

/** The i-th pod, counting the initial pods first. */
export function podOf({ labels, spec, each }: Workload, i: number, name = `pod-${i}`): coreV1.Pod {
  const own = each?.(i) ?? {};
  return pod(name, { labels: own.labels ?? labels, spec: { ...spec, ...own.spec } }, own.namespace);
}

export function pod(
  name: string,
  { labels, spec }: Pick<Workload, "labels" | "spec">,
  namespace = NAMESPACE,
): coreV1.Pod {
  const requests = { cpu: "100m", memory: "500Mi" };
  const containers = [{ name: "c", image: "pause", resources: { requests } }];
  return {
    metadata: { name, namespace, ...(labels ? { labels } : {}) },
    spec: { containers, ...spec },
  } as unknown as coreV1.Pod;
}

/** A background pod, which is unschedulable or preempts others. */
export function otherPod(name: string, meanwhile: Workload["meanwhile"]): coreV1.Pod {
  const cpu = meanwhile === "preemptors" ? "3" : "9";
  const containers = [
    { name: "c", image: "pause", resources: { requests: { cpu, memory: "500Mi" } } },
  ];
  return pod(name, { spec: { priority: 10, containers } });
}

export const gatedPod = (i: number): coreV1.Pod =>
  pod(`gated-${i}`, { spec: { schedulingGates: [{ name: "wait" }] } });

/** Milliseconds between background events. */
export const pauseOf = ({ meanwhile }: Workload): number => (meanwhile === "churn" ? 1000 : 200);

export const serviceOf = ({ labels }: Workload): coreV1.Service =>
  ({
    metadata: { name: "s", namespace: NAMESPACE },
    spec: { selector: labels, ports: [{ port: 80 }] },
  }) as coreV1.Service;
