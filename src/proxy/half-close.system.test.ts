import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, services } from "../client/resources.ts";
import { prefixWithout } from "../network/testing.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { Proxy as KubeProxy, type ProxyOptions } from "./mod.ts";
import { service, slice, TestNode } from "./testing.ts";

const CLOSE_WAIT = "net/netfilter/nf_conntrack_tcp_timeout_close_wait";

describe.skipIf(lacks("root", "ip", "nft", "conntrack"))("a half-closed connection", () => {
  const api = new MemoryApi();
  let node: TestNode;
  let nextPort = 20_000;

  beforeAll(async () => {
    node = await TestNode.make(2);
    const silent = `require("net").createServer({ allowHalfOpen: true }, (s) => s.resume()).listen(8080, "::")`;
    await Promise.all(([0, "node", "outside"] as const).map((where) => node.start(where, silent)));
    const port = { name: "tcp", port: 8080, protocol: "TCP" as const };
    for (const [name, clusterIP, ip] of [
      ["v4", "10.96.0.10", node.podIP(0)],
      ["v6", "fd96::10", node.podIPv6(0)],
      ["host", "10.96.0.11", node.ip],
    ] as const) {
      await api.create(
        { ...services, namespace: "default" },
        service(name, { clusterIP, ports: [port] }),
      );
      await api.create({ ...endpointSlices, namespace: "default" }, slice(name, [{ ip }], [port]));
    }
  });
  afterAll(() => node?.[Symbol.asyncDispose]());

  async function startProxy(options: Partial<ProxyOptions> = {}): Promise<AsyncDisposable> {
    node.sysctl(CLOSE_WAIT, "60");
    const proxy = new KubeProxy({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      nodeName: "n1",
      tableName: "t",
      podCidrs: [node.podCidr, node.podCidrV6],
      commandPrefix: node.prefix("node"),
      setSysctl: (key, value) => node.sysctl(key, value),
      ...options,
    });
    await proxy.start();
    return { [Symbol.asyncDispose]: () => proxy.stop() };
  }

  /** The minutes for which the node keeps a connection whose client has closed its sending side. */
  async function minutesKept(from: number | "node" | "outside", host: string): Promise<number> {
    const localPort = nextPort++;
    const options = JSON.stringify({ host, port: 8080, localPort, allowHalfOpen: true });
    const client = await node.start(from, `require("net").connect(${options}).end("request")`);
    const family = host.includes(":") ? "ipv6" : "ipv4";
    const list = ["conntrack", "-L", "-f", family, "-p", "tcp", "--sport", String(localPort)];
    const seconds = await until(
      "the state CLOSE_WAIT",
      async () => /(\d+) CLOSE_WAIT/.exec(await node.in("node", ...list))?.[1],
    );
    client.kill();
    return Math.ceil(Number(seconds) / 60);
  }

  const machineTimeout = async (): Promise<number> =>
    Number(await node.in("node", "cat", `/proc/sys/${CLOSE_WAIT}`));

  test("of a pod or a Service lasts an hour, and the machine's own a minute", async () => {
    await using _ = await startProxy();
    expect({
      podToService: await minutesKept(1, "10.96.0.10"),
      podToServiceV6: await minutesKept(1, "fd96::10"),
      podToOutside: await minutesKept(1, "10.98.0.2"),
      outsideToHostNetworkService: await minutesKept("outside", "10.96.0.11"),
      outsideToMachine: await minutesKept("outside", node.ip),
    }).toEqual({
      podToService: 60,
      podToServiceV6: 60,
      podToOutside: 60,
      outsideToHostNetworkService: 60,
      outsideToMachine: 1,
    });
    expect(await machineTimeout()).toBe(60);
  });

  test("lasts an hour on a kernel without timeout policies, by the machine's setting", async () => {
    const commandPrefix = [...node.prefix("node"), ...prefixWithout(["ct timeout"])];
    await using _ = await startProxy({ commandPrefix });
    expect(await minutesKept(1, "10.96.0.10")).toBe(60);
    expect(await machineTimeout()).toBe(3600);
  });

  test.each([
    [0, 1],
    [180_000, 3],
  ])("with --conntrack-tcp-timeout-close-wait of %d ms lasts %d min", async (ms, minutes) => {
    await using _ = await startProxy({ conntrackTcpTimeoutCloseWait: ms });
    expect(await minutesKept(1, "10.96.0.10")).toBe(minutes);
  });
});
