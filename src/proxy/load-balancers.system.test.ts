// Load balancer IPs, topology hints, Service CIDRs and SCTP, in the kernel.
import { afterAll, beforeAll, expect } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, nodes, serviceCidrs, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { eventually, untilTrue } from "../testing/until.ts";
import { Proxy as KubeProxy } from "./mod.ts";
import { describeModes, unserved } from "./testing/modes.ts";
import { service, sh, slice, TestNode } from "./testing.ts";

const inDefault = { namespace: "default" };
const http = { port: 80, protocol: "TCP" } as coreV1.ServicePort;

describeModes(
  "The proxy in the kernel",
  lacks("root", "ip", "nft", "curl", "conntrack", "perl"),
  (mode, test) => {
    let node: TestNode;
    let api: MemoryApi;
    let proxy: InstanceType<typeof KubeProxy>;

    const zoned = (zone: string): coreV1.Node => ({
      metadata: { name: "n1", labels: { "topology.kubernetes.io/zone": zone } },
      spec: {},
    });
    const sliceOf = (name: string, ...pods: number[]) =>
      slice(
        name,
        pods.map((i) => ({ ip: node.podIP(i) })),
        [{ port: 8080, protocol: "TCP" }],
      );
    const balancer = (
      name: string,
      ip: string,
      spec: Partial<coreV1.ServiceSpec>,
    ): coreV1.Service => ({
      ...service(name, { type: "LoadBalancer", ports: [http], ...spec }),
      status: { loadBalancer: { ingress: [{ ip, ipMode: "VIP" }] } },
    });
    /** Retries until the response or the error matches. */
    const untilAnswer = async (
      answer: RegExp,
      from: number | "node" | "outside",
      address: string,
    ) => {
      await eventually(async () =>
        expect(await node.get(from, address, 1).catch((e: Error) => e.message)).toMatch(answer),
      );
    };

    beforeAll(async () => {
      node = await TestNode.make(3);
      await Promise.all([0, 1].map((i) => node.serve(i, 8080, `pod${i}`)));
      api = new MemoryApi();
      await api.create(nodes, zoned("a"));
      await api.create(serviceCidrs, {
        metadata: { name: "kubernetes" },
        spec: { cidrs: ["10.96.0.0/16"] },
      });
      proxy = new KubeProxy({
        kubernetesVersion: DEFAULT_VERSION,
        mode,
        transport: api,
        nodeName: "n1",
        tableName: "kubun-balancer-test",
        podCidrs: [node.podCidr],
        commandPrefix: node.prefix("node"),
        nftablesMinSyncPeriod: 20,
      });
      await proxy.start();
      // External clients need a route to the Service CIDR.
      await sh("ip", "-n", node.netns("outside"), "route", "add", "10.96.0.0/16", "via", node.ip);
    });
    afterAll(async () => {
      await proxy?.stop();
      await node?.[Symbol.asyncDispose]();
    });

    test("drops traffic to a load balancer IP from outside loadBalancerSourceRanges", async () => {
      await api.create({ ...endpointSlices, ...inDefault }, sliceOf("lb", 0));
      const closed = balancer("lb", "10.96.255.1", {
        clusterIP: "10.96.0.1",
        loadBalancerSourceRanges: ["203.0.113.0/24"],
      });
      await api.create({ ...services, ...inDefault }, closed);
      await untilAnswer(/^pod0/, 2, "10.96.0.1");
      for (const from of ["outside", "node", 2] as const)
        await untilAnswer(unserved[mode], from, "10.96.255.1");
      const open = balancer("lb", "10.96.255.1", {
        clusterIP: "10.96.0.1",
        loadBalancerSourceRanges: ["10.98.0.0/24"],
      });
      await api.update({ ...services, ...inDefault, name: "lb" }, open);
      await untilAnswer(/^pod0/, "outside", "10.96.255.1");
      await untilAnswer(unserved[mode], 2, "10.96.255.1");
      // The source ranges do not apply to the cluster IP.
      await untilAnswer(/^pod0/, 2, "10.96.0.1");
    });

    test("rejects other ports of a load balancer IP within the Service CIDR", async () => {
      for (const from of ["outside", "node", 2] as const)
        await untilAnswer(/refused|Could ?n.t connect|Failed to connect/, from, "10.96.255.1:81");
    });

    test("rejects unallocated addresses of a ServiceCIDR that was added later", async () => {
      const [more, unreachable] = [
        "10.210.0.0/24",
        /No route to host|unreachable|Could ?n.t connect|Failed to connect/,
      ];
      await sh("ip", "-n", node.netns("outside"), "link", "set", "lo", "up");
      await untilAnswer(/timed out|No route|Failed|Could/, 2, "10.210.0.9");
      await api.create(serviceCidrs, { metadata: { name: "more" }, spec: { cidrs: [more] } });
      await untilAnswer(unreachable, 2, "10.210.0.9");
      const rejected = () =>
        mode === "nftables"
          ? node.in("node", "nft", "list", "set", "ip", "kubun-balancer-test", "service-networks")
          : node.in("node", "ip", "route", "show", "type", "unreachable");
      await eventually(async () => expect(await rejected()).toContain(more));
      await api.delete({ ...serviceCidrs, name: "more" });
      await untilTrue(async () => !(await rejected()).includes(more));
    });

    test("sends clients to endpoints that are meant for its zone, also when its node moves to another", async () => {
      const hinted = sliceOf("near", 0, 1);
      hinted.endpoints!.forEach((e, i) => {
        e.hints = { forZones: [{ name: "ab"[i]! }] };
      });
      await api.create({ ...endpointSlices, ...inDefault }, hinted);
      await api.create(
        { ...services, ...inDefault },
        service("near", { clusterIP: "10.96.0.2", ports: [http] }),
      );
      const respondingPods = () =>
        Promise.all(
          Array.from({ length: 8 }, () => node.get(2, "10.96.0.2").then((t) => t.split(" ")[0])),
        );
      await untilAnswer(/^pod0/, 2, "10.96.0.2");
      expect(new Set(await respondingPods())).toEqual(new Set(["pod0"]));
      await api.update({ ...nodes, name: "n1" }, zoned("b"));
      await untilAnswer(/^pod1/, 2, "10.96.0.2");
      expect(new Set(await respondingPods())).toEqual(new Set(["pod1"]));
    });

    test("sends an SCTP association to an endpoint", async () => {
      const hinted = slice("sctp", [{ ip: node.podIP(0) }], [{ port: 9899, protocol: "SCTP" }]);
      await api.create({ ...endpointSlices, ...inDefault }, hinted);
      const ports = [{ port: 3868, protocol: "SCTP" } as coreV1.ServicePort];
      await api.create(
        { ...services, ...inDefault },
        service("sctp", { clusterIP: "10.96.0.3", ports }),
      );
      // An INIT from port 5555 to 3868 with its checksum, as it goes on the wire: the kernel need
      // not know SCTP to pass it on.
      const init = "15b30f1c00000000f1aaebba01000014000012340000ffff0001000100000007";
      const code = `use Socket; socket(my $s, AF_INET, SOCK_RAW, 132) or die $!;
      send($s, pack("H*", "${init}"), 0, sockaddr_in(0, inet_aton("10.96.0.3"))) or die $!;`;
      const end = performance.now() + 15_000;
      for (;;) {
        await node.in(2, "perl", "-e", code);
        const flows = await node.in("node", "conntrack", "-L", "-p", "sctp");
        if (/dst=10\.96\.0\.3 sport=5555 dport=3868 .*src=10\.99\.0\.2 .*sport=9899 /.test(flows))
          break;
        if (performance.now() > end) expect(flows).toContain("sport=9899");
        // Delete conntrack entries from before the rules existed.
        await node.in("node", "conntrack", "-D", "-p", "sctp").catch(() => "");
      }
    });
  },
);
