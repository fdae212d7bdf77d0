// Measures the time to a Ready cluster, the time from apply to the first response, and idle memory. It has no peer to compare with.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterMiB, kubun, ok, root } from "./cluster.ts";
import { type BenchOptions, type Row, spread } from "./report.ts";

interface Figures {
  ready: number;
  restart: number;
  served: number;
  memory: number;
  /** Memory after IDLE_TIME, in runs that wait for it. */
  idleMemory: number | undefined;
}

/** Milliseconds after which an idle cluster has released its JIT code. */
const IDLE_TIME = 20_000;

async function once(waitsForIdle: boolean): Promise<Figures> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  const data = join(dir, "data");
  const flags = [`--data-dir=${data}`, "--port=0", "--pod-cidr=10.245.0.0/16", "--service-cidr=10.97.0.0/16", "--runtime=embedded"];
  const env = { KUBECONFIG: join(data, "admin.kubeconfig"), HOME: dir };
  const up = async () => {
    const started = performance.now();
    await kubun("up", "--detach", ...flags);
    return (performance.now() - started) / 1000;
  };
  try {
    const ready = await up();
    const applied = performance.now();
    await ok(["kubectl", "apply", "-f", join(root, "examples/hello")], env);
    const port = (await ok(["kubectl", "get", "service", "hello", "-o", "jsonpath={.spec.ports[0].nodePort}"], env)).trim();
    for (;;) {
      try {
        const r = await fetch(`http://127.0.0.1:${port}/`, { keepalive: false, signal: AbortSignal.timeout(500) });
        if ((await r.text()).startsWith("Hello from")) break;
      } catch {
        // Refused until the first endpoint is ready.
        await Bun.sleep(2);
      }
      if (performance.now() - applied > 60_000) throw new Error("no answer within a minute of apply");
    }
    const served = (performance.now() - applied) / 1000;
    await ok(["kubectl", "delete", "-f", join(root, "examples/hello"), "--wait"], env);
    // Wait until two consecutive readings agree.
    let memory = clusterMiB(data);
    for (let i = 0; i < 20; i++) {
      await Bun.sleep(250);
      const now = clusterMiB(data);
      if (Math.abs(now - memory) < 0.5) break;
      memory = now;
    }
    const idleMemory = waitsForIdle ? await Bun.sleep(IDLE_TIME).then(() => clusterMiB(data)) : undefined;
    await kubun("down", `--data-dir=${data}`);
    const restart = await up();
    return { ready, restart, served, memory, idleMemory };
  } finally {
    await kubun("down", "--purge", `--data-dir=${data}`);
    rmSync(dir, { recursive: true, force: true });
  }
}

export default async function boot({ quick }: BenchOptions): Promise<Row[]> {
  const runs: Figures[] = [];
  for (let i = 0; i < (quick ? 3 : 5); i++) runs.push(await once(!quick || i === 0));
  const row = (metric: string, unit: string, pick: (f: Figures) => number | undefined, aim: string): Row => ({
    name: "boot",
    metric,
    unit,
    ours: spread(runs.flatMap((run) => pick(run) ?? [])),
    peer: null,
    peerValue: null,
    ratio: null,
    aim,
  });
  return [
    row("from nothing to every component ready and the node Ready", "s", (f) => f.ready, "< 1, goal 0.5"),
    row("the same with an existing data directory", "s", (f) => f.restart, "< 1, goal 0.5"),
    row("from kubectl apply to the first served request", "s", (f) => f.served, "< 1, goal 0.5"),
    row("memory (PSS) of all of kubun's processes, idle", "MiB", (f) => f.memory, "< 150, goal 100"),
    row("the same after 20 s of quiet", "MiB", (f) => f.idleMemory, "< 150, goal 100"),
  ];
}
