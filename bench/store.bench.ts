// The store beside etcd: each alone on one CPU and the load on another,
// then both with all CPUs, one run of each in turn. Writes are fsynced by both,
// on the same file system.
import { randomBytes } from "node:crypto";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { connect, createClient } from "../src/rpc/client.ts";
import { KV } from "../src/rpc/gen/etcd/rpc_pb.ts";
import { Lines } from "./lines.ts";
import { cpuSecondsOf, memoryOf, settledMemory } from "./processes.ts";
import { type BenchOptions, type Row, runGroups } from "./report.ts";
import { get, getSerializable, keyOf, put, txn } from "./store/frames.ts";
import { type LoadResult, load, noH2load } from "./store/h2load.ts";
import { Cluster, type Cpus, etcdPeer, type Kind } from "./store/servers.ts";
import type { WatchResult } from "./store/watchers.ts";

const kinds: readonly Kind[] = ["ours", "etcd"];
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

/** Both drop the history that a run left, so that no run pays for the one before. */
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
    throw new Error(`${cluster.kind}: ${requests} requests of ${path} made ${created} revisions`);
  if (loaded.bytes < requests * minResponseBytes)
    throw new Error(
      `${cluster.kind}: ${path} answered ${loaded.bytes} bytes to ${requests} requests`,
    );
  if (writes) await compact(cluster);
  return { ...loaded, cpu: cpuEach };
}

