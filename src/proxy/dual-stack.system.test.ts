// Services of IPv6 and of both families, in the kernel.
import { afterAll, beforeAll, expect } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { eventually, untilTrue } from "../testing/until.ts";
import { cleanup, Proxy as KubeProxy } from "./mod.ts";
import { describeModes } from "./testing/modes.ts";
import { service, slice, TestNode } from "./testing.ts";

const inDefault = { namespace: "default" };
const http = { name: "http", port: 80, protocol: "TCP" } as coreV1.ServicePort;
const echo = { name: "echo", port: 53, protocol: "UDP" } as coreV1.ServicePort;
const ports = [
  { name: "http", port: 8080, protocol: "TCP" as const },
  { name: "echo", port: 8080, protocol: "UDP" as const },
];

describeModes(
  "Services of both families",
  lacks("root", "ip", "nft", "curl", "conntrack"),
  (mode, test) => {
    const tableName = "kubun-dual-test";
    let node: TestNode;
    let api: MemoryApi;
    let proxy: InstanceType<typeof KubeProxy>;

    const sliceOf = (name: string, ips: string[]) => {
      const base = slice(
        name,
        ips.map((ip) => ({ ip })),
        ports,
      );
      return {
        ...base,
        metadata: { ...base.metadata, name: `${name}-${base.addressType.toLowerCase()}` },
      };
    };
    const both = (pod: number) => [node.podIP(pod), node.podIPv6(pod)];
    /** A Service with a slice for each family, of these pods' addresses. */
    const put = async (name: string, spec: Partial<coreV1.ServiceSpec>, ...pods: number[]) => {
      for (const i of pods.length > 0 ? [0, 1] : [])
        await api.create(
          { ...endpointSlices, ...inDefault },
          sliceOf(
            name,
            pods.map((p) => both(p)[i]!),
          ),
        );
      await api.create(
        { ...services, ...inDefault },
        service(name, { ports: [http, echo], ...spec }),
      );
    };
    /** Retries until the response matches, because the proxy syncs asynchronously. */
    const untilAnswer = async (answer: string, request: () => Promise<string>) => {
      await eventually(async () =>
        expect(await request().catch((e: Error) => e.message)).toContain(answer),
      );
    };

    beforeAll(async () => {
      node = await TestNode.make(3);
      await Promise.all([0, 1].map((i) => node.serve(i, 8080, `pod${i}`)));
      api = new MemoryApi();
      proxy = new KubeProxy({
        kubernetesVersion: DEFAULT_VERSION,
        mode,
        transport: api,
        nodeName: "n1",
        tableName,
        podCidrs: [node.podCidr, node.podCidrV6],
        serviceCidrs: ["10.96.0.0/16", "fd96::/112"],
        setSysctl: (key, value) => node.sysctl(key, value),
        commandPrefix: node.prefix("node"),
        nftablesMinSyncPeriod: 20,
      });
      await proxy.start();
    });
    afterAll(async () => {
      await proxy?.stop();
      await node?.[Symbol.asyncDispose]();
    });

    test("each address of a Service leads to its pods' addresses of the same family, over TCP and UDP", async () => {
      await put(
        "web",
        {
          clusterIP: "fd96::10",
          clusterIPs: ["fd96::10", "10.96.0.10"],
          ipFamilies: ["IPv6", "IPv4"],
        },
        0,
      );
      const keepsClient = mode === "nftables";
      const client = keepsClient ? node.podIP(2) : "10.99.0.1";
      const clientV6 = keepsClient ? node.podIPv6(2) : "fd99::1";
      await untilAnswer(`pod0 ${clientV6}`, () => node.get(2, "[fd96::10]"));
      await untilAnswer(`pod0 ${client}`, () => node.get(2, "10.96.0.10"));
      expect(await node.queryUdp(2, "fd96::10", 53)).toBe(`pod0 ${clientV6}`);
      expect(await node.queryUdp(2, "10.96.0.10", 53)).toBe(`pod0 ${client}`);
      // A pod that reaches itself, the node, and a client from elsewhere.
      expect(await node.get(0, "[fd96::10]")).toBe("pod0 fd99::1");
      expect(await node.get("node", "[fd96::10]")).toStartWith("pod0");
      expect(await node.get("outside", "[fd96::10]")).toBe("pod0 fd99::1");
    });

    test("a Service of one family has no address of the other", async () => {
      await put(
        "six",
        { clusterIP: "fd96::11", type: "NodePort", ports: [{ ...http, nodePort: 30_011 }] },
        1,
      );
      await untilAnswer("pod1", () => node.get("outside", `[${node.ipv6}]:30011`));
      expect(await node.get("outside", `${node.ip}:30011`).catch((e: Error) => e.message)).toMatch(
        /refused|Could ?n.t connect|Failed to connect/,
      );
    });

    test("a NodePort is served on the node's addresses of both families, and with nftables on loopback only for IPv4", async () => {
      const np = [
        { ...http, nodePort: 30_012 },
        { ...echo, nodePort: 30_012 },
      ];
      await put(
        "np",
        {
          clusterIP: "10.96.0.12",
          clusterIPs: ["10.96.0.12", "fd96::12"],
          type: "NodePort",
          ports: np,
        },
        1,
      );
      // The families are synced one after the other.
      for (const address of [node.ip, `[${node.ipv6}]`])
        await untilAnswer("pod1", () => node.get("outside", `${address}:30012`));
      for (const address of [node.ip, "127.0.0.1", `[${node.ipv6}]`, "[fd99::1]"])
        expect(await node.get("node", `${address}:30012`)).toStartWith("pod1");
      expect(await node.queryUdp("outside", node.ipv6, 30_012)).toStartWith("pod1");
      expect(await node.get("node", "[::1]:30012").catch((e: Error) => e.message)).toMatch(
        mode === "nftables" ? /refused|Could ?n.t connect|Failed to connect/ : /^pod1/,
      );
    });

    test("session affinity keeps an IPv6 client on its endpoint when endpoints are added", async () => {
      await put("sticky", { clusterIP: "fd96::13", sessionAffinity: "ClientIP" }, 0);
      const move = (...pods: number[]) =>
        api.update(
          { ...endpointSlices, ...inDefault, name: "sticky-ipv6" },
          sliceOf(
            "sticky",
            pods.map((p) => node.podIPv6(p)),
          ),
        );
      const rules = () => node.in("node", "nft", "list", "table", "ip6", tableName);
      await untilAnswer("pod0", () => node.get(2, "[fd96::13]"));
      for (const [pod, other] of [
        [0, 1],
        [1, 0],
      ] as const) {
        await move(pod);
        await untilAnswer(`pod${pod}`, () => node.get(2, "[fd96::13]"));
        await move(pod, other);
        if (mode === "nftables")
          await untilAnswer(`default/sticky/tcp/http__fd99..${other + 2}/8080`, rules);
        else {
          await untilTrue(() => api.drained);
          // The second runs a sync that starts after the change.
          await proxy.resync();
          await proxy.resync();
        }
        expect(await node.get(2, "[fd96::13]")).toStartWith(`pod${pod}`);
      }
    });

    test("Services without endpoints, and unallocated cluster IPs, are rejected at once", async () => {
      await put("empty", { clusterIP: "fd96::14" });
      for (const ip of ["fd96::14", "fd96::99"])
        await untilAnswer("connect", () =>
          node.get(2, `[${ip}]`).then(
            () => "",
            (e: Error) => e.message.replace(/refused/i, "connect"),
          ),
        );
    });

    test("a UDP client of IPv6 that keeps its port follows the Service to another pod", async () => {
      await put("dns", { clusterIP: "fd96::15" }, 0);
      await untilAnswer("pod0", () => node.get(2, "[fd96::15]"));
      expect(await node.queryUdp(2, "fd96::15", 53, { from: 5555 })).toStartWith("pod0");
      await api.update(
        { ...endpointSlices, ...inDefault, name: "dns-ipv6" },
        sliceOf("dns", [node.podIPv6(1)]),
      );
      await untilAnswer("pod1", () => node.queryUdp(2, "fd96::15", 53, { from: 5555 }));
    });

    test("pods reach the rest of the world with their node's address", async () => {
      const code = `Bun.serve({ port: 7000, hostname: "::", fetch: (r, s) => new Response(s.requestIP(r).address) }); console.log("up")`;
      const server = Bun.spawn([...node.prefix("outside"), process.execPath, "-e", code], {
        stdout: "pipe",
      });
      try {
        await server.stdout.getReader().read();
        expect(await node.get(2, "[fd98::2]:7000")).toBe(node.ipv6);
      } finally {
        server.kill("SIGKILL");
        await server.exited;
      }
    });

    test("either table is recreated after it is deleted, and cleanup removes both", async () => {
      await proxy.resync();
      await node.in("node", "nft", "delete", "table", "ip6", tableName);
      await proxy.resync();
      expect(await node.get(2, "[fd96::10]")).toStartWith("pod0");
      expect(await node.get(2, "10.96.0.10")).toStartWith("pod0");
      await proxy.stop();
      await cleanup(tableName, node.prefix("node"));
      expect(await node.in("node", "nft", "list", "ruleset")).toBe("");
    });
  },
);
