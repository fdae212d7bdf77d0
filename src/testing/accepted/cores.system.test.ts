// No object that the API accepts makes a core fail, or gives rules that nft refuses.
// test/e2e/health/accepted-objects.test.ts gives the same objects to a cluster.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { formatAddress } from "../../api/rules/ip.ts";
import { loopbackUser } from "../../apiserver/model/request.ts";
import { install } from "../../calico/install.ts";
import { IpamGarbageCollector } from "../../calico/ipam/collector.ts";
import { Ipam } from "../../calico/ipam/mod.ts";
import { calicoCrds } from "../../calico/resources/all.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { gatewayApiCrds, installCrds } from "../../gateway/crds/mod.ts";
import { run } from "../../platform/process.ts";
import { startApiServer, type TestApiServer } from "../api-server.ts";
import { lacks } from "../needs.ts";
import { until } from "../until.ts";
import {
  answerDns,
  felixRules,
  guardRules,
  NODE,
  NODE_IP,
  planGateway,
  planRelay,
  planRoutes,
  proxyRules,
} from "./consumers.ts";
import { Batch, batches, servedKinds } from "./generator.ts";
import { kindSamples } from "./samples.ts";

const target = { nodes: [NODE], addresses: [NODE_IP, "10.96.0.1"], isLive: false };

let server: TestApiServer;
let api: ApiTransport;
let kinds: Awaited<ReturnType<typeof servedKinds>>;

beforeAll(async () => {
  server = await startApiServer({ serviceCidr: "10.96.0.0/16,fd00:10:96::/112" });
  api = server.api.transport(loopbackUser);
  await Promise.all([
    install(api, { podNetworks: ["10.244.0.0/16"], reserved: [] }),
    installCrds(api),
  ]);
  await api.create(nodes, { metadata: { name: NODE } });
  kinds = await until("the CRDs are served", async () => {
    const served = await servedKinds(api);
    return served.length === kindSamples.length && served;
  });
});
afterAll(() => server[Symbol.asyncDispose]());

async function expectAccepted(scripts: readonly string[]): Promise<void> {
  const input = scripts.join("");
  const { stderr } = await run(["unshare", "--net", "nft", "--check", "-f", "-"], { input });
  expect(stderr.slice(0, 2000)).toBe("");
}

test("every kind of Calico and of the Gateway API has a sample", () => {
  const sampled = new Set(kindSamples.map(({ kind }) => kind));
  const definitions = [...calicoCrds, ...gatewayApiCrds()] as { spec: { names: KubeObject } }[];
  expect(definitions.map(({ spec }) => spec.names.kind!).filter((k) => !sampled.has(k))).toEqual(
    [],
  );
});

describe.each(batches(2000))("the objects of seed %d (%d)", (batchSeed, size) => {
  let objects: KubeObject[];

  beforeAll(async () => {
    await using batch = new Batch(api, target, batchSeed);
    await batch.fill(kinds, size);
    objects = batch.objects;
  });

  test.skipIf(lacks("root", "nft"))("give kube-proxy rules that nft accepts", () =>
    expectAccepted(proxyRules(objects)),
  );
  test.skipIf(lacks("root", "nft"))("give Felix rules that nft accepts", () =>
    expectAccepted(felixRules(objects)),
  );
  test.skipIf(lacks("root", "nft"))("give the guard rules that nft accepts", () =>
    expectAccepted(guardRules(objects)),
  );
  test("give the userspace mode valid sockets", () => planRelay(objects));
  test("give DNS answers that can be encoded", () => answerDns(objects));
  test("give the gateway a routing table", () => planGateway(objects));
  test("give BGP and the overlay a configuration", () => planRoutes(objects));
});

test.each(batches(2000))(
  "Calico's IPAM assigns an address beside the objects of seed %d",
  async (batchSeed, size) => {
    await using batch = new Batch(api, { ...target, isLive: true }, -batchSeed);
    const ofIpam = kinds.filter(({ kind }) => /^(IP|BlockAffinity)/.test(kind));
    await batch.fill(ofIpam, Math.ceil(size / 10));
    const ipam = new Ipam(api);
    const address = await ipam.assign({ handle: "pod", node: NODE, family: "IPv4" });
    expect(formatAddress(address)).toStartWith("10.244.");
    await ipam.allocationsOn(NODE);
    await ipam.releaseHandle("pod");
    await new IpamGarbageCollector(api, ipam, NODE).collect(0);
  },
);
