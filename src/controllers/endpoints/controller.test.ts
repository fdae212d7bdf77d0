import { expect, test } from "bun:test";
import { endpoints, pods, services } from "../../client/resources.ts";
import { labels, start, workload } from "../testing.ts";

const service = { spec: { selector: labels, ports: [{ port: 80 }], ipFamilies: ["IPv4"] } };
const statusWith = (ip: string) => ({
  phase: "Running",
  podIP: ip,
  podIPs: [{ ip }],
  conditions: [{ type: "Ready", status: "True" }],
});
const pod = { ...workload.template, status: statusWith("10.0.0.1") };

test("a change that is undone while the cache is stale is undone in the Endpoints", async () => {
  const { cluster, client, create, pass } = await start("endpoints-controller");
  await create(pods, "p", pod);
  await create(services, "web", service);
  await pass(5);
  cluster.pauseWatch("endpoints");
  for (const ip of ["10.0.0.2", "10.0.0.1"]) {
    await client(pods).patch("p", "merge", { status: statusWith(ip) }, { subresource: "status" });
    await pass(5);
  }
  await cluster.settle();
  expect(cluster.list(endpoints)[0]?.subsets?.[0]?.addresses?.[0]?.ip).toBe("10.0.0.1");
});

test("Endpoints that another controller manages need no Service", async () => {
  const { create, names, pass } = await start("endpoints-controller");
  for (const manager of ["endpoint-controller", "operator"]) {
    const managed = { "endpoints.kubernetes.io/managed-by": manager };
    await create(endpoints, manager, { metadata: { labels: managed } });
  }
  await pass(1);
  expect(names(endpoints)).toEqual(["operator"]);
});

test("refused writes are reported in Events", async () => {
  const { create, events, refuse, pass } = await start("endpoints-controller");
  refuse(/create endpoints/);
  await create(services, "web", service);
  await pass(1);
  refuse(/update endpoints/);
  await pass(5);
  await create(pods, "p", pod);
  await pass(1);
  expect(events()).toEqual([
    "FailedToCreateEndpoint: Failed to create endpoint for service default/web: refused",
    "FailedToUpdateEndpoint: Failed to update endpoint default/web: refused",
  ]);
});
