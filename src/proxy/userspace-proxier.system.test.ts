// What only the userspace mode has to get right. testing/modes.ts runs the other tests in it too.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { coreEvents, endpointSlices, services } from "../client/resources.ts";
import { IptablesMasquerade } from "../network/masquerade/iptables.ts";
import { SlirpMasquerade } from "../network/masquerade/slirp.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { eventually } from "../testing/until.ts";
import { cleanup, Proxy as KubeProxy, type ProxyOptions } from "./mod.ts";
import { service, slice, TestNode } from "./testing.ts";
import { masqueradeOptions } from "./userspace-cleanup.ts";
import { serviceLink } from "./userspace-names.ts";

const inDefault = { namespace: "default" };
const tableName = "userspace-test";
const refused = /refused|Could ?n.t connect|Failed to connect/;

describe.skipIf(lacks("root", "ip", "nft", "curl"))("The userspace mode", () => {
  const api = new MemoryApi();
  let node: TestNode;
  let proxy: InstanceType<typeof KubeProxy>;
  let pristine: string;

  const start = async (options: Partial<ProxyOptions> = {}): Promise<void> => {
    proxy = new KubeProxy({
      kubernetesVersion: DEFAULT_VERSION,
      mode: "userspace",
      transport: api,
      nodeName: "n1",
      tableName,
      podCidrs: [node.podCidr],
      serviceCidrs: ["10.96.0.0/16"],
      setSysctl: (key, value) => node.sysctl(key, value),
      commandPrefix: node.prefix("node"),
      nftablesMinSyncPeriod: 20,
      ...options,
    });
    await proxy.start();
  };
  /** Creates a Service whose port leads to pod 0, over TCP and UDP. */
  const create = async (
    name: string,
    spec: Partial<coreV1.ServiceSpec>,
    port: Partial<coreV1.ServicePort> = {},
  ): Promise<void> => {
    const ports = (["TCP", "UDP"] as const).map((protocol) => ({ name: protocol, protocol }));
    const targets = ports.map((p) => ({ ...p, port: 8080 }));
    const endpoints = slice(name, [{ ip: node.podIP(0) }], targets);
    await api.create({ ...endpointSlices, ...inDefault }, endpoints);
    const own = ports.map((p) => ({ ...p, port: 80, ...port }));
    await api.create({ ...services, ...inDefault }, service(name, { ports: own, ...spec }));
  };
  const untilAnswer = (answer: RegExp, from: number | "node" | "outside", address: string) =>
    eventually(async () =>
      expect(await node.get(from, address, 1).catch((e: Error) => e.message)).toMatch(answer),
    );
  const untilEvent = (expected: RegExp) =>
    eventually(async () => {
      const { items } = await api.list<coreV1.Event>(coreEvents);
      const lines = items.map((e) => `${e.involvedObject.name} ${e.reason} ${e.message}`);
      expect(lines.join("\n")).toMatch(expected);
    });
  const routing = () =>
    node.in("node", "sh", "-c", "ip -br link | cut -d' ' -f1; ip rule; ip -4 route show table all");

  beforeAll(async () => {
    node = await TestNode.make(2);
    node.sysctl("net/bridge/bridge-nf-call-iptables", "0");
    node.sysctl("net/ipv4/conf/all/rp_filter", "1");
    await Promise.all([
      node.serve(0, 8080, "pod0"),
      node.serve("node", 443, "host"),
      node.serve("outside", 7000, "outside"),
      node.serve("outside", 7001, "outside"),
    ]);
    pristine = await routing();
    await start();
  });
  afterAll(async () => {
    await proxy?.stop();
    await node?.[Symbol.asyncDispose]();
  });

  test("shares no port with the host's programs, whichever listens first", async () => {
    await create("https", { clusterIP: "10.96.0.1" }, { port: 443 });
    await create("dns", { clusterIP: "10.96.0.10" }, { port: 53 });
    await untilAnswer(/^pod0/, 1, "10.96.0.10:53");
    await node.serve("node", 53, "host");
    for (const [ip, port] of [
      ["10.96.0.1", 443],
      ["10.96.0.10", 53],
    ] as const) {
      // Pod 0 reaches itself.
      for (const from of [0, "node"] as const)
        expect(await node.get(from, `${ip}:${port}`)).toBe("pod0 10.99.0.1");
      expect(await node.queryUdp(1, ip, port)).toBe("pod0 10.99.0.1");
      expect(await node.get(1, `${node.ip}:${port}`)).toStartWith("host");
    }
    await untilAnswer(refused, 1, "10.96.0.10:443");
  });

  test("takes only the Service's port of an external IP that is another machine's", async () => {
    await create("far", { clusterIP: "10.96.0.2", externalIPs: ["10.98.0.2"] }, { port: 7001 });
    for (const from of [1, "node"] as const) {
      await untilAnswer(/^pod0/, from, "10.98.0.2:7001");
      expect(await node.get(from, "10.98.0.2:7000")).toStartWith("outside");
    }
    expect(await node.queryUdp(1, "10.98.0.2", 7001)).toStartWith("pod0");
    await api.delete({ ...services, ...inDefault, name: "far" });
    await untilAnswer(/^outside/, 1, "10.98.0.2:7001");
  });

  test("serves an external IP that is the node's own", async () => {
    await create("own", { clusterIP: "10.96.0.3", externalIPs: [node.ip] });
    await untilAnswer(/^pod0/, "outside", node.ip);
  });

  test("reports a node port that a program has, and takes it when that ends", async () => {
    const holder = await node.start("node", "Bun.serve({ port: 30080, fetch() {} });");
    await create("np", { clusterIP: "10.96.0.4", type: "NodePort" }, { nodePort: 30_080 });
    await untilEvent(/^np FailedToListen .*0\.0\.0\.0:30080\/tcp: it is in use/m);
    await untilAnswer(/^pod0/, 1, "10.96.0.4");
    expect(proxy.notReady()).toBeUndefined();
    holder.kill("SIGKILL");
    await untilAnswer(/^pod0/, "outside", `${node.ip}:30080`);
  });

  test("reports SCTP ports", async () => {
    await create("sctp", { clusterIP: "10.96.0.5", ports: [{ port: 80, protocol: "SCTP" }] });
    await untilEvent(/^sctp UnsupportedProtocol .*SCTP/m);
  });

  test("leaves no route of a deleted Service", async () => {
    await eventually(async () => expect(await routing()).toContain("10.96.0.5 "));
    await api.delete({ ...services, ...inDefault, name: "sctp" });
    await eventually(async () => expect(await routing()).not.toContain("10.96.0.5 "));
  });

  test.each([
    ["a route", "route del 10.96.0.1"],
    ["its link", `link del ${serviceLink(tableName)}`],
  ])("restores %s that another program has deleted", async (_, command) => {
    await node.in("node", "ip", ...command.split(" "));
    await eventually(async () => {
      await proxy.resync();
      expect(await node.get(1, "10.96.0.1:443", 1)).toStartWith("pod0");
    });
  });

  test.each(["nftables", "userspace"] as const)(
    "%s serves node ports only on --nodeport-addresses",
    async (mode) => {
      await proxy.stop();
      await start({ mode, nodeportAddresses: ["10.98.0.0/24"] });
      expect(await node.get("node", `${node.ip}:30080`)).toStartWith("pod0");
      for (const ip of ["127.0.0.1", "10.99.0.1"])
        await untilAnswer(refused, "node", `${ip}:30080`);
    },
  );

  test("and the nftables mode each remove what the other has left", async () => {
    await proxy.stop();
    await start({ mode: "nftables" });
    expect(await routing()).toBe(pristine);
    expect(await node.get("node", "10.96.0.1:443")).toStartWith("pod0");
    await proxy.stop();
    await start();
    expect(await node.in("node", "nft", "list", "tables")).toBe(`table ip ${tableName}-egress\n`);
    await proxy.stop();
    await cleanup(tableName, node.prefix("node"));
    expect(await routing()).toBe(pristine);
    expect(await node.in("node", "nft", "list", "tables")).toBe("");
  });

  for (const [kind, program] of [
    [IptablesMasquerade, "iptables-legacy"],
    [SlirpMasquerade, "slirp4netns"],
  ] as const)
    test.skipIf(lacks(program))(`lets pods reach other networks through ${program}`, async () => {
      const masquerade = new kind(masqueradeOptions("IPv4", tableName, node.prefix("node")));
      const egress = { sources: [node.podCidr], except: [node.podCidr], exceptLink: "ks-0" };
      expect(await masquerade.isAvailable()).toBe(true);
      try {
        await masquerade.ensure(egress);
        await masquerade.ensure(egress);
        expect(await node.get(1, "10.98.0.2:7000")).toBe(`outside ${node.ip}`);
        expect(await node.queryUdp(1, "10.98.0.2", 7000)).toBe(`outside ${node.ip}`);
        // The node's own address in the pod CIDR is not diverted.
        expect(await node.get("outside", "10.99.0.1:443")).toStartWith("host");
      } finally {
        if ("stop" in masquerade) await masquerade.stop();
        await masquerade.remove();
      }
      expect(await routing()).toBe(pristine);
      expect(await node.get(1, "10.98.0.2:7000")).toBe(`outside ${node.podIP(1)}`);
    });
});
