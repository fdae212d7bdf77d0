// The store beside etcd, and beside an earlier kubun with `--baseline`: each alone on one CPU and the
// load on another, then with all CPUs, one run of each in turn. All fsync their writes, on the same
// file system.
import { randomBytes } from "node:crypto";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { connect, createClient } from "../src/rpc/client.ts";
import { KV } from "../src/rpc/gen/etcd/rpc_pb.ts";
import { executable } from "../src/testing/executable.ts";
import { baselineExecutable } from "./baseline.ts";
import { type Figure, rowsBesidePeers } from "./lines.ts";
import { findPeer } from "./peers.ts";
import { cpuSecondsOf, memoryOf, settledMemory } from "./processes.ts";
import { type BenchOptions, type Row, runGroups } from "./report.ts";
import { get, getSerializable, keyOf, put, txn } from "./store/frames.ts";
import { type LoadResult, load, noH2load } from "./store/h2load.ts";
import { Cluster, type Cpus, type Program } from "./store/servers.ts";
import type { WatchResult } from "./store/watchers.ts";

const KEYS = 10_000;
const PUT_PATH = "/etcdserverpb.KV/Put";
const GET_PATH = "/etcdserverpb.KV/Range";

function log(text: string): void {
  console.error(`  ${text}`);
}

async function kv<T>(
  cluster: Cluster,
  run: (client: ReturnType<typeof createClient<typeof KV>>) => Promise<T>,
): Promise<T> {
  const [host, port] = cluster.endpoint.split(":") as [string, string];
  using channel = connect({ host, port: Number(port) });
  return await run(createClient(KV, channel));
}

const revisionOf = (cluster: Cluster) =>
  kv(cluster, async (c) =>
    Number((await c.range({ key: keyOf(0), countOnly: true })).header!.revision),
  );

/** Random hex digits. Repetitive values would favor kubun's store, which compresses them. */
const randomValue = (bytes: number): Buffer => Buffer.from(randomBytes(bytes / 2).toString("hex"));

/** Puts `keys` values of `bytes` each, 100 per transaction. */
function fill(cluster: Cluster, keys: number, bytes: number): Promise<void> {
  return kv(cluster, async (c) => {
    const batch = 100;
    const one = async (from: number) => {
      const puts = Array.from({ length: batch }, (_, i) => ({
        request: {
          case: "requestPut" as const,
          value: { key: keyOf(from + i), value: randomValue(bytes) },
        },
      }));
      await c.txn({ success: puts });
    };
    for (let i = 0; i < keys; i += 8 * batch) {
      await Promise.all(
        Array.from({ length: Math.min(8, (keys - i) / batch) }, (_, j) => one(i + j * batch)),
      );
    }
  });
}

/** Drops the history that a run left, so that no run pays for the one before. */
async function compact(cluster: Cluster): Promise<void> {
  const revision = await revisionOf(cluster);
  await kv(cluster, (c) => c.compact({ revision: BigInt(revision), physical: true }));
}

interface Work {
  path: string;
  body: Uint8Array;
  clients: number;
  /** Each request makes a revision, which is counted afterwards. */
  writes: boolean;
  /** The minimum size of a successful response. */
  minResponseBytes: number;
}

/** Adds the servers' CPU microseconds per request, the most stable figure on a shared machine. */
type Measured = LoadResult & { cpu: number };

/** Warms up first, which also gives the request count for `seconds`. */
async function measure(
  cluster: Cluster,
  work: Work,
  cpus: Cpus,
  seconds: number,
): Promise<Measured> {
  const { path, body, clients, writes, minResponseBytes } = work;
  const target = { endpoint: cluster.endpoint, path, body, clients, cpus: cpus.client };
  const warm = await load({ ...target, requests: Math.max(200, clients * 30) });
  const requests = Math.max(clients * 10, Math.round(warm.perSecond * seconds));
  const before = await revisionOf(cluster);
  const cpu = cpuSecondsOf(cluster.pids);
  const loaded = await load({ ...target, requests });
  const cpuEach = ((cpuSecondsOf(cluster.pids) - cpu) / requests) * 1e6;
  const created = (await revisionOf(cluster)) - before;
  if (created !== (writes ? requests : 0))
    throw new Error(
      `${cluster.program.title}: ${requests} requests of ${path} made ${created} revisions`,
    );
  if (loaded.bytes < requests * minResponseBytes)
    throw new Error(
      `${cluster.program.title}: ${path} answered ${loaded.bytes} bytes to ${requests} requests`,
    );
  if (writes) await compact(cluster);
  return { ...loaded, cpu: cpuEach };
}

/** Adds the servers' CPU microseconds per event, including its share of the put. */
type Watched = WatchResult & { serverCpu: number };

