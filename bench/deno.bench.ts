// The control plane on Deno and on Bun: startup time, memory and throughput.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onDeno } from "../test/e2e/support/tools.ts";
import { ok, pidOf, root } from "./cluster.ts";
import { memoryOf } from "./processes.ts";
import { type Benchmark, type Row, spread } from "./report.ts";

const CONNECTIONS = 8;
const STREAMS = 16;

interface Figures {
  /** Seconds. */
  ready: number;
  /** MiB, before there are requests. */
  memory: number;
  /** Requests a second. */
  rate: number;
}

async function once(program: readonly string[], requests: number): Promise<Figures> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  const data = join(dir, "data");
  const env = { KUBECONFIG: join(data, "admin.kubeconfig"), HOME: dir };
  try {
    const started = performance.now();
    await ok(
      [...program, "up", "--control-plane-only", "--detach", "--port=0", `--data-dir=${data}`],
      env,
    );
    const ready = (performance.now() - started) / 1000;
    const memory = memoryOf([pidOf(data)]).rss;
    await ok(
      [
        "kubectl",
        "create",
        "clusterrolebinding",
        "bench",
        "--clusterrole=view",
        "--serviceaccount=default:default",
      ],
      env,
    );
    const token = (await ok(["kubectl", "create", "token", "default"], env)).trim();
    const server = await ok(
      ["kubectl", "config", "view", "-o", "jsonpath={.clusters[0].cluster.server}"],
      env,
    );
    const load = (count: number) =>
      ok([
        ...[
          "h2load",
          "-t1",
          `-n${count}`,
          `-c${CONNECTIONS}`,
          `-m${STREAMS}`,
          "-H",
          `authorization: Bearer ${token}`,
        ],
        `${server}/api/v1/namespaces/default/configmaps/kube-root-ca.crt`,
      ]);
    // Warm up the JIT.
    await load(requests);
    const report = await load(requests);
    if (!report.includes(` ${requests} succeeded, 0 failed`))
      throw new Error(`not all requests succeeded:\n${report}`);
    return { ready, memory, rate: Number(/([\d.]+) req\/s/.exec(report)![1]) };
  } finally {
    await ok([...program, "down", "--purge", `--data-dir=${data}`], env);
    rmSync(dir, { recursive: true, force: true });
  }
}

const benchmark: Benchmark = async ({ quick }) => {
  const programs = { bun: [process.execPath, join(root, "src/main.ts")], deno: onDeno() };
  const runs: Record<keyof typeof programs, Figures[]> = { bun: [], deno: [] };
  for (let i = 0; i < (quick ? 1 : 3); i++)
    for (const [name, program] of Object.entries(programs))
      runs[name as keyof typeof programs].push(await once(program, quick ? 5000 : 20_000));
  const row = (metric: string, unit: string, pick: (f: Figures) => number, isRate = false): Row => {
    const [ours, peer] = [spread(runs.deno.map(pick)), spread(runs.bun.map(pick)).median];
    return {
      name: "deno",
      metric,
      unit,
      ours,
      peer: `Bun ${Bun.version}`,
      peerValue: peer,
      ratio: isRate ? ours.median / peer : peer / ours.median,
      aim: "-",
    };
  };
  return [
    row("from nothing to a ready control plane", "s", (f) => f.ready),
    row("resident memory then", "MiB", (f) => f.memory),
    row("gets of an object", "1/s", (f) => f.rate, true),
  ];
};

export default benchmark;
