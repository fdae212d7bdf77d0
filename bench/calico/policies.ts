// Network policies on one node of a large cluster: the latency of a change, and the throughput cost
// of many rules.

import { Felix } from "../../src/calico/felix/mod.ts";
import { networkPolicies, pods } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { inNamespace } from "../../src/platform/linux/netns.ts";
import { nftablesGeneration } from "../../src/platform/linux/nft-generation.ts";
import { TestNode } from "../../src/proxy/testing.ts";
import { MemoryApi } from "../../src/testing/memory-api.ts";
import { unmet } from "../../src/testing/needs.ts";
import { type BenchOptions, NO_PEER, type Row, spread } from "../report.ts";

const POLICIES = 1000;
const ENDPOINTS = 10_000;
const NAMESPACES = 100;
/** The kubelet's default maxPods. */
const LOCAL = 110;

/** Milliseconds between changes. */
const PAUSE = 250;

const namespaceOf = (i: number) => `n${i % NAMESPACES}`;

const pod = (i: number, app = i % 10) => ({
  metadata: { name: `p${i}`, namespace: namespaceOf(i), labels: { app: `a${app}` } },
  spec: { nodeName: i < LOCAL ? "n1" : "n2", containers: [] },
  status: {
    phase: "Running",
    podIP: `10.${i < LOCAL ? 99 : 100}.${i >> 8}.${(i & 255) + (i < LOCAL ? 2 : 0)}`,
  },
});

/** Each policy selects a tenth of its namespace, and allows a tenth of another. */
const policy = (i: number, port: number) => ({
  metadata: { name: `q${i}`, namespace: namespaceOf(i) },
  spec: {
    podSelector: { matchLabels: { app: `a${Math.floor(i / NAMESPACES) % 10}` } },
    policyTypes: ["Ingress"],
    ingress: [
      {
        from: [
          {
            namespaceSelector: { matchLabels: { "projectcalico.org/name": namespaceOf(i + 1) } },
            podSelector: { matchLabels: { app: `a${i % 10}` } },
          },
        ],
        ports: [{ port }],
      },
    ],
  },
});

export async function startFelix(node: TestNode, api: ApiTransport): Promise<Felix> {
  const felix = new Felix({
    transport: api,
    nodeName: "n1",
    tableName: "felix-bench",
    podNetworks: [node.podCidr],
    // nsenter is the cheapest way to run nft in the node's namespace.
    commandPrefix: ["nsenter", `--net=/run/netns/${node.netns("node")}`, "--"],
  });
  await felix.start();
  return felix;
}

const applied = (felix: Felix) =>
  Number(
    /^felix_int_dataplane_apply_time_seconds_count (\d+)/m.exec(felix.metrics.text())?.[1] ?? 0,
  );

/** Milliseconds from a write until the last resulting change of the nftables generation. */
export async function untilApplied(
  node: TestNode,
  felix: Felix,
  write: () => Promise<unknown>,
): Promise<number> {
  // Let the previous change's conntrack scan finish.
  await Bun.sleep(PAUSE);
  const generation = () =>
    inNamespace("net", `/run/netns/${node.netns("node")}`, nftablesGeneration);
  const before = applied(felix);
  let [seen, changed] = [generation(), 0];
  const startedAt = performance.now();
  await write();
  while (applied(felix) === before) {
    await Bun.sleep(1);
    const now = generation();
    if (now !== seen) changed = performance.now();
    seen = now;
  }
  return changed - startedAt;
}

