// What becomes of open connections, UDP flows and session affinity when Services and the proxy change.
import { afterAll, beforeAll, expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, resource, services } from "../client/resources.ts";
import { readText, writeAtomic } from "../platform/files.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { ANSWER_TIMEOUT, TrafficAgent } from "../testing/traffic/agent.ts";
import type { FlowTarget } from "../testing/traffic/flows.ts";
import { eventually, until, untilTrue } from "../testing/until.ts";
import { Proxy as KubeProxy, type ProxyOptions } from "./mod.ts";
import { describeModes } from "./testing/modes.ts";
import { type Backend, service, slice, TestNode } from "./testing.ts";

const protocols = ["TCP", "UDP"] as const;
const portsAt = (port: number) =>
  protocols.map((protocol) => ({ name: protocol.toLowerCase(), protocol, port }));
const backends = ["10.99.0.10", "10.99.0.11", "10.99.0.12", "10.99.0.13"];
const clients = Array.from({ length: 12 }, (_, i) => `10.99.0.${100 + i}`);
const [A, B] = backends as [string, string];

describeModes("Open traffic", lacks("root", "ip", "nft", "conntrack"), (mode, test) => {
  const stack = new AsyncDisposableStack();
  const api = new MemoryApi();
  const serviceClient = resource(api, services, "default");
  const sliceClient = resource(api, endpointSlices, "default");
  let node: TestNode;
  let client: TrafficAgent;
  let proxy: InstanceType<typeof KubeProxy>;
  let sessionFile: string;

  async function start(options: Partial<ProxyOptions> = {}): Promise<void> {
    proxy = new KubeProxy({
      kubernetesVersion: DEFAULT_VERSION,
      mode,
      transport: api,
      nodeName: "n1",
      tableName: "open-traffic",
      podCidrs: [node.podCidr],
      serviceCidrs: ["10.96.0.0/16"],
      commandPrefix: node.prefix("node"),
      nftablesMinSyncPeriod: 1,
      sessionFile,
      ...options,
    });
    await proxy.start();
  }
  const syncs = (): string | undefined =>
    /^kubeproxy_sync_proxy_rules_duration_seconds_count .*/m.exec(proxy.metrics.text())?.[0];
  /** The second sync has all changes, and the third starts after its conntrack clean-up. */
  async function settled(): Promise<void> {
    await untilTrue(() => api.drained);
    for (let i = 0; i < 3; i++) {
      const before = syncs();
      const annotations = { touched: crypto.randomUUID() };
      await serviceClient.patch("sentinel", "merge", { metadata: { annotations } });
      await until("a sync", () => syncs() !== before, { details: () => proxy.notReady() });
    }
  }
  async function create(name: string, spec: Partial<coreV1.ServiceSpec>, ips = [A]): Promise<void> {
    const endpoints = ips.map((ip) => ({ ip, node: "n2" }));
    await sliceClient.create(slice(name, endpoints, portsAt(8080)));
    await serviceClient.create(service(name, { ports: portsAt(80), ...spec }));
    await settled();
  }
  async function change(name: string, spec: object, endpoints?: Backend[]): Promise<void> {
    await serviceClient.patch(name, "merge", { spec });
    if (endpoints)
      await sliceClient.patch(`${name}-1`, "merge", slice(name, endpoints, portsAt(8080)));
    await settled();
  }
  const at = (protocol: FlowTarget["protocol"], ip: string, port = 80) => ({ protocol, ip, port });
  const askOpen = (target: FlowTarget): Promise<string> =>
    client.call("ask", JSON.stringify(target), target, ANSWER_TIMEOUT);
  const askNew = (target: FlowTarget): Promise<string> =>
    client.call("askOnce", target, ANSWER_TIMEOUT);

  beforeAll(async () => {
    node = stack.use(await TestNode.make(2));
    const dir = stack.adopt(mkdtempSync(join(tmpdir(), "open-traffic-")), (path) =>
      rmSync(path, { recursive: true }),
    );
    sessionFile = join(dir, "sessions.json");
    const add = (ips: string[]) => ips.map((ip) => `ip address add ${ip}/24 dev eth0`).join(";");
    await node.in(0, "sh", "-ec", add(backends));
    await node.in(1, "sh", "-ec", add(clients));
    const agentIn = (where: number | "outside") =>
      stack.use(new TrafficAgent((command) => [...node.prefix(where), ...command]));
    const server = agentIn(0);
    client = agentIn(1);
    for (const ip of backends) await server.call("serve", ip, 8080, ip);
    await agentIn("outside").call("serve", "10.98.0.2", 80, "outside");
    await serviceClient.create(service("sentinel", { clusterIP: "None" }));
    await start();
    stack.defer(() => proxy.stop());
  });
  afterAll(() => stack.disposeAsync());

  const terminating = { ready: false, serving: true, terminating: true };
  const changes: [string, object, Backend[]][] = [
    ["it terminates", {}, [{ ip: A, node: "n2", ...terminating }, { ip: B }]],
    ["the policy becomes Local", { internalTrafficPolicy: "Local" }, [{ ip: A, node: "n2" }]],
  ];
  for (const [i, [what, spec, endpoints]] of changes.entries())
    test(`a UDP flow stays with a serving endpoint when ${what}`, async () => {
      const target = at("udp", `10.96.1.${i + 1}`);
      await create(`udp-${i}`, { clusterIP: target.ip });
      expect(await askOpen(target)).toBe(A);
      await change(`udp-${i}`, spec, endpoints);
      expect(await askOpen(target)).toBe(A);
      await change(`udp-${i}`, {}, [{ ip: A, ...terminating, serving: false }, { ip: B }]);
      expect(await askOpen(target)).toBe(B);
    });

  test("a UDP flow outlasts a change of its Service's port, but not its endpoint", async () => {
    const target = at("udp", "10.96.1.10");
    await create("moved", { clusterIP: target.ip });
    expect(await askOpen(target)).toBe(A);
    await change("moved", { ports: portsAt(81) });
    expect(await askOpen(target)).toBe(A);
    await change("moved", {}, [{ ip: B }]);
    expect(await node.in("node", "conntrack", "-L", "-d", target.ip)).not.toContain(`src=${A} `);
  });

  test("connections outlast their Service, whose addresses serve no new ones", async () => {
    const targets = [at("tcp", "10.96.2.1"), at("tcp", "10.98.0.2")];
    await create("deleted", { clusterIP: targets[0]!.ip, externalIPs: [targets[1]!.ip] });
    expect(await Promise.all(targets.map(askOpen))).toEqual([A, A]);
    await serviceClient.delete("deleted");
    await settled();
    expect(await Promise.all(targets.map(askOpen))).toEqual([A, A]);
    expect(await askNew(targets[0]!)).toMatch(/^E/);
    expect(await askNew(targets[1]!)).toBe("outside");
    for (const target of targets) await client.call("close", JSON.stringify(target));
    await eventually(async () => {
      await proxy.resync();
      expect(await node.in("node", "sh", "-c", "ip rule; ip route")).not.toMatch(/dport|\.96\.2\./);
    });
  });

  test("session affinity outlasts a change of its timeout, a restart and a crash", async () => {
    const timeout = (timeoutSeconds: number) => ({
      sessionAffinity: "ClientIP" as const,
      sessionAffinityConfig: { clientIP: { timeoutSeconds } },
    });
    const sessions = () =>
      Promise.all(clients.map((from) => askNew({ ...at("tcp", "10.96.3.1"), from })));
    await create("sticky", { clusterIP: "10.96.3.1", ...timeout(10_800) }, backends);
    const before = await sessions();
    expect(backends).toContainValues(before);
    await change("sticky", timeout(600));
    expect(await sessions()).toEqual(before);
    await proxy.stop();
    await serviceClient.patch("sticky", "merge", { spec: timeout(86_400) });
    await start();
    expect(await sessions()).toEqual(before);
    if (mode === "nftables") return;
    // A killed process leaves only what it has saved by itself.
    const saved = await until("a periodic save", () => {
      const text = readText(sessionFile);
      return text?.includes('"flows":{}') && text;
    });
    await proxy.stop();
    writeAtomic(sessionFile, saved);
    await start();
    expect(await sessions()).toEqual(before);
  });

  test("UDP flows outlast a restart, during which new connections wait", async () => {
    const flows = clients.map((from) => ({ ...at("udp", "10.96.4.1"), from }));
    await create("restarted", { clusterIP: "10.96.4.1" }, backends);
    const before = await Promise.all(flows.map(askOpen));
    expect(backends).toContainValues(before);
    await proxy.stop();
    const during = askNew(at("tcp", "10.96.4.1"));
    await start();
    expect(await Promise.all(flows.map(askOpen))).toEqual(before);
    expect(backends).toContain(await during);
  });

  test("a proxy restarts over a table with thousands of elements", async () => {
    for (let i = 1; i <= 4; i++) {
      const ports = portsAt(80).map((port) => ({ ...port, nodePort: 30_000 + i }));
      const spec = { type: "NodePort" as const, ports, externalIPs: [`10.96.6.${i}`] };
      await create(`large-${i}`, { ...spec, clusterIP: `10.96.5.${i}` }, backends);
    }
    await proxy.stop();
    await start();
    expect(backends).toContain(await askNew(at("tcp", "10.96.5.1")));
  });

  test("pod egress keeps its address once masquerading is switched off", async () => {
    await node.serve("outside", 7000, "outside");
    expect(await node.get(1, "10.98.0.2:7000")).toBe(`outside ${node.ip}`);
    await proxy.stop();
    await start({ masqueradeCidrs: [] });
    expect(await node.get(1, "10.98.0.2:7000")).toBe(`outside ${node.podIP(1)}`);
  });
});
