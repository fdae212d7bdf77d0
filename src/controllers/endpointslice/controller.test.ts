import { expect, test } from "bun:test";
import { endpointSlices, nodes, pods, services } from "../../client/resources.ts";
import { containers, labels, start } from "../testing.ts";

const service = { spec: { selector: labels, ports: [{ port: 80 }], ipFamilies: ["IPv4"] } };
const statusWith = (ip: string) => ({
  phase: "Running",
  podIP: ip,
  podIPs: [{ ip }],
  conditions: [{ type: "Ready", status: "True" }],
});
const pod = {
  metadata: { labels },
  spec: { containers, nodeName: "n1" },
  status: statusWith("10.0.0.1"),
};

test("a Service that is being deleted still follows its pods", async () => {
  const { cluster, client, create, pass } = await start("endpointslice");
  await create(nodes, "n1", { spec: {} });
  await create(pods, "p", pod);
  await create(services, "web", { ...service, metadata: { finalizers: ["example.com/hold"] } });
  await pass(5);
  await client(services).delete("web");
  await client(pods).patch(
    "p",
    "merge",
    { status: statusWith("10.0.0.2") },
    { subresource: "status" },
  );
  await pass(5);
  expect(cluster.list(endpointSlices)[0]?.endpoints?.[0]?.addresses).toEqual(["10.0.0.2"]);
  await client(endpointSlices).delete(cluster.list(endpointSlices)[0]!.metadata.name!);
  await pass(5);
  expect(cluster.list(endpointSlices)).toEqual([]);
});

test("a refused write is reported in an Event", async () => {
  const { create, events, refuse, pass } = await start("endpointslice");
  refuse(/create endpointslices/);
  await create(services, "web", service);
  await pass(1);
  expect(events()).toEqual([
    "FailedToUpdateEndpointSlices: Error updating Endpoint Slices for Service default/web: failed to create EndpointSlice for Service default/web: refused",
  ]);
});