async function latency(rounds: number): Promise<Row[]> {
  await using node = await TestNode.make(0);
  const api = new MemoryApi();
  for (let i = 0; i < ENDPOINTS; i++)
    await api.create({ ...pods, namespace: namespaceOf(i) }, pod(i));
  for (let i = 0; i < POLICIES; i++)
    await api.create({ ...networkPolicies, namespace: namespaceOf(i) }, policy(i, 80));
  const felix = await startFelix(node, api);
  const [policyTimes, labelTimes]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    // Pick the policy that selects this round's pod. Most others select no local pod.
    const i = round + NAMESPACES * (round % 10);
    const target = { ...networkPolicies, namespace: namespaceOf(i), name: `q${i}` };
    policyTimes.push(
      await untilApplied(node, felix, () => api.update(target, policy(i, 1000 + round))),
    );
    // Relabel a local pod, so that its set of policies changes.
    const changed = { ...pods, namespace: namespaceOf(round), name: `p${round}` };
    labelTimes.push(
      await untilApplied(node, felix, () => api.update(changed, pod(round, (round + 1) % 10))),
    );
  }
  await felix.stop();
  const row = (metric: string, times: number[]): Row => ({
    name: "calico",
    metric,
    unit: "ms",
    ours: spread(times),
    ...NO_PEER,
    aim: "at most 50",
  });
  return [
    row(`policy change to kernel, ${POLICIES} policies × ${ENDPOINTS} endpoints`, policyTimes),
    row("label change to kernel, the same", labelTimes),
  ];
}

/** Gbit/s of one TCP stream between two pods. */
async function stream(node: TestNode, seconds: number): Promise<number> {
  const server = Bun.spawn([...node.prefix(0), "iperf3", "-s", "-1", "--forceflush"], {
    stdout: "pipe",
    stderr: "ignore",
  });
  await server.stdout.getReader().read();
  const out = await node.in(1, "iperf3", "-c", node.podIP(0), "-t", String(seconds), "-J");
  await server.exited;
  return (
    (JSON.parse(out) as { end: { sum_received: { bits_per_second: number } } }).end.sum_received
      .bits_per_second / 1e9
  );
}

async function throughput(rounds: number, seconds: number): Promise<Row[]> {
  await using node = await TestNode.make(2);
  const api = new MemoryApi();
  const inDefault = { namespace: "default" };
  for (const i of [0, 1])
    await api.create(
      { ...pods, ...inDefault },
      {
        metadata: { name: `p${i}`, labels: {} },
        spec: { nodeName: "n1", containers: [] },
        status: { podIP: node.podIP(i) },
      },
    );
  const [ours, without]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    without.push(await stream(node, seconds));
    const felix = await startFelix(node, api);
    // Only the last policy allows the stream.
    const port = (i: number) => (i === POLICIES - 1 ? 5201 : 10_000 + i);
    for (let i = 0; i < POLICIES; i++)
      await api.create(
        { ...networkPolicies, ...inDefault },
        {
          metadata: { name: `q${String(i).padStart(4, "0")}` },
          spec: {
            podSelector: {},
            policyTypes: ["Ingress"],
            ingress: [{ ports: [{ port: port(i) }] }],
          },
        },
      );
    while (!api.drained || felix.notReady()) await Bun.sleep(5);
    await node.in(
      "node",
      "sh",
      "-c",
      "until nft list table ip felix-bench 2>/dev/null | grep -q 'dport 5201'; do sleep 0.05; done",
    );
    ours.push(await stream(node, seconds));
    for (const { metadata } of (
      await api.list<{ metadata: { name: string } }>({ ...networkPolicies, ...inDefault })
    ).items)
      await api.delete({ ...networkPolicies, ...inDefault, name: metadata.name });
    await node.in(
      "node",
      "sh",
      "-c",
      "while nft list table ip felix-bench >/dev/null 2>&1; do sleep 0.05; done",
    );
    await felix.stop();
  }
  const peerValue = spread(without).median;
  return [
    {
      name: "calico",
      metric: `one TCP stream through ${POLICIES} rules`,
      unit: "Gbit/s",
      ours: spread(ours),
      peer: "no policies",
      peerValue,
      ratio: spread(ours).median / peerValue,
      aim: "as without policies",
    },
  ];
}

export async function policies({ quick }: BenchOptions): Promise<Row[]> {
  const reason = unmet("root", "ip", "nft", "conntrack", "iperf3");
  if (reason) throw new Error(`the benchmark of policies ${reason}`);
  return [...(await latency(quick ? 10 : 50)), ...(await throughput(quick ? 1 : 3, quick ? 2 : 5))];
}
