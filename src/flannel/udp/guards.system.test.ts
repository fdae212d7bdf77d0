// How the udp backend handles undeliverable and unexpected packets.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hosts, lacks } from "../../testing/needs.ts";
import { until, untilTrue } from "../../testing/until.ts";
import { connect, dualStack, type TestHost, TestNetwork } from "../testing.ts";
import { buildPacket, type Packet, udp as udpContent } from "./testing/packets.ts";
import { startBackend } from "./testing/process.ts";
import { Udp } from "./udp.ts";

describe.skipIf(lacks(...hosts, "bash"))("the udp backend", () => {
  let network: TestNetwork;
  let hosts: readonly TestHost[];
  let backends: Udp[] = [];
  const dir = mkdtempSync(join(tmpdir(), "kubun-udp-"));
  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 0]);
    hosts = network.hosts;
    const config = dualStack({ type: "udp" as const, port: 8285 });
    backends = hosts.map(
      ({ external, ip, netns }) => new Udp({ config, external, ip, namespace: netns }),
    );
    await (await connect(hosts, ({ n }) => backends[n - 1]!)).apply();
  });
  afterAll(async () => {
    for (const backend of backends) await backend.stop();
    await TestNetwork.disposeAll();
    rmSync(dir, { recursive: true });
  });

  /** Reads one of a host's metrics. */
  const metric = (host: number, name: string) => {
    const line = backends[host]!.metrics()
      .split("\n")
      .find((l) => l.startsWith(`flannel_udp_${name} `));
    return Number(line?.split(" ").at(-1));
  };
  const dropped = (host: number, direction: string, reason: string) =>
    metric(host, `dropped_packets_total{direction="${direction}",reason="${reason}"}`);

  test("drops and counts malformed packets, spoofed sources and foreign destinations", async () => {
    const inner = (changes: Partial<Packet>) =>
      buildPacket({
        v6: false,
        source: Uint8Array.of(10, 244, 2, 10),
        destination: Uint8Array.of(10, 244, 1, 10),
        protocol: 17,
        hops: 64,
        fragment: 0x4000,
        id: 0,
        options: 0,
        content: udpContent(1, Buffer.from("hello")),
        ...changes,
      });
    const corrupted = inner({});
    corrupted[12]! ^= 1;
    const cases: [reason: string, datagram: Uint8Array][] = [
      ["malformed", Buffer.from("garbage")],
      ["malformed", Buffer.from("GET / HTTP/1.1\r\nHost: 10.9.0.1:8285\r\n\r\n")],
      ["malformed", inner({}).subarray(0, 30)],
      ["checksum", corrupted],
      ["foreign_source", inner({ source: Uint8Array.of(10, 244, 3, 10) })],
      ["unknown_source", inner({ source: Uint8Array.of(10, 244, 200, 10) })],
      ["unknown_source", inner({ source: Uint8Array.of(10, 244, 1, 10) })],
      ["unknown_source", inner({ source: Uint8Array.of(10, 9, 0, 2) })],
      ["foreign_destination", inner({ destination: Uint8Array.of(10, 244, 3, 10) })],
      ["foreign_destination", inner({ destination: Uint8Array.of(10, 9, 0, 1) })],
      ["ttl_exceeded", inner({ hops: 1 })],
    ];
    const passed = metric(0, 'packets_total{direction="received"}');
    for (const [i, [reason, datagram]] of cases.entries()) {
      const before = dropped(0, "received", reason);
      writeFileSync(join(dir, "datagram"), datagram);
      await hosts[1]!.run("bash", "-c", `cat ${dir}/datagram > /dev/udp/${hosts[0]!.address}/8285`);
      await until(
        `packet ${i} to be dropped as ${reason}`,
        () => dropped(0, "received", reason) === before + 1,
      );
    }
    expect(metric(0, 'packets_total{direction="received"}')).toBe(passed);
    expect(await hosts[1]!.getsReply(hosts[0]!)).toBe(true);
  });

  test("decrements the TTL on both hosts, and sends Time Exceeded", async () => {
    const trace = await hosts[0]!.runInPod(
      "busybox",
      "traceroute",
      "-n",
      "-q",
      "1",
      "-w",
      "20",
      "10.244.2.10",
    );
    const hops = trace
      .split("\n")
      .slice(0, -1)
      .map((line) => line.trim().split(/ +/)[1]);
    expect(hops.filter((hop) => hop !== "to")).toEqual([
      "10.244.1.1",
      "10.244.1.0",
      "10.244.2.0",
      "10.244.2.0",
      "10.244.2.10",
    ]);
  });

  test("sends Destination Unreachable for an unleased subnet", async () => {
    const before = dropped(0, "sent", "no_route");
    // Use traceroute, because Linux ignores an ICMP error that arrives while connect(2) still locks
    // the socket.
    const trace = await hosts[0]!.runInPod(
      "busybox",
      "traceroute",
      "-n",
      "-q",
      "1",
      "-w",
      "20",
      "10.244.200.2",
    );
    expect(trace.trim().split("\n").at(-1)).toMatch(/^ 2 +10\.244\.1\.0 .* !N$/);
    await untilTrue(() => dropped(0, "sent", "no_route") > before);
    const { stderr } = Bun.spawnSync([
      "nsenter",
      `--net=${hosts[0]!.podNetns}`,
      "bash",
      "-c",
      "exec 3<>/dev/tcp/10.244.200.2/80",
    ]);
    expect(stderr.toString()).toContain("unreachable");
  });

  test("reports the MTU to pods if the device accepts larger packets", async () => {
    writeFileSync(join(dir, "file"), Buffer.alloc(1 << 20, 7));
    const server = Bun.spawn([
      "nsenter",
      `--net=${hosts[0]!.podNetns}`,
      "busybox",
      "httpd",
      "-f",
      "-p",
      "80",
      "-h",
      dir,
    ]);
    try {
      await hosts[0]!.run("ip", "link", "set", "flannel0", "mtu", "9000");
      const load = "until busybox wget -qO- http://10.244.1.10/file; do :; done | busybox wc -c";
      expect((await hosts[1]!.runInPod("sh", "-c", load)).trim()).toBe(String(1 << 20));
      expect(dropped(0, "sent", "too_big")).toBeGreaterThan(0);
    } finally {
      server.kill();
      await hosts[0]!.run("ip", "link", "set", "flannel0", "mtu", "1472");
    }
  });

  test("fragments datagrams if the path MTU is below the interface's", async () => {
    const [a, b] = hosts as [TestHost, TestHost];
    writeFileSync(join(dir, "file"), Buffer.alloc(1 << 20, 7));
    const server = Bun.spawn([
      "nsenter",
      `--net=${a.podNetns}`,
      "busybox",
      "httpd",
      "-f",
      "-p",
      "80",
      "-h",
      dir,
    ]);
    const failed = dropped(0, "sent", "send_failed");
    try {
      await a.run("ip", "route", "add", b.address, "dev", "eth0", "mtu", "1300");
      const load = "until busybox wget -qO- http://10.244.1.10/file; do :; done | busybox wc -c";
      expect((await b.runInPod("sh", "-c", load)).trim()).toBe(String(1 << 20));
      expect(dropped(0, "sent", "send_failed")).toBe(failed);
    } finally {
      server.kill();
      await a.run("ip", "route", "delete", b.address);
    }
  });

  test("reports a conflicting port or device, and recovers its device", async () => {
    const { external, ip, netns, subnets } = hosts[0]!;
    const join = (device: string) =>
      new Udp({
        config: dualStack({ type: "udp" as const, port: 8285 }),
        external,
        ip,
        namespace: netns,
        device,
      })
        .configure({ ...subnets, attributes: backends[0]!.attributes })
        .catch((error: Error) => error.message);
    expect(await join("flannel9")).toBe("UDP port 8285 is in use by another program");
    expect(await join("flannel0")).toBe(
      "device flannel0 already exists and is in use by another process",
    );
    expect(await hosts[0]!.run("ip", "-br", "link")).not.toContain("flannel9");
  });

  test("leaves no device when its process is killed, and pods' packets stay on the host", async () => {
    const [host] = hosts as [TestHost];
    await backends[0]!.stop();
    const other = await startBackend(host, "all");
    expect(await host.getsReply(hosts[1]!)).toBe(true);
    other.kill("SIGKILL");
    await other.exited;
    expect(
      await host.run(
        "sh",
        "-c",
        "ip -br link; ip route show 10.244.2.10; ip route get 10.244.2.10 2>&1 || true",
      ),
    ).not.toContain("flannel0");
    expect(await host.run("ip", "route", "show", "root", "10.244.0.0/16")).toContain("blackhole");
    const again = await startBackend(host, "all");
    expect(await host.getsReply(hosts[1]!)).toBe(true);
    await again.stdin.end();
    await again.exited;
  });
});