async function watch(
  cluster: Cluster,
  watchers: number,
  puts: number,
  cpus: Cpus,
): Promise<Watched> {
  const script = join(import.meta.dirname, "store/watchers.ts");
  const command = [
    "taskset",
    "-c",
    cpus.client,
    process.execPath,
    script,
    cluster.endpoint,
    String(watchers),
    String(puts),
  ];
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
  try {
    let output = "";
    let started: Promise<unknown> | undefined;
    let cpu = 0;
    for await (const chunk of child.stdout) {
      output += new TextDecoder().decode(chunk);
      if (!started && output.startsWith("ready\n")) {
        cpu = cpuSecondsOf(cluster.pids);
        started = load({
          endpoint: cluster.endpoint,
          path: PUT_PATH,
          body: put,
          clients: 64,
          requests: puts,
          cpus: cpus.client,
        });
      }
    }
    await started;
    const serverCpu = ((cpuSecondsOf(cluster.pids) - cpu) / (watchers * puts)) * 1e6;
    if ((await child.exited) !== 0)
      throw new Error(`the watchers of ${cluster.program.title} failed`);
    await compact(cluster);
    return { ...(JSON.parse(output.split("\n")[1]!) as WatchResult), serverCpu };
  } finally {
    child.kill("SIGKILL");
  }
}

const inFlight = [1, 64, 256, 1000];

interface Plan {
  size: number;
  rounds: number;
  seconds: number;
  inFlight: readonly number[];
  /** The number of puts and of gets for warming up the JIT. */
  warmUp: number;
  /** Watchers, and puts that they see. */
  watches: readonly [number, number][];
  cpus: Cpus;
  suffix: string;
}

/** A running store and its samples. */
interface Side {
  cluster: Cluster;
  figures: Figure[];
}

/** kubun comes first. */
async function findPrograms(baseline: string): Promise<Program[]> {
  const programs: Program[] = [{ title: "kubun", command: [executable, "store"] }];
  const etcd = findPeer("etcd");
  if (etcd)
    programs.push({ title: etcd.title, command: [etcd.path, "--logger=zap", "--log-level=error"] });
  if (baseline) {
    const command = [await baselineExecutable(baseline), "store"];
    programs.push({ title: `kubun at ${baseline}`, command });
  }
  return programs;
}

async function startSides(
  programs: readonly Program[],
  size: number,
  cpus: Cpus,
  cleanup: AsyncDisposableStack,
): Promise<Side[]> {
  const sides: Side[] = [];
  for (const program of programs)
    sides.push({ cluster: cleanup.use(await Cluster.start(program, size, cpus)), figures: [] });
  return sides;
}

/** Each store goes first in turn, because a run shares the machine with what the last one left. */
const inTurn = (sides: readonly Side[], round: number): Side[] =>
  sides.map((_, i) => sides[(i + round) % sides.length]!);

function rowsOf(sides: readonly Side[], suffix: string): Row[] {
  const [own, ...peers] = sides.map(({ cluster, figures }) => ({
    title: cluster.program.title,
    figures,
  }));
  return rowsBesidePeers("store", own!, peers).map((row) => ({
    ...row,
    metric: `${row.metric}${suffix}`,
    aim: row.peer?.startsWith("kubun") ? "≥ 0.9×" : row.aim,
  }));
}

const rate = (value: number, metric: string): Figure => [value, metric, "1/s", "≥ 2×"];
const cost = (value: number, metric: string, unit: string): Figure => [
  value,
  metric,
  unit,
  "≥ 1×",
  false,
];

/** The requests of a plan, by the names of their rows. */
function workloadsOf(plan: Plan): [string, Work][] {
  const write = { clients: 64, writes: true, minResponseBytes: 10 };
  const read = { path: GET_PATH, clients: 64, writes: false, minResponseBytes: 256 };
  return [
    ...plan.inFlight.map((clients): [string, Work] => [
      `puts at ${clients} in flight`,
      { ...write, path: PUT_PATH, body: put, clients },
    ]),
    ["linearizable gets, 64 in flight", { ...read, body: get }],
    ["serializable gets, 64 in flight", { ...read, body: getSerializable }],
    ["transactions, 64 in flight", { ...write, path: "/etcdserverpb.KV/Txn", body: txn }],
  ];
}

