// Tests the controllers against an in-memory API server, with real IPAM records.
import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  builtin,
  type Collection,
  coreEvents,
  nodes,
  resource,
  services,
} from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { blockAffinities, ipamBlocks, ipamHandles, ipPools } from "../ipam/model/resources.ts";
import { calicoCrds } from "../resources/all.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { hostEndpoints } from "./context.ts";
import { KubeControllers } from "./kube-controllers.ts";
import { handleOf } from "./load-balancers.ts";

async function cluster() {
  const api = new MemoryApi();
  const status = { conditions: [{ type: "Established", status: "True" }] };
  for (const { metadata } of calicoCrds)
    await api.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), {
      metadata,
      status,
    });
  const run = async (): Promise<AsyncDisposable> => {
    const controllers = new KubeControllers({ transport: api });
    await controllers.start();
    return { [Symbol.asyncDispose]: () => controllers.stop() };
  };
  const all = async <T>(of: Collection<T>) => (await resource(api, of).list()).items;
  const becomes = (of: Collection<KubeObject>, ...names: string[]) =>
    until(
      `${of.resource}: ${names}`,
      async () =>
        (await all(of))
          .map(({ metadata }) => metadata.name)
          .sort()
          .join() === names.join(),
    );
  const target = (name: string) => ({ ...services, namespace: "default", name });
  const expose = (name: string, annotations = {}) =>
    api.create<coreV1.Service>(
      { ...services, namespace: "default" },
      { metadata: { name, annotations }, spec: { type: "LoadBalancer", ipFamilies: ["IPv4"] } },
    );
  const ipOf = async (name: string) =>
    (await api.get<coreV1.Service>(target(name))).status?.loadBalancer?.ingress
      ?.map(({ ip }) => ip)
      .join();
  const gets = (name: string, ip: string) =>
    until(`${name} has ${ip}`, async () => (await ipOf(name)) === ip);
  await api.create(ipPools, {
    metadata: { name: "two" },
    spec: { cidr: "192.0.2.0/31", blockSize: 31, allowedUses: ["LoadBalancer"] },
  });
  return { api, run, all, becomes, target, expose, gets };
}

test("host endpoints follow the nodes, and a user's endpoint of the same name is left alone", async () => {
  const { api, run, all, becomes } = await cluster();
  await api.create(hostEndpoints, {
    metadata: { name: "b-auto-hep" },
    spec: { node: "b", interfaceName: "eth0" },
  });
  for (const name of ["a", "b"]) await api.create(nodes, { metadata: { name } });
  const spec = { controllers: { node: { hostEndpoint: { autoCreate: "Enabled" } } } };
  await api.create(kubeControllersConfigurations, { metadata: { name: "default" }, spec });
  {
    await using _ = await run();
    await becomes(hostEndpoints, "a-auto-hep", "b-auto-hep");
    await api.delete({ ...hostEndpoints, name: "a-auto-hep" });
    await api.patch({ ...nodes, name: "a" }, "merge", { metadata: { labels: { zone: "z" } } });
    await until("the label", async () =>
      (await all(hostEndpoints)).some(({ metadata }) => metadata.labels?.zone === "z"),
    );
  }
  for (const name of ["a", "b"]) await api.delete({ ...nodes, name });
  await using _ = await run();
  await becomes(hostEndpoints, "b-auto-hep");
  expect((await all(hostEndpoints))[0]?.spec.interfaceName).toBe("eth0");
});

test("an address has upstream's IPAM records, which are deleted with the last pool", async () => {
  const { api, run, all, becomes, expose, gets } = await cluster();
  await using _ = await run();
  const handle = handleOf(await expose("web"));
  await gets("web", "192.0.2.0");
  const secondary = {
    service: "web",
    namespace: "default",
    type: "LoadBalancer",
    timestamp: expect.any(String),
  };
  const [block] = await all(ipamBlocks);
  expect(block?.spec.affinity).toBe("virtual:load-balancer");
  expect(block?.spec.attributes).toEqual([{ handle_id: handle, secondary }]);
  expect(await all(blockAffinities)).toMatchObject([
    {
      metadata: { name: "load-balancer-192-0-2-0-31" },
      spec: { node: "load-balancer", type: "virtual", state: "confirmed" },
    },
  ]);
  await api.delete({ ...ipPools, name: "two" });
  await gets("web", "");
  for (const of of [ipamHandles, ipamBlocks, blockAffinities]) await becomes(of);
});

test("a Service waits for a full pool, and gets the address of one that is deleted, also while the controller is down", async () => {
  const { api, run, all, target, expose, gets } = await cluster();
  {
    await using _ = await run();
    await expose("fixed", { "projectcalico.org/loadBalancerIPs": '["192.0.2.1"]' });
    await gets("fixed", "192.0.2.1");
    await expose("first");
    await gets("first", "192.0.2.0");
    await expose("late");
    await until("the event", async () =>
      (await all(coreEvents)).some(({ message }) => message?.includes("no free address in two")),
    );
    await api.delete(target("first"));
    await gets("late", "192.0.2.0");
  }
  await api.delete(target("fixed"));
  const handle = handleOf(await expose("fixed"));
  await using _ = await run();
  await gets("fixed", "192.0.2.1");
  await gets("late", "192.0.2.0");
  expect((await all(ipamHandles)).map(({ spec }) => spec.handleID)).toContain(handle);
});
