import { expect, test } from "bun:test";
import { HttpTransport } from "../../../client/http.ts";
import { defaultConfig } from "../../../client/kubeconfig.ts";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import { startApiServer } from "../../../testing/api-server.ts";
import { until, untilTrue } from "../../../testing/until.ts";
import { bgpDefinitions } from "../../resources/bgp.ts";
import { ClusterSource } from "./cluster-source.ts";
import type { Resources } from "./resources.ts";

test("Calico's resources are watched once their CRD exists, and Services once they are advertised", async () => {
  await using cluster = await startApiServer();
  await cluster.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } });
  const source = new ClusterSource({
    transport: new HttpTransport(await defaultConfig(cluster.kubeconfig), { userAgent: "test" }),
    namespace: "kube-system",
  });
  let latest: Resources | undefined;
  const untilResources = (isRight: (r: Resources) => boolean) =>
    until(String(isRight), () => latest && isRight(latest));
  try {
    latest = await source.open((resources) => {
      latest = resources;
    });
    expect([latest.nodes.map((n) => n.metadata.name), latest.peers, source.syncError()]).toEqual([
      ["n1"],
      [],
      undefined,
    ]);
    for (const definition of bgpDefinitions)
      await cluster.call(
        "POST",
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        definition,
      );
    const peer = {
      apiVersion: "projectcalico.org/v3",
      kind: "BGPPeer",
      metadata: { name: "p" },
      spec: { peerIP: "192.0.2.1" },
    };
    await untilTrue(
      async () =>
        (await cluster.call("POST", "/apis/projectcalico.org/v3/bgppeers", peer)).code === 201,
    );
    await untilResources((r) => r.peers[0]?.spec?.peerIP === "192.0.2.1");
    await cluster.call("POST", "/api/v1/namespaces", { metadata: { name: "default" } });
    const service = { metadata: { name: "web" }, spec: { ports: [{ port: 80 }] } };
    expect((await cluster.call("POST", "/api/v1/namespaces/default/services", service)).code).toBe(
      201,
    );
    expect(latest!.services).toEqual([]);
    const configuration = {
      ...peer,
      kind: "BGPConfiguration",
      metadata: { name: "default" },
      spec: { serviceClusterIPs: [{ cidr: "10.96.0.0/16" }] },
    };
    await untilTrue(
      async () =>
        (await cluster.call("POST", "/apis/projectcalico.org/v3/bgpconfigurations", configuration))
          .code !== 404,
    );
    await untilResources((r) => r.services.some(({ metadata }) => metadata?.name === "web"));
    await cluster.call(
      "DELETE",
      "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/bgppeers.projectcalico.org",
    );
    await untilResources((r) => r.peers.length === 0);
  } finally {
    await source.close();
  }
});

test("the source opens although the Services to advertise cannot be listed", async () => {
  await using cluster = await startApiServer();
  for (const definition of bgpDefinitions)
    await cluster.call(
      "POST",
      "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
      definition,
    );
  const configuration = {
    apiVersion: "projectcalico.org/v3",
    kind: "BGPConfiguration",
    metadata: { name: "default" },
    spec: { serviceClusterIPs: [{ cidr: "10.96.0.0/16" }] },
  };
  const path = "/apis/projectcalico.org/v3/bgpconfigurations";
  await untilTrue(async () => (await cluster.call("POST", path, configuration)).code === 201);
  const transport = new HttpTransport(await defaultConfig(cluster.kubeconfig));
  const list = transport.list.bind(transport);
  transport.list = (target, options) =>
    target.resource === "services" ? Promise.reject(new Error("refused")) : list(target, options);
  const clock = new SimulatedClock();
  const source = new ClusterSource({ transport, namespace: "kube-system", clock });
  await using _ = { [Symbol.asyncDispose]: () => source.close() };
  let opened: Resources | undefined;
  void source.open(() => {}).then((resources) => (opened = resources));
  await until("the source to open", () => {
    clock.advance(1000);
    return opened;
  });
  expect(opened!.configurations).toHaveLength(1);
  expect(source.syncError()).toContain("refused");
});
