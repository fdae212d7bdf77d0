import { expect, spyOn, test } from "bun:test";
import { builtin, endpointSlices, pods } from "../../client/resources.ts";
import { TestNode } from "../../proxy/testing.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { workloadEndpoints } from "../resources/workloads.ts";
import { Felix } from "./mod.ts";
import { policyKinds } from "./sources.ts";

test.skipIf(lacks("root", "ip", "nft", "curl", "conntrack"))(
  "on etcd, Felix starts without EndpointSlices, applies new policies, and keeps a Service's last endpoints",
  async () => {
    await using node = await TestNode.make(3);
    await Promise.all([1, 2].map((i) => node.serve(i, 8080, `pod${i}`)));
    const api = new MemoryApi();
    const policies = policyKinds.find(({ kind }) => kind === "GlobalNetworkPolicy")!;
    for (const { resource, group } of [policies, workloadEndpoints])
      await api.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), {
        metadata: { name: `${resource}.${group}` },
        status: { conditions: [{ type: "Established", status: "True" }] },
      });
    for (const i of [0, 1, 2])
      await api.create(
        { ...pods, namespace: "default" },
        {
          metadata: { name: `pod${i}` },
          spec: { nodeName: "n1", containers: [] },
          status: { podIP: node.podIP(i) },
        },
      );
    const slice = { ...endpointSlices, namespace: "default", name: "web-1" };
    await api.create(slice, {
      metadata: { name: slice.name, labels: { "kubernetes.io/service-name": "web" } },
      addressType: "IPv4",
      endpoints: [{ addresses: [node.podIP(1), "192.0.2.9"] }],
      ports: [{ port: 8080 }],
    });
    const allow = (name: string, destination: object) =>
      api.create(policies, {
        metadata: { name },
        spec: { egress: [{ action: "Allow", destination }] },
      });
    const reaches = (to: number, seconds = 0.3) =>
      node.reaches(0, `${node.podIP(to)}:8080`, seconds);
    await using stack = new AsyncDisposableStack();
    async function start(): Promise<Felix> {
      const felix = new Felix({
        transport: api,
        nodeName: "n1",
        tableName: "felix-test",
        podNetworks: [node.podCidr],
        bridge: "cni0",
        commandPrefix: node.prefix("node"),
      });
      stack.defer(() => felix.stop());
      await felix.start();
      return felix;
    }

    await allow("to-service", { services: { name: "web", namespace: "default" } });
    await (await start()).stop();
    expect([await reaches(1, 30), await reaches(2)]).toEqual([true, false]);

    const apiServer = Promise.withResolvers<void>();
    stack.defer(() => apiServer.resolve());
    const list = api.list.bind(api);
    using _ = spyOn(api, "list").mockImplementation(async (target, options) => {
      if (target.resource === slice.resource && !target.namespace) await apiServer.promise;
      return list(target, options);
    });
    await allow("to-address", { nets: [node.podIP(2)] });
    await start();
    expect([await reaches(1, 30), await reaches(2, 30)]).toEqual([true, true]);

    await api.delete(slice);
    apiServer.resolve();
    await until("the deleted endpoint to be denied", async () => !(await reaches(1)));
  },
  60_000,
);
