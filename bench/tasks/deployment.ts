// A large Deployment on simulated nodes, until its Service has all endpoints.
import type * as discovery from "../../src/api/gen/discovery/v1.ts";
import { deployments, endpointSlices, resource, services } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { until } from "../processes.ts";
import { connect, measure, type Task, TIMEOUT } from "./task.ts";

const PODS_PER_NODE = 100;

/**
 * Creates a Service and a Deployment in the namespace "default", and waits for the last ready
 * endpoint.
 */
async function rollOut(api: ApiTransport, name: string, replicas: number): Promise<void> {
  const labels = { app: name };
  const containers = [
    { name: "c", image: "any", resources: { requests: { cpu: "10m", memory: "10Mi" } } },
  ];
  const spec = {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  };
  const all = resource(api, deployments, "default");
  await resource(api, services, "default").create({
    metadata: { name },
    spec: { selector: labels, ports: [{ port: 80 }] },
  });
  await all.create({ metadata: { name }, spec });
  await until(
    "pods are missing",
    TIMEOUT,
    async () => (await all.get(name)).status?.readyReplicas === replicas || undefined,
    50,
  );
  const labelSelector = `kubernetes.io/service-name=${name}`;
  const complete = async () => {
    const { items } = await api.list<discovery.EndpointSlice>(
      { ...endpointSlices, namespace: "default" },
      { labelSelector },
    );
    const ready = items
      .flatMap((slice) => slice.endpoints ?? [])
      .filter((endpoint) => endpoint.conditions?.ready);
    return (
      new Set(ready.map((endpoint) => endpoint.targetRef?.name)).size === replicas || undefined
    );
  };
  await until("endpoints are missing", TIMEOUT, complete, 100);
}

export const deployment: Task = {
  name: "deployment",
  rounds: 1,
  async prepare(quick) {
    const replicas = quick ? 1000 : 5000;
    const metric = `a Deployment of ${replicas}, until its endpoints are complete`;
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const cluster = await side.simulated(parts, replicas / PODS_PER_NODE);
      const api = await connect(parts, cluster.kubeconfig);
      const seconds = await measure(cluster, report, metric, () => rollOut(api, "web", replicas));
      report(replicas / seconds, `${metric}, rate`, "pods/s", "2000, and 5 times upstream's");
    };
  },
};
