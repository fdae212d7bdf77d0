// Services over each backend: three hosts with flannel and a proxy each, on an
// apiserver and its controllers, as in a cluster.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { formatNetwork } from "../api/rules/ip.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { ApiServer } from "../apiserver/mod.ts";
import { nodes, pods, resource, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { controllerRules } from "../controllers/table.ts";
import type { Component } from "../platform/component.ts";
import { Proxy as KubeProxy } from "../proxy/mod.ts";
import { MemoryStore } from "../store/memory.ts";
import { hosts, lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { Flannel } from "./flannel.ts";
import { NodeSubnetManager } from "./subnets/mod.ts";
import { type TestHost, TestNetwork } from "./testing.ts";

describe.skipIf(lacks(...hosts, "nft", "curl", "conntrack"))("Services between hosts", () => {
  let network: TestNetwork;
  let api: ApiTransport;
  const dir = mkdtempSync(join(tmpdir(), "kubun-services-"));
  const cluster: Component[] = [];
  const servers: Bun.Subprocess[] = [];
  const start = async (component: Component) => {
    cluster.push(component);
    await component.start();
  };

  /** Creates the host's Node and a ready pod. */
  const register = async ({ n, subnets }: TestHost) => {
    const podCIDRs = [subnets.ipv4, subnets.ipv6].map(formatNetwork);
    await resource(api, nodes).create({
      metadata: { name: `host-${n}` },
      spec: { podCIDR: podCIDRs[0]!, podCIDRs },
    });
    const spec = { nodeName: `host-${n}`, containers: [{ name: "c", image: "i" }] };
    const pod = await resource(api, pods, "default").create({
      metadata: { name: `pod-${n}`, labels: { app: "web" } },
      spec,
    } as core.Pod);
    const podIPs = [{ ip: `10.244.${n}.10` }, { ip: `fd44:${n}::10` }];
    const conditions = [{ type: "Ready", status: "True" }];
    await resource(api, pods, "default").updateStatus({
      ...pod,
      status: { phase: "Running", podIP: podIPs[0]!.ip, podIPs, conditions },
    } as core.Pod);
  };

  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 0]);
    for (const host of network.hosts) {
      const code = `Bun.serve({ port: 8080, hostname: "::", fetch: (r, s) => new Response("pod-${host.n} " + s.requestIP(r).address.replace("::ffff:", "")) }); console.log("up")`;
      const server = Bun.spawn(
        ["nsenter", `--net=${host.podNetns}`, process.execPath, "-e", code],
        { stdout: "pipe", stderr: "inherit" },
      );
      servers.push(server);
      await server.stdout.getReader().read();
    }
    const server = new ApiServer({
      controllerRules,
      kubernetesVersion: DEFAULT_VERSION,
      store: new MemoryStore(),
      listen: [],
      tls: { cert: "", key: "", clientCa: "" },
      serviceAccount: { issuer: "https://kubernetes.default.svc", publicKeysPem: [] },
      serviceCidr: "10.96.0.0/16,fd96::/112",
      disabledAdmission: ["ServiceAccount"],
    });
    await start(server);
    api = server.transport({ name: "admin", groups: ["system:masters"] });
    await start(
      new ControllerManager({
        kubernetesVersion: DEFAULT_VERSION,
        transport: api,
        controllers: ["endpointslice-controller"],
        rootCaPem: "",
      }),
    );
    for (const host of network.hosts) await register(host);
    for (const host of network.hosts)
      await start(
        new KubeProxy({
          kubernetesVersion: DEFAULT_VERSION,
          transport: api,
          nodeName: `host-${host.n}`,
          tableName: "kube-proxy",
          podCidrs: ["10.244.0.0/16", "fd44::/16"],
          serviceCidrs: ["10.96.0.0/16", "fd96::/112"],
          commandPrefix: host.prefix,
        }),
      );
  });
  afterAll(async () => {
    for (const component of cluster.reverse()) await component.stop();
    for (const server of servers) server.kill("SIGKILL");
    await Promise.all(servers.map((s) => s.exited));
    await TestNetwork.disposeAll();
    rmSync(dir, { recursive: true, force: true });
  });

  for (const backend of ["vxlan", "host-gw", "udp"])
    test(`pods of three hosts reach a dual-stack Service over ${backend}, and other pods see the client's address`, async () => {
      const Backend = { Type: backend };
      const netConf = JSON.stringify({
        Network: "10.244.0.0/16",
        IPv6Network: "fd44::/16",
        EnableIPv6: true,
        EnableNFTables: true,
        Backend,
      });
      const daemons = network.hosts.map((host) => {
        const nodeName = `host-${host.n}`;
        const subnets = new NodeSubnetManager({
          transport: api,
          nodeName,
          netConf: { text: netConf },
        });
        return new Flannel({
          subnets,
          interface: {},
          subnetFile: join(dir, nodeName),
          netns: host.netns,
          blackhole: true,
        });
      });
      try {
        await Promise.all(daemons.map((d) => d.start()));
        const { spec } = await resource(api, services, "default").create({
          metadata: { name: `over-${backend}` },
          spec: {
            selector: { app: "web" },
            ipFamilyPolicy: "RequireDualStack",
            ports: [{ port: 80, targetPort: 8080 }],
          },
        } as core.Service);
        expect(spec.ipFamilies).toEqual(["IPv4", "IPv6"]);
        for (const host of network.hosts)
          for (const ip of spec.clusterIPs!) {
            const isV6 = ip.includes(":");
            const [own, gateway] = isV6
              ? [`fd44:${host.n}::10`, `fd44:${host.n}::1`]
              : [`10.244.${host.n}.10`, `10.244.${host.n}.1`];
            // Hairpin traffic is masqueraded to the host's address.
            const expected = network.hosts.map(
              ({ n }) => `pod-${n} ${n === host.n ? gateway : own}`,
            );
            const seen = new Set<string>();
            await until("an answer from every pod", async () => {
              const answer = await host
                .runInPod("curl", "-sS", "--max-time", "2", `http://${isV6 ? `[${ip}]` : ip}`)
                .catch(() => undefined);
              if (answer) seen.add(answer);
              return seen.size >= expected.length;
            });
            expect([...seen].sort()).toEqual(expected);
          }
      } finally {
        await Promise.all(daemons.map((d) => d.stop()));
        for (const host of network.hosts)
          await host.run(
            "sh",
            "-c",
            "ip route flush proto 107; ip -6 route flush proto 107; ip link delete flannel.1; ip link delete flannel-v6.1; true",
          );
      }
    });
});
