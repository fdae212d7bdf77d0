import { expect, test } from "bun:test";
import { namespaces, nodes, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { RestMetricsClient, resourceForReference } from "./metrics-client.ts";

function clientOf(items: object[]): { client: RestMetricsClient; paths: string[] } {
  const paths: string[] = [];
  const groups = [{ name: "custom.metrics.k8s.io", versions: [{ version: "v1beta2" }] }];
  const transport = {
    list: async () => ({ items }),
    async raw(path: string) {
      if (path === "/apis") return { groups };
      paths.push(path.split("/").slice(4).join("/"));
      return { items };
    },
  } as unknown as ApiTransport;
  const client = new RestMetricsClient(transport, async (reference) =>
    resourceForReference(reference, [namespaces, nodes, services]),
  );
  return { client, paths };
}

test.each([
  ["Service", "namespaces/own/services/other/up%3F"],
  ["Namespace", "namespaces/own/metrics/up%3F"],
  ["Node", "namespaces/own/nodes/other/up%3F"],
])("the metric of a %s is asked for in the autoscaler's namespace", async (kind, path) => {
  const { client, paths } = clientOf([{ value: "1" }]);
  await client.getObjectMetric("own", { apiVersion: "v1", kind, name: "other" }, { name: "up?" });
  expect(paths).toEqual([path]);
});

test("an external metric is asked for in lower case", async () => {
  const { client, paths } = clientOf([{ value: "1" }]);
  await client.getExternalMetric("own", "queueLength", undefined);
  expect(paths).toEqual(["namespaces/own/queuelength"]);
});

test.each(["c", undefined])("a pod without the container %p has no sample", async (container) => {
  const sample = { timestamp: "2026-01-01T00:00:00Z", window: "15s" };
  const { client } = clientOf([
    { ...sample, metadata: { name: "a" }, containers: [{ name: "c", usage: { cpu: "1" } }] },
    { ...sample, metadata: { name: "b" }, containers: [] },
  ]);
  expect([...(await client.getResourceMetric("own", "", "cpu", container)).keys()]).toEqual(["a"]);
});