async function watch(
  cluster: Cluster,
  watchers: number,
  puts: number,
  cpus: Cpus,
): Promise<WatchResult> {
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
    for await (const chunk of child.stdout) {
      output += new TextDecoder().decode(chunk);
      if (!started && output.startsWith("ready\n")) {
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
    if ((await child.exited) !== 0) throw new Error(`the watchers of ${cluster.kind} failed`);
    await compact(cluster);
    return JSON.parse(output.split("\n")[1]!) as WatchResult;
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

async function traffic(plan: Plan, peer: string): Promise<Row[]> {
  const { size, rounds, seconds, cpus } = plan;
  const lines = new Lines("store", plan.suffix);
  await using ours = await Cluster.start("ours", size, cpus);
  await using etcd = await Cluster.start("etcd", size, cpus);
  const clusters = { ours, etcd };
  await Promise.all(kinds.map((kind) => fill(clusters[kind], KEYS, 256)));
  log(`warming up: ${plan.warmUp} puts and gets each`);
  for (const kind of kinds) {
    const { endpoint } = clusters[kind];
    await load({
      endpoint,
      path: PUT_PATH,
      body: put,
      clients: 64,
      requests: plan.warmUp,
      cpus: cpus.client,
    });
    await load({
      endpoint,
      path: GET_PATH,
      body: get,
      clients: 64,
      requests: plan.warmUp,
      cpus: cpus.client,
    });
    await compact(clusters[kind]);
  }
  const each = async (work: Work, add: (kind: Kind, l: Measured) => void) => {
    for (const kind of kinds) add(kind, await measure(clusters[kind], work, cpus, seconds));
  };
  for (let round = 1; round <= rounds; round++) {
    log(`${size} member${size > 1 ? "s" : ""}${plan.suffix}: round ${round} of ${rounds}`);
    for (const clients of plan.inFlight) {
      const aim = clients >= 64 ? "≥ 3×" : "≥ 1×";
      await each(
        { path: PUT_PATH, body: put, clients, writes: true, minResponseBytes: 10 },
        (kind, l) => {
          lines.add(kind === "ours", l.perSecond, `puts at ${clients} in flight`, "1/s", aim);
          lines.add(
            kind === "ours",
            l.p50,
            `p50 of puts at ${clients} in flight`,
            "ms",
            "≥ 1×",
            false,
          );
          lines.add(
            kind === "ours",
            l.p99,
            `p99 of puts at ${clients} in flight`,
            "ms",
            "≥ 1×",
            false,
          );
          lines.add(
            kind === "ours",
            l.cpu,
            `CPU time of a put at ${clients} in flight`,
            "µs",
            "≥ 1×",
            false,
          );
        },
      );
    }
    const read = { path: GET_PATH, clients: 64, writes: false, minResponseBytes: 256 };
    await each({ ...read, body: get }, (kind, l) => {
      lines.add(kind === "ours", l.perSecond, "linearizable gets, 64 in flight", "1/s", "≥ 3×");
      lines.add(kind === "ours", l.cpu, "CPU time of such a get", "µs", "≥ 1×", false);
    });
    await each({ ...read, body: getSerializable }, (kind, l) =>
      lines.add(kind === "ours", l.perSecond, "serializable gets, 64 in flight", "1/s", "≥ 3×"),
    );
    await each(
      { path: "/etcdserverpb.KV/Txn", body: txn, clients: 64, writes: true, minResponseBytes: 10 },
      (kind, l) =>
        lines.add(kind === "ours", l.perSecond, "transactions, 64 in flight", "1/s", "≥ 3×"),
    );
    for (const [watchers, puts] of plan.watches) {
      for (const kind of kinds) {
        const w = await watch(clusters[kind], watchers, puts, cpus);
        if (w.cpu > w.seconds * 0.9)
          log(`the client is what is measured: ${kind}, ${watchers} watchers`);
        lines.add(
          kind === "ours",
          w.events / w.seconds,
          `watch events to ${watchers} watcher${watchers > 1 ? "s" : ""}`,
          "1/s",
          "≥ 1×",
        );
      }
    }
  }
  return lines.rows(peer);
}

/** Memory and startup time with 100,000 keys of 1 KB. */
async function hundredThousand(rounds: number, cpus: Cpus, peer: string): Promise<Row[]> {
  const lines = new Lines("store");
  await using ours = await Cluster.start("ours", 1, cpus);
  await using etcd = await Cluster.start("etcd", 1, cpus);
  const clusters = { ours, etcd };
  log("100 000 keys of 1 KB");
  for (const kind of kinds) {
    await fill(clusters[kind], 100_000, 1024);
    const { rss, pss } = await settledMemory(clusters[kind].pids);
    lines.add(
      kind === "ours",
      rss,
      "RSS with 100 000 keys of 1 KB, written before",
      "MiB",
      "≥ 1×",
      false,
    );
    lines.add(
      kind === "ours",
      pss,
      "PSS with 100 000 keys of 1 KB, written before",
      "MiB",
      "≥ 1×",
      false,
    );
  }
  for (let round = 0; round < rounds; round++) {
    for (const kind of kinds) {
      const cluster = clusters[kind];
      await cluster.down();
      const startedAt = performance.now();
      await cluster.up();
      lines.add(
        kind === "ours",
        performance.now() - startedAt,
        "start with them, until a linearizable read",
        "ms",
        "≥ 1×",
        false,
      );
      const count = await kv(cluster, async (c) =>
        Number(
          (await c.range({ key: keyOf(0), rangeEnd: Buffer.from("bench0"), countOnly: true }))
            .count,
        ),
      );
      if (count !== 100_000) throw new Error(`${kind} has ${count} keys after its start`);
      const { rss, pss } = memoryOf(cluster.pids);
      lines.add(kind === "ours", rss, "RSS after that start", "MiB", "≥ 1×", false);
      lines.add(kind === "ours", pss, "PSS after that start", "MiB", "≥ 1×", false);
    }
  }
  return lines.rows(peer);
}

export default async function store(options: BenchOptions): Promise<Row[]> {
  const { quick } = options;
  if (noH2load || !etcdPeer) {
    log(`skipped: ${noH2load ?? "etcd is missing"}`);
    return [];
  }
  const peer = etcdPeer.title;
  const count = availableParallelism();
  const one: Cpus =
    count > 1
      ? { server: "0", client: count > 2 ? `1-${count - 1}` : "1" }
      : { server: "0", client: "0" };
  const all: Cpus = { server: `0-${count - 1}`, client: one.client };
  log(
    `${peer}; the server on CPU ${one.server}, the load (h2load, watchers) on ${one.client}. Go's etcd can use more: see the lines "all CPUs".`,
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
    "one CPU": () => traffic({ ...single, cpus: one, suffix: "" }, peer),
    large: () => hundredThousand(rounds, one, peer),
    "all CPUs": async () =>
      quick ? [] : traffic({ ...single, cpus: all, suffix: " (all CPUs)" }, peer),
    "3 members": () => traffic({ ...three, cpus: all, suffix: " (3 members, all CPUs)" }, peer),
  };
  return runGroups(groups, options);
}
