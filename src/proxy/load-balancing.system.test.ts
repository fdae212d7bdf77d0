// Two hosts with the same Services: the kernel of each must pick the same endpoint for a flow.
import { afterAll, beforeAll, expect } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { coreEvents, endpointSlices, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { untilTrue } from "../testing/until.ts";
import { Proxy as KubeProxy } from "./mod.ts";
import { LOAD_BALANCING_ANNOTATION } from "./settings.ts";
import { describeModes } from "./testing/modes.ts";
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

const ASK_ENDPOINTS = `use Socket; my ($protocol, $ip, $port, @sources) = @ARGV; alarm 60;
  for (@sources) {
    my ($from, $from_port) = split /:/;
    socket(my $s, AF_INET, $protocol eq "tcp" ? SOCK_STREAM : SOCK_DGRAM, 0) or die $!;
    setsockopt($s, SOL_SOCKET, SO_REUSEADDR, 1);
    bind($s, sockaddr_in($from_port, inet_aton($from))) or die $!;
    connect($s, sockaddr_in($port, inet_aton($ip))) or die $!;
    send($s, "?", 0) if $protocol eq "udp";
    sysread($s, my $answer, 100) or die $!;
    print "$answer ";
    # A reset frees the port for the next test at once.
    setsockopt($s, SOL_SOCKET, SO_LINGER, pack("ii", 1, 0));
  }`;

/** Each endpoint answers with its address. */
const SERVE_ENDPOINTS = `for (const hostname of ${JSON.stringify(backends)}) {
    Bun.listen({ hostname, port: 80, socket: { open: (s) => void s.write(hostname), data() {} } });
    await Bun.udpSocket({ hostname, port: 80, socket: { data: (s, _, p, a) => s.send(hostname, p, a) } });
  }`;

describeModes(
  "Consistent hashing on two hosts",
  lacks("root", "ip", "nft", "conntrack", "perl"),
  (mode, test) => {
    const api = new MemoryApi();
    const hosts: TestNode[] = [];
    const proxies: InstanceType<typeof KubeProxy>[] = [];

    async function create(
      name: string,
      n: number,
      balancing?: string,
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
      if (balancing) base.metadata.annotations = { [LOAD_BALANCING_ANNOTATION]: balancing };
      await api.create({ ...services, ...inDefault }, base);
      const endpoints = backends.map((ip) => ({ ip }));
      await api.create({ ...endpointSlices, ...inDefault }, slice(name, endpoints, ports));
    }

    /** The endpoint that answers a flow from each source. */
    const answered: typeof tracked = async (host, protocol, ip, port, sources) => {
      const flows = ["-e", ASK_ENDPOINTS, protocol, ip, String(port), ...sources];
      return (await hosts[host]!.in("outside", "perl", ...flows)).trim().split(" ");
    };
    const picked = mode === "nftables" ? tracked : answered;

    /** The endpoint that the host's kernel picks for a flow from each source. */
    async function tracked(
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
        if (nodeName === "n2")
          await host.in("node", "ip", "addr", "add", `${hostIPs[1]}/24`, "dev", "up0");
        if (mode === "userspace") {
          await host.in("node", "ip", "route", "add", "local", "10.99.0.8/29", "dev", "lo");
          await host.start("node", SERVE_ENDPOINTS);
        }
        proxies.push(
          new KubeProxy({
            kubernetesVersion: DEFAULT_VERSION,
            mode,
            transport: api,
            nodeName,
            tableName: "t",
            podCidrs: [host.podCidr],
            commandPrefix: host.prefix("node"),
          }),
        );
        await proxies.at(-1)!.start();
      }
    });
    afterAll(async () => {
      await Promise.all(proxies.map((proxy) => proxy.stop()));
      await Promise.all(hosts.map((host) => host[Symbol.asyncDispose]()));
    });

    const oneClient = Array.from({ length: TRIES }, (_, i) => `${clients[0]}:${40000 + 2 * i}`);

    for (const protocol of ["tcp", "udp"])
      test(`a node port sends a ${protocol} flow to the same endpoint on both, and one client to all endpoints`, async () => {
        const first = await picked(0, protocol, hostIPs[0]!, 30001, oneClient);
        expect(await picked(1, protocol, hostIPs[1]!, 30001, oneClient)).toEqual(first);
        expect(new Set(first)).toEqual(new Set(backends));
      });

    test("flow-hash picks the same endpoint at the cluster IP, the external IP and the node port", async () => {
      const first = await picked(0, "tcp", "10.96.0.2", 80, oneClient);
      expect(await picked(1, "tcp", "192.0.2.2", 80, oneClient)).toEqual(first);
      expect(await picked(1, "tcp", hostIPs[1]!, 30002, oneClient)).toEqual(first);
      expect(new Set(first)).toEqual(new Set(backends));
    });

    for (const n of [3, 4])
      test(`client-hash sends a client to one endpoint, whatever the host, protocol and port (Service ${n})`, async () => {
        const from = (port: number) => clients.map((ip) => `${ip}:${port}`);
        const first = await picked(0, "tcp", `10.96.0.${n}`, 80, from(41000));
        expect(await picked(1, "udp", hostIPs[1]!, 30000 + n, from(42000))).toEqual(first);
        expect(new Set(first).size).toBeGreaterThan(1);
      });

    test("an invalid annotation gets an Event", async () => {
      const reported = async () =>
        (await api.list<coreV1.Event>(coreEvents)).items
          .filter((e) => e.type === "Warning")
          .map((e) => `${e.involvedObject.name} ${e.reason}`);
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
