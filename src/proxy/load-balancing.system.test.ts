// Two hosts with the same Services: the kernel of each must pick the same endpoint for a flow.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { coreEvents, endpointSlices, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { untilTrue } from "../testing/until.ts";
import { Proxy as KubeProxy } from "./mod.ts";
import { LOAD_BALANCING_ANNOTATION } from "./settings.ts";
import { service, slice, TestNode } from "./testing.ts";

const inDefault = { namespace: "default" };
const protocols = ["TCP", "UDP"] as const;
const backends = ["10.99.0.11", "10.99.0.12", "10.99.0.13"];
/** Each host's own address, to which clients of its node ports connect. */
const hostIPs = ["10.98.0.1", "10.98.0.9"];
const clients = Array.from({ length: 12 }, (_, i) => `10.98.0.${100 + i}`);
/** Upstream's conformance tests give up after endpoints² + 30 tries. */
const TRIES = 39;

const START_FLOWS = `use Socket; use Fcntl; my ($protocol, $ip, $port, @sources) = @ARGV;
  for (@sources) {
    my ($from, $from_port) = split /:/;
    socket(my $s, AF_INET, $protocol eq "tcp" ? SOCK_STREAM : SOCK_DGRAM, 0) or die $!;
    fcntl($s, F_SETFL, O_NONBLOCK);
    bind($s, sockaddr_in($from_port, inet_aton($from))) or die $!;
    connect($s, sockaddr_in($port, inet_aton($ip)));
    send($s, "?", 0) if $protocol eq "udp";
  }`;

describe.skipIf(lacks("root", "ip", "nft", "conntrack", "perl"))(
  "Consistent hashing on two hosts",
  () => {
    const api = new MemoryApi();
    const hosts: TestNode[] = [];
    const proxies: InstanceType<typeof KubeProxy>[] = [];

    async function create(
      name: string,
      n: number,
      mode?: string,
      spec: Partial<coreV1.ServiceSpec> = {},
    ): Promise<void> {
      const ports = protocols.map((protocol) => ({
        name: protocol.toLowerCase(),
        protocol,
        port: 80,
        nodePort: 30000 + n,
      }));
      const base = service(name, {
        type: "NodePort",
        clusterIP: `10.96.0.${n}`,
        externalIPs: [`192.0.2.${n}`],
        ports,
        ...spec,
      });
      if (mode) base.metadata.annotations = { [LOAD_BALANCING_ANNOTATION]: mode };
      await api.create({ ...services, ...inDefault }, base);
      const endpoints = backends.map((ip) => ({ ip }));
      await api.create({ ...endpointSlices, ...inDefault }, slice(name, endpoints, ports));
    }

    /** The endpoint that the host's kernel picks for a flow from each source. */
    async function picked(
      host: number,
      protocol: string,
      ip: string,
      port: number,
      sources: readonly string[],
    ): Promise<string[]> {
      await hosts[host]!.in(
        "outside",
        "perl",
        "-e",
        START_FLOWS,
        protocol,
        ip,
        String(port),
        ...sources,
      );
      let found: string[] = [];
      await untilTrue(async () => {
        const listing = await hosts[host]!.in(
          "node",
          "conntrack",
          "-L",
          "-p",
          protocol,
          "-d",
          ip,
          "--dport",
          String(port),
        );
        const flows = listing.matchAll(/src=(\S+) dst=\S+ sport=(\d+) .* src=(\S+)/g);
        const bySource = new Map(
          Array.from(flows, ([, from, fromPort, endpoint]) => [`${from}:${fromPort}`, endpoint!]),
        );
        found = sources.flatMap((source) => bySource.get(source) ?? []);
        return found.length === sources.length;
      });
      return found;
    }

    beforeAll(async () => {
      await create("default", 1);
      await create("by-flow", 2, "flow-hash");
      await create("by-client", 3, "client-hash");
      await create("sticky", 4, "client-hash", { sessionAffinity: "ClientIP" });
      await create("invalid", 5, "maglev");
      for (const nodeName of ["n1", "n2"]) {
        const host = await TestNode.make(0);
        hosts.push(host);
        await host.in(
          "outside",
          "sh",
          "-c",
          clients.map((ip) => `ip addr add ${ip}/24 dev eth0`).join(" && "),
        );
        proxies.push(
          new KubeProxy({
            kubernetesVersion: DEFAULT_VERSION,
            transport: api,
            nodeName,
            tableName: "t",
            podCidrs: [host.podCidr],
            commandPrefix: host.prefix("node"),
          }),
        );
        await proxies.at(-1)!.start();
      }
      await hosts[1]!.in("node", "ip", "addr", "add", `${hostIPs[1]}/24`, "dev", "up0");
    });
    afterAll(async () => {
      await Promise.all(proxies.map((proxy) => proxy.stop()));
      await Promise.all(hosts.map((host) => host[Symbol.asyncDispose]()));
    });

    const oneClient = Array.from({ length: TRIES }, (_, i) => `${clients[0]}:${40000 + 2 * i}`);

    test.each(["tcp", "udp"])(
      "a node port sends a %s flow to the same endpoint on both, and one client to all endpoints",
      async (protocol) => {
        const first = await picked(0, protocol, hostIPs[0]!, 30001, oneClient);
        expect(await picked(1, protocol, hostIPs[1]!, 30001, oneClient)).toEqual(first);
        expect(new Set(first)).toEqual(new Set(backends));
      },
    );

    test("flow-hash picks the same endpoint at the cluster IP, the external IP and the node port", async () => {
      const first = await picked(0, "tcp", "10.96.0.2", 80, oneClient);
      expect(await picked(1, "tcp", "192.0.2.2", 80, oneClient)).toEqual(first);
      expect(await picked(1, "tcp", hostIPs[1]!, 30002, oneClient)).toEqual(first);
      expect(new Set(first)).toEqual(new Set(backends));
    });

    test.each([3, 4])(
      "client-hash sends a client to one endpoint, whatever the host, protocol and port (Service %i)",
      async (n) => {
        const from = (port: number) => clients.map((ip) => `${ip}:${port}`);
        const first = await picked(0, "tcp", `10.96.0.${n}`, 80, from(41000));
        expect(await picked(1, "udp", hostIPs[1]!, 30000 + n, from(42000))).toEqual(first);
        expect(new Set(first).size).toBeGreaterThan(1);
      },
    );

    test("an invalid annotation gets an Event", async () => {
      const reported = async () =>
        (await api.list<coreV1.Event>(coreEvents)).items.map(
          (e) => `${e.involvedObject.name} ${e.reason}`,
        );
      await untilTrue(async () => (await reported()).length > 0);
      expect(new Set(await reported())).toEqual(new Set(["invalid InvalidLoadBalancing"]));
    });

    test("nft can list the table, as the periodic check does", async () => {
      expect(await hosts[0]!.in("node", "nft", "list", "table", "ip", "t")).toContain(
        "tcp . 30001 . 60 : 10.99.0.1",
      );
    });
  },
);
