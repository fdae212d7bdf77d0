import { afterAll, beforeAll, expect } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { eventually, until, untilTrue } from "../testing/until.ts";
import { cleanup, Proxy as KubeProxy } from "./mod.ts";
import { describeModes, unserved } from "./testing/modes.ts";
import { type Backend, service, sh, slice, TestNode } from "./testing.ts";

const http: coreV1.ServicePort = {
  name: "http",
  port: 80,
  targetPort: 8080,
  protocol: "TCP",
} as coreV1.ServicePort;
const udp: coreV1.ServicePort = {
  name: "echo",
  port: 53,
  targetPort: 8080,
  protocol: "UDP",
} as coreV1.ServicePort;
const ports = [
  { name: "http", port: 8080, protocol: "TCP" as const },
  { name: "echo", port: 8080, protocol: "UDP" as const },
];

describeModes(
  "Proxy in the kernel",
  lacks("root", "ip", "nft", "curl", "conntrack"),
  (mode, test) => {
    const tableName = "kubun-proxy-test";
    let node: TestNode;
    let api: MemoryApi;
    let proxy: InstanceType<typeof KubeProxy>;
    const inDefault = { namespace: "default" };

    const put = async (s: coreV1.Service, backends: Backend[]) => {
      await api.create({ ...services, ...inDefault }, s);
      await api.create(
        { ...endpointSlices, ...inDefault },
        slice(s.metadata.name!, backends, ports),
      );
      await settled();
    };
    const move = async (name: string, backends: Backend[]) => {
      await api.update(
        { ...endpointSlices, ...inDefault, name: `${name}-1` },
        slice(name, backends, ports),
      );
      await settled();
    };
    const sentinel = service("sentinel", { clusterIP: "None" });
    let touches = 0;
    /**
     * Waits until all changes are in the kernel, including conntrack. It forces three syncs: the
     * first may predate the changes, the second includes them, and the third starts only after the
     * second is complete.
     */
    const settled = async () => {
      const syncs = () =>
        Number(
          /^kubeproxy_sync_proxy_rules_duration_seconds_count (\S+)$/m.exec(
            proxy.metrics.text(),
          )?.[1] ?? 0,
        );
      await untilTrue(() => api.drained);
      for (let i = 0; i < 3; i++) {
        const before = syncs();
        const annotations = { touches: String(touches++) };
        await api.update(
          { ...services, ...inDefault, name: "sentinel" },
          { ...sentinel, metadata: { ...sentinel.metadata, annotations } },
        );
        await until("the proxy to sync", () => syncs() !== before, {
          details: () => proxy.notReady(),
        });
      }
    };
    const pod = (i: number, overrides: Partial<Backend> = {}): Backend => ({
      ip: node.podIP(i),
      ...overrides,
    });
    const names = async (n: number, request: () => Promise<string>) =>
      (await Promise.all(Array.from({ length: n }, request))).map((t) => t.split(" ")[0]!);
    /**
     * Collects responders until all of `expected` have answered, in at most 300 connections. The
     * choice is random: 20 connections would miss one of three pods once in a thousand runs.
     */
    const spread = async (expected: string[], request: () => Promise<string>) => {
      const seen = new Set<string>();
      for (let i = 0; i < 30 && !expected.every((name) => seen.has(name)); i++)
        for (const name of await names(10, request)) seen.add(name);
      return [...seen].sort();
    };
    const ruleset = () => sh(...node.prefix("node"), "nft", "list", "table", "ip", tableName);

    beforeAll(async () => {
      node = await TestNode.make(4);
      await Promise.all([0, 1, 2].map((i) => node.serve(i, 8080, `pod${i}`)));
      api = new MemoryApi();
      await api.create({ ...services, ...inDefault }, sentinel);
      proxy = new KubeProxy({
        kubernetesVersion: DEFAULT_VERSION,
        mode,
        transport: api,
        nodeName: "n1",
        tableName,
        podCidrs: [node.podCidr],
        serviceCidrs: mode === "userspace" ? ["10.96.0.0/16"] : [],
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

    test("spreads connections to a ClusterIP over all endpoints, TCP and UDP, from pods and from the node", async () => {
      await put(service("web", { clusterIP: "10.96.0.10", ports: [http, udp] }), [
        pod(0),
        pod(1),
        pod(2),
      ]);
      const all = ["pod0", "pod1", "pod2"];
      expect(await spread(all, () => node.get(3, "10.96.0.10"))).toEqual(all);
      expect(await spread(all, () => node.get("node", "10.96.0.10"))).toEqual(all);
      expect(await spread(all, () => node.queryUdp(3, "10.96.0.10", 53))).toEqual(all);
    });

    test("keeps a pod's address towards another pod, and masquerades a pod that reaches itself and clients from elsewhere", async () => {
      await put(service("one", { clusterIP: "10.96.0.11", ports: [http] }), [pod(0)]);
      expect(await node.get(3, "10.96.0.11")).toBe(`pod0 ${node.podIP(3)}`);
      expect(await node.get(0, "10.96.0.11")).toBe("pod0 10.99.0.1");
      expect(await node.get("outside", "10.96.0.11")).toBe("pod0 10.99.0.1");
    });

    test("serves a NodePort on every address of the node, also from itself over localhost", async () => {
      await put(
        service("np", {
          type: "NodePort",
          clusterIP: "10.96.0.12",
          ports: [
            { ...http, nodePort: 30080 },
            { ...udp, nodePort: 30053 },
          ],
        }),
        [pod(1)],
      );
      for (const address of [node.ip, "10.99.0.1"])
        expect(await node.get("outside", `${address}:30080`)).toBe("pod1 10.99.0.1");
      for (const address of [node.ip, "127.0.0.1", "localhost"])
        expect(await node.get("node", `${address}:30080`)).toStartWith("pod1");
      expect(await node.get(3, `${node.ip}:30080`)).toStartWith("pod1");
      expect(await node.queryUdp("outside", node.ip, 30053)).toStartWith("pod1");
    });

    test("does not expose loopback listeners to other machines", async () => {
      await node.serve("node", 9999, "secret");
      const code = `
      const s = await Bun.udpSocket({ socket: { data(_, d) { console.log(d.toString()); process.exit(0); } } });
      s.send("?", 9999, "127.0.0.2"); setTimeout(() => { console.log("no answer"); process.exit(0); }, 500);`;
      // An attacker on a neighboring machine would do this to route loopback addresses.
      const attack = [
        "echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet",
        "ip route del local 127.0.0.0/8 dev lo table local",
        "ip route del local 127.0.0.1 dev lo table local",
        `ip route add 127.0.0.2/32 via ${node.ip} dev eth0`,
      ];
      await node.in("outside", "sh", "-ec", attack.join("; "));
      const dropped = async () =>
        (await node.in("node", "nft", "list", "chain", "ip", tableName, "loopback-guard")).includes(
          "drop",
        );
      expect(await dropped()).toBe(true);
      expect((await node.in("outside", process.execPath, "-e", code)).trim()).toBe("no answer");
    });

    test("refuses connections to a service without endpoints, and to ports that a ClusterIP does not have", async () => {
      await put(
        service("empty", {
          type: "NodePort",
          clusterIP: "10.96.0.13",
          ports: [{ ...http, nodePort: 30081 }],
        }),
        [],
      );
      for (const [from, address] of [
        [3, "10.96.0.13"],
        ["node", "10.96.0.13"],
        ["outside", `${node.ip}:30081`],
        [3, "10.96.0.10:81"],
      ] as const)
        expect(await node.get(from, address).catch((e: Error) => e.message)).toMatch(
          /refused|Could ?n.t connect|Failed to connect/,
        );
      await move("empty", [pod(2)]);
      expect(await node.get(3, "10.96.0.13")).toStartWith("pod2");
      expect(await node.get("outside", `${node.ip}:30081`)).toStartWith("pod2");
    });

    test("keeps session affinity while endpoints are added", async () => {
      const affinity = {
        sessionAffinity: "ClientIP",
        sessionAffinityConfig: { clientIP: { timeoutSeconds: 60 } },
      } as const;
      await put(service("sticky", { ...affinity, clusterIP: "10.96.0.14", ports: [http] }), [
        pod(0),
      ]);
      expect(await names(5, () => node.get(3, "10.96.0.14"))).toEqual(Array(5).fill("pod0"));
      await move("sticky", [pod(0), pod(1), pod(2)]);
      expect(await names(10, () => node.get(3, "10.96.0.14"))).toEqual(Array(10).fill("pod0"));
      await move("sticky", [pod(1), pod(2)]);
      // Make the first connection alone, because concurrent ones could each find no affinity entry
      // yet.
      const next = await names(1, () => node.get(3, "10.96.0.14"));
      expect(new Set([...next, ...(await names(10, () => node.get(3, "10.96.0.14")))])).toEqual(
        new Set(next),
      );
    });

    test("keeps the client's address with externalTrafficPolicy Local, and drops where no endpoint is local", async () => {
      const spec = { type: "NodePort", externalTrafficPolicy: "Local" } as const;
      await put(
        service("local", {
          ...spec,
          clusterIP: "10.96.0.15",
          ports: [{ ...http, nodePort: 30082 }],
        }),
        [pod(0), { ...pod(1), node: "n2" }],
      );
      expect(
        new Set(
          await Promise.all(
            Array.from({ length: 10 }, () => node.get("outside", `${node.ip}:30082`)),
          ),
        ),
      ).toEqual(new Set([mode === "nftables" ? "pod0 10.98.0.2" : "pod0 10.99.0.1"]));
      await move("local", [{ ...pod(1), node: "n2" }]);
      expect(
        await node.get("outside", `${node.ip}:30082`, 2).catch((e: Error) => e.message),
      ).toMatch(unserved[mode]);
      expect(await node.get(3, `${node.ip}:30082`)).toStartWith("pod1");
    });

    test("keeps traffic on the node with internalTrafficPolicy Local", async () => {
      await put(
        service("inner", {
          clusterIP: "10.96.0.16",
          internalTrafficPolicy: "Local",
          ports: [http],
        }),
        [pod(0), { ...pod(1), node: "n2" }],
      );
      expect(new Set(await names(10, () => node.get(3, "10.96.0.16")))).toEqual(new Set(["pod0"]));
    });

    test("serves external addresses", async () => {
      await put(
        service("ext", { clusterIP: "10.96.0.17", externalIPs: ["10.98.0.77"], ports: [http] }),
        [pod(2)],
      );
      await sh("ip", "-n", node.netns("outside"), "route", "add", "10.98.0.77/32", "via", node.ip);
      expect(await node.get("outside", "10.98.0.77")).toStartWith("pod2");
    });

    test("keeps the clients of a Service without endpoints from a program on the node's external IP", async () => {
      await node.serve("node", 8099, "program");
      expect(await node.get("outside", `${node.ip}:8099`)).toStartWith("program");
      await put(
        service("own", {
          clusterIP: "10.96.0.77",
          externalIPs: [node.ip],
          ports: [{ ...http, port: 8099 }],
        }),
        [],
      );
      await expect(node.get("outside", `${node.ip}:8099`)).rejects.toThrow(
        /refused|Could ?n.t connect|Failed to connect/,
      );
    });

    test("falls back to endpoints that serve while they terminate", async () => {
      const last = { ready: false, serving: undefined, terminating: true };
      await put(service("ending", { clusterIP: "10.96.0.18", ports: [http] }), [
        pod(0, last),
        pod(1),
      ]);
      expect(new Set(await names(10, () => node.get(3, "10.96.0.18")))).toEqual(new Set(["pod1"]));
      await move("ending", [pod(0, last)]);
      expect(await node.get(3, "10.96.0.18")).toStartWith("pod0");
    });

    test("sends a UDP client that keeps its port to a new endpoint when the old one is gone", async () => {
      await put(service("dns", { clusterIP: "10.96.0.19", ports: [udp] }), [pod(0)]);
      expect(await node.queryUdp(3, "10.96.0.19", 53, { from: 5555 })).toStartWith("pod0");
      await move("dns", [pod(1)]);
      expect(await node.queryUdp(3, "10.96.0.19", 53, { from: 5555 })).toStartWith("pod1");
    });

    test("masquerades traffic that leaves the pod network", async () => {
      const code = `Bun.serve({ port: 7000, hostname: "0.0.0.0", fetch: (r, s) => new Response(s.requestIP(r).address) }); console.log("up")`;
      const server = Bun.spawn([...node.prefix("outside"), process.execPath, "-e", code], {
        stdout: "pipe",
      });
      try {
        await server.stdout.getReader().read();
        expect(await node.get(3, "10.98.0.2:7000")).toBe(node.ip);
      } finally {
        server.kill("SIGKILL");
        await server.exited;
      }
    });

    test("recreates the table after another program changes or deletes it", async () => {
      await proxy.resync();
      await node.in("node", "nft", "flush", "chain", "ip", tableName, "services");
      await proxy.resync();
      expect(await node.get(3, "10.96.0.11")).toStartWith("pod0");
      await node.in("node", "nft", "delete", "table", "ip", tableName);
      await proxy.resync();
      expect(await node.get(3, "10.96.0.11")).toStartWith("pod0");
      expect(proxy.notReady()).toBeUndefined();
    });

    test("leaves nothing of a service that is deleted", async () => {
      // Use --terse, because affinity entries expire on their own.
      const lines = async () =>
        (
          await sh(...node.prefix("node"), "nft", "--terse", "list", "table", "ip", tableName)
        ).split("\n").length;
      const before = await lines();
      const sticky = { sessionAffinity: "ClientIP" } as const;
      await put(
        service("brief", {
          ...sticky,
          type: "NodePort",
          clusterIP: "10.96.0.20",
          ports: [{ ...http, nodePort: 30090 }],
        }),
        [pod(0), pod(1)],
      );
      expect(await ruleset()).toContain("10.96.0.20");
      await api.delete({ ...services, ...inDefault, name: "brief" });
      await settled();
      expect((await ruleset()).includes("brief")).toBe(false);
      expect(await lines()).toBe(before);
    });

    test("is in the kernel soon after an EndpointSlice changed, without another event", async () => {
      await put(service("soon", { clusterIP: "10.96.0.21", ports: [http] }), [pod(0)]);
      await api.update(
        { ...endpointSlices, ...inDefault, name: "soon-1" },
        slice("soon", [pod(1)], ports),
      );
      await eventually(async () => expect(await node.get(3, "10.96.0.21")).toStartWith("pod1"));
      if (mode === "nftables")
        expect(await ruleset()).toContain("10.96.0.21 . tcp . 80 . 0 : 10.99.0.3 . 8080");
    });

    test("cleanup removes the table, and does nothing the second time", async () => {
      await proxy.stop();
      await cleanup(tableName, node.prefix("node"));
      await cleanup(tableName, node.prefix("node"));
      expect(await node.in("node", "nft", "list", "ruleset")).toBe("");
      const routing = await node.in(
        "node",
        "sh",
        "-c",
        "ip rule; ip route show table all; ip link",
      );
      expect(routing).not.toMatch(/10\.96\.|10\.98\.0\.77|ks-/);
    });
  },
);
