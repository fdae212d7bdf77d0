import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hosts, lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { connect, dualStack, type TestHost, TestNetwork } from "../testing.ts";
import { type Offload, Udp } from "./udp.ts";

describe.skipIf(lacks(...hosts))("udp", () => {
  let network: TestNetwork;
  let hosts: readonly TestHost[];
  const backends: Udp[] = [];
  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 1]);
    hosts = network.hosts;
  });
  afterAll(async () => {
    for (const backend of backends) await backend.stop();
    await TestNetwork.disposeAll();
  });

  const config = dualStack({ type: "udp" as const, port: 8285 });
  /** @param offload Each host's offload mode. */
  const udp = async (...offload: Offload[]) => {
    for (const backend of backends.splice(0)) await backend.stop();
    const connected = await connect(hosts, ({ external, ip, netns, n }) => {
      const backend = new Udp({
        config,
        external,
        ip,
        namespace: netns,
        offload: offload[n - 1] ?? "all",
      });
      backends.push(backend);
      return backend;
    });
    await connected.apply();
    return connected;
  };
  const pairs = () =>
    hosts.flatMap((a) => hosts.filter((b) => a !== b).map((b) => [a, b] as const));
  const reached = () =>
    Promise.all(pairs().flatMap(([a, b]) => [a.getsReply(b), a.getsReply(b, 6)]));

  test("pods of three hosts reach each other over both families, and a second sync changes nothing", async () => {
    const { apply } = await udp();
    expect(await reached()).toEqual(Array(12).fill(true));
    expect(await apply()).toEqual([[], [], []]);
  });

  test("a packet that arrives before the peers are known waits for them", async () => {
    await udp();
    for (const backend of backends.splice(0)) await backend.stop();
    const { apply } = await connect(hosts, ({ external, ip, netns }) => {
      backends.push(new Udp({ config, external, ip, namespace: netns }));
      return backends.at(-1)!;
    });
    const sent = () => hosts[0]!.runInPod("grep", "^Icmp: [0-9]", "/proc/net/snmp");
    const before = await sent();
    const ping = hosts[0]!.runInPod("busybox", "ping", "-c", "1", "-W", "20", "10.244.2.10");
    await until("the ping", async () => (await sent()) !== before);
    await apply();
    expect(await ping).toContain("1 packets received");
  });

  test("the workers use no CPU once a burst of packets has ended", async () => {
    await udp();
    await hosts[0]!.runInPod("busybox", "ping", "-A", "-q", "-c", "200", "10.244.2.10");
    const read = (thread: string, file: string) =>
      readFileSync(`/proc/self/task/${thread}/${file}`, "utf8");
    const areAsleep = async (): Promise<boolean> => {
      const workers = readdirSync("/proc/self/task").filter(
        (thread) => read(thread, "comm") === "flannel-udp\n",
      );
      // A thread that polls is runnable, and one that wakes on a timer counts a context switch.
      const states = () =>
        workers.map((thread) =>
          read(thread, "status")
            .match(/^(State|\w+_ctxt_switches):.*/gm)!
            .join(),
        );
      const before = states();
      await Bun.sleep(100);
      return (
        workers.length >= 3 &&
        states().every((state, i) => state.includes("sleeping") && state === before[i])
      );
    };
    // A thread can exit between the listing and the read.
    const isGone = (error: unknown): boolean => /ENOENT|ESRCH/.test(String(error));
    await until("all three workers to stay asleep", areAsleep, { isRetriable: isGone });
  });

  test("kernel state that another program removed or changed is restored", async () => {
    const { apply } = await udp();
    const [host] = hosts as [TestHost];
    const faults: Record<string, string> = {
      "the route": "ip route delete 10.244.0.0/16 dev flannel0",
      "a route with the wrong next hop":
        "ip route replace 10.244.0.0/16 via 10.9.0.254; ip -6 route replace fd44::/16 via fd09::fe",
      "a route of an earlier backend": "ip route add 10.244.2.0/24 via 10.9.0.254 protocol 107",
      "the addresses": "ip address flush dev flannel0 scope global",
      "the device, which is down": "ip link set flannel0 down",
      "its size": "ip link set flannel0 mtu 1200",
      "the device": "ip link delete flannel0",
    };
    const outcome: Record<string, unknown> = {};
    for (const [what, script] of Object.entries(faults)) {
      await host.run("sh", "-c", script);
      const [done, ...others] = await apply();
      outcome[what] = [
        done!.length > 0,
        others,
        await apply(),
        await host.getsReply(hosts[1]!),
        await host.getsReply(hosts[2]!, 6),
      ];
    }
    expect(outcome).toEqual(
      Object.fromEntries(
        Object.keys(faults).map((what) => [what, [true, [[], []], [[], [], []], true, true]]),
      ),
    );
  });

  test("a stream arrives as it was sent, whichever of the hosts has offload", async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-udp-"));
    // The content must not repeat at packet boundaries.
    const content = Buffer.from(
      Uint32Array.from({ length: 1 << 19 }, (_, i) => Math.imul(i, 2_654_435_761)).buffer,
    );
    writeFileSync(join(dir, "file"), content);
    const sum = new Bun.CryptoHasher("md5").update(content).digest("hex");
    const serve = ({ podNetns }: TestHost) =>
      Bun.spawn(
        ["nsenter", `--net=${podNetns}`, "busybox", "httpd", "-f", "-p", "[::]:80", "-h", dir],
        {
          stdio: ["ignore", "ignore", "inherit"],
        },
      );
    const servers = hosts.slice(0, 2).map(serve);
    try {
      for (const offload of [
        ["all", "all"],
        ["all", "none"],
        ["device", "all"],
        ["none", "device"],
        ["none", "none"],
      ] as const) {
        await udp(...offload);
        const load = (host: TestHost, address: string) =>
          host.runInPod(
            "sh",
            "-c",
            `until busybox wget -qO- http://${address}/file; do :; done | busybox md5sum`,
          );
        const loaded = [
          await load(hosts[0]!, "10.244.2.10"),
          await load(hosts[1]!, "[fd44:1::10]"),
        ];
        expect([offload, ...loaded.map((line) => line.split(" ")[0])]).toEqual([offload, sum, sum]);
      }
    } finally {
      for (const server of servers) server.kill();
      rmSync(dir, { recursive: true });
    }
  });
});