async function traffic(plan: Plan, programs: readonly Program[]): Promise<Row[]> {
  const { size, rounds, seconds, cpus } = plan;
  await using cleanup = new AsyncDisposableStack();
  const sides = await startSides(programs, size, cpus, cleanup);
  await Promise.all(sides.map(({ cluster }) => fill(cluster, KEYS, 256)));
  log(`warming up: ${plan.warmUp} puts and gets each`);
  for (const { cluster } of sides) {
    const { endpoint } = cluster;
    const target = { endpoint, clients: 64, requests: plan.warmUp, cpus: cpus.client };
    await load({ ...target, path: PUT_PATH, body: put });
    await load({ ...target, path: GET_PATH, body: get });
    await compact(cluster);
  }
  for (let round = 0; round < rounds; round++) {
    log(`${size} member${size > 1 ? "s" : ""}${plan.suffix}: round ${round + 1} of ${rounds}`);
    for (const [name, work] of workloadsOf(plan)) {
      for (const { cluster, figures } of inTurn(sides, round)) {
        const { perSecond, p50, p99, cpu } = await measure(cluster, work, cpus, seconds);
        figures.push(rate(perSecond, name), cost(cpu, `CPU time of ${name}`, "µs"));
        if (work.writes)
          figures.push(cost(p50, `p50 of ${name}`, "ms"), cost(p99, `p99 of ${name}`, "ms"));
      }
    }
    for (const [watchers, puts] of plan.watches) {
      const name = `watch events to ${watchers} watcher${watchers > 1 ? "s" : ""}`;
      for (const { cluster, figures } of inTurn(sides, round)) {
        const w = await watch(cluster, watchers, puts, cpus);
        if (w.cpu > w.seconds * 0.9)
          log(`the client is what is measured: ${cluster.program.title}, ${name}`);
        figures.push(
          rate(w.events / w.seconds, name),
          cost(w.serverCpu, `CPU time of ${name}`, "µs"),
        );
      }
    }
  }
  return rowsOf(sides, plan.suffix);
}

/** Memory and startup time with 100,000 keys of 1 KB. */
async function hundredThousand(
  rounds: number,
  cpus: Cpus,
  programs: readonly Program[],
): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const sides = await startSides(programs, 1, cpus, cleanup);
  log("100 000 keys of 1 KB");
  for (const { cluster, figures } of sides) {
    const idle = cpuSecondsOf(cluster.pids);
    await fill(cluster, 100_000, 1024);
    const { rss, pss } = await settledMemory(cluster.pids);
    figures.push(
      cost(rss, "RSS with 100 000 keys of 1 KB, written before", "MiB"),
      cost(pss, "PSS with 100 000 keys of 1 KB, written before", "MiB"),
      cost((cpuSecondsOf(cluster.pids) - idle) * 1000, "CPU time of writing them", "ms"),
    );
  }
  for (let round = 0; round < rounds; round++) {
    for (const { cluster, figures } of inTurn(sides, round)) {
      await cluster.down();
      const startedAt = performance.now();
      await cluster.up();
      figures.push(
        cost(performance.now() - startedAt, "start with them, until a linearizable read", "ms"),
        cost(cpuSecondsOf(cluster.pids) * 1000, "CPU time of that start", "ms"),
      );
      const { count } = await kv(cluster, (c) =>
        c.range({ key: keyOf(0), rangeEnd: Buffer.from("bench0"), countOnly: true }),
      );
      if (count !== 100_000n)
        throw new Error(`${cluster.program.title} has ${count} keys after its start`);
      const { rss, pss } = memoryOf(cluster.pids);
      figures.push(
        cost(rss, "RSS after that start", "MiB"),
        cost(pss, "PSS after that start", "MiB"),
      );
    }
  }
  return rowsOf(sides, "");
}

export default async function store(options: BenchOptions): Promise<Row[]> {
  const { quick } = options;
  if (noH2load) {
    log(`skipped: ${noH2load}`);
    return [];
  }
  const programs = await findPrograms(options.baseline);
  const count = availableParallelism();
  const one: Cpus =
    count > 1
      ? { server: "0", client: count > 2 ? `1-${count - 1}` : "1" }
      : { server: "0", client: "0" };
  const all: Cpus = { server: `0-${count - 1}`, client: one.client };
  log(
    `The server on CPU ${one.server}, the load (h2load, watchers) on ${one.client}. Go's etcd can use more: see the lines "all CPUs".`,
  );
  log(
    "n in flight: 1 = 1 connection; 64 and 256 = 16 connections; 1000 = 20. Values of 256 bytes. The revisions made are counted.",
  );
  const watches: [number, number][] = quick
    ? [
        [1, 4000],
        [100, 1000],
        [1000, 100],
      ]
    : [
        [1, 20_000],
        [100, 5000],
        [1000, 500],
      ];
  const rounds = quick ? 1 : 3;
  const single = { size: 1, rounds, seconds: quick ? 0.5 : 1, inFlight, watches, warmUp: 60_000 };
  // With three members on two CPUs, JIT compilation still takes a sixth of the CPU time after
  // 40,000 puts.
  const three = {
    ...single,
    size: 3,
    inFlight: quick ? [64] : inFlight,
    watches: quick ? [] : watches,
    warmUp: 120_000,
  };
  const groups = {
    "one CPU": () => traffic({ ...single, cpus: one, suffix: "" }, programs),
    large: () => hundredThousand(rounds, one, programs),
    "all CPUs": async () =>
      quick ? [] : traffic({ ...single, cpus: all, suffix: " (all CPUs)" }, programs),
    "3 members": () => traffic({ ...three, cpus: all, suffix: " (3 members, all CPUs)" }, programs),
  };
  return runGroups(groups, options);
}
