// A deny list of 100,000 CIDRs: how long programming all of them takes, and how long changing one
// takes.
import { Felix } from "../../src/calico/felix/mod.ts";
import { policyDefinitions } from "../../src/calico/resources/policies.ts";
import { builtin, type Collection, collection, pods } from "../../src/client/resources.ts";
import { run } from "../../src/platform/process.ts";
import { TestNode } from "../../src/proxy/testing.ts";
import { MemoryApi } from "../../src/testing/memory-api.ts";
import { unmet } from "../../src/testing/needs.ts";
import { titleWithVersion } from "../peers.ts";
import { type BenchOptions, type Row, type Spread, spread } from "../report.ts";

const NETWORKS = 100_000;
/** An object holds no more than 1.5 MiB. */
const SETS = 20;
const PER_SET = NETWORKS / SETS;

const collectionOf = (plural: string, kind: string): Collection =>
  collection("projectcalico.org", "v3", plural, kind, "Cluster");
const sets = collectionOf("globalnetworksets", "GlobalNetworkSet");
const policies = collectionOf("globalnetworkpolicies", "GlobalNetworkPolicy");

/** No two CIDRs are adjacent, so that an interval set cannot merge them. */
const network = (i: number) => `${20 + (i >> 15)}.${(i >> 7) & 255}.${(i & 127) * 2}.0/24`;
const nets = (set: number) => Array.from({ length: PER_SET }, (_, i) => network(set * PER_SET + i));

const policy = {
  metadata: { name: "unwanted" },
  spec: {
    selector: "all()",
    types: ["Ingress"],
    ingress: [{ action: "Deny", source: { selector: "role == 'unwanted'" } }, { action: "Allow" }],
  },
};

async function cluster(node: TestNode): Promise<MemoryApi> {
  const api = new MemoryApi();
  const status = { conditions: [{ type: "Established", status: "True" }] };
  for (const definition of policyDefinitions)
    await api.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), {
      ...definition,
      status,
    });
  const pod = { spec: { nodeName: "n1", containers: [] }, status: { podIP: node.podIP(0) } };
  await api.create({ ...pods, namespace: "default" }, { metadata: { name: "p" }, ...pod });
  for (let i = 0; i < SETS; i++)
    await api.create(sets, {
      metadata: { name: `s${i}`, labels: { role: "unwanted" } },
      spec: { nets: nets(i) },
    });
  return api;
}

/** Whether the kernel's set has a network. */
const has = async (node: TestNode, address: string): Promise<boolean> => {
  const { stdout } = await run([
    ...node.prefix("node"),
    "nft",
    "-j",
    "list",
    "sets",
    "table",
    "ip",
    "sets-bench",
  ]);
  return stdout.includes(address.split("/")[0]!);
};

interface Figures {
  all: number;
  one: number;
  /** The same operations with plain nft. */
  allPlain: number;
  onePlain: number;
}

async function once(): Promise<Figures> {
  await using node = await TestNode.make(1);
  const api = await cluster(node);
  const felix = new Felix({
    transport: api,
    nodeName: "n1",
    tableName: "sets-bench",
    podNetworks: [node.podCidr],
    commandPrefix: ["nsenter", `--net=/run/netns/${node.netns("node")}`, "--"],
  });
  await felix.start();
  const applied = () =>
    Number(
      /^felix_int_dataplane_apply_time_seconds_count (\d+)/m.exec(felix.metrics.text())?.[1] ?? 0,
    );
  const untilApplied = async (write: () => Promise<unknown>) => {
    const [before, startedAt] = [applied(), performance.now()];
    await write();
    while (applied() === before) await new Promise((resolve) => setImmediate(resolve));
    return performance.now() - startedAt;
  };
  const all = await untilApplied(() => api.create(policies, policy));
  if (!(await has(node, network(NETWORKS - 1))))
    throw new Error("the kernel lacks networks of the sets");
  // Let follow-up work, such as the conntrack scan, finish before the next measurement.
  await Bun.sleep(1000);
  const one = await untilApplied(() =>
    api.update(
      { ...sets, name: "s0" },
      {
        metadata: { name: "s0", labels: { role: "unwanted" } },
        spec: { nets: [...nets(0).slice(1), "203.0.113.0/24"] },
      },
    ),
  );
  await felix.stop();
  // The same networks by nft alone.
  const elements = Array.from({ length: NETWORKS }, (_, i) => network(i)).join(", ");
  const script = `add table ip plain\nadd set ip plain s { type ipv4_addr; flags interval; }\nadd element ip plain s { ${elements} }\n`;
  const timed = async (input: string) => {
    const startedAt = performance.now();
    const { code, stderr } = await run([...node.prefix("node"), "nft", "-f", "-"], { input });
    if (code !== 0) throw new Error(stderr);
    return performance.now() - startedAt;
  };
  return {
    all,
    one,
    allPlain: await timed(script),
    onePlain: await timed("add element ip plain s { 203.0.113.0/24 }\n"),
  };
}

export async function networkSets({ quick }: BenchOptions): Promise<Row[]> {
  const reason = unmet("root", "ip", "nft", "conntrack");
  if (reason) throw new Error(`the benchmark of network sets ${reason}`);
  const rounds: Figures[] = [];
  for (let i = 0; i < (quick ? 1 : 3); i++) rounds.push(await once());
  const of = (key: keyof Figures) => spread(rounds.map((r) => r[key]));
  const row = (metric: string, ours: Spread, peer: Spread): Row => ({
    name: "calico",
    metric,
    unit: "ms",
    ours,
    peer: `${titleWithVersion("nft", ["nft", "--version"])} alone`,
    peerValue: peer.median,
    ratio: ours.median / peer.median,
    aim: "at most 2×",
  });
  return [
    row(`${NETWORKS} networks of a policy to the kernel`, of("all"), of("allPlain")),
    row("a change of one of them", of("one"), of("onePlain")),
  ];
}
