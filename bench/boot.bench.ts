// Measures the time to a Ready cluster, the time from apply to the first response, and idle memory.
// Its peer is an earlier commit.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { baselineExecutable } from "./baseline.ts";
import { BuildLines, bothBuilds } from "./builds.ts";
import { clusterMiB, ok, root } from "./cluster.ts";
import type { BenchOptions, Row } from "./report.ts";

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
/** Only this many rounds wait for that, because memory varies much less than start time. */
const IDLE_ROUNDS = 3;

async function once(program: string, waitsForIdle: boolean): Promise<Figures> {
  const kubun = (...args: string[]): Promise<string> => ok([program, ...args]);
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  const data = join(dir, "data");
  const flags = [
    `--data-dir=${data}`,
    "--port=0",
    "--pod-cidr=10.245.0.0/16",
    "--service-cidr=10.97.0.0/16",
    "--runtime=embedded",
  ];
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
    const port = (
      await ok(
        ["kubectl", "get", "service", "hello", "-o", "jsonpath={.spec.ports[0].nodePort}"],
        env,
      )
    ).trim();
    for (;;) {
      try {
        const r = await fetch(`http://127.0.0.1:${port}/`, {
          keepalive: false,
          signal: AbortSignal.timeout(500),
        });
        if ((await r.text()).startsWith("Hello from")) break;
      } catch {
        // Refused until the first endpoint is ready.
        await Bun.sleep(2);
      }
      if (performance.now() - applied > 60_000)
        throw new Error("no answer within a minute of apply");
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
    const idleMemory = waitsForIdle
      ? await Bun.sleep(IDLE_TIME).then(() => clusterMiB(data))
      : undefined;
    await kubun("down", `--data-dir=${data}`);
    const restart = await up();
    return { ready, restart, served, memory, idleMemory };
  } finally {
    await kubun("down", "--purge", `--data-dir=${data}`);
    rmSync(dir, { recursive: true, force: true });
  }
}

const metrics: readonly [figure: keyof Figures, title: string, unit: string, aim: string][] = [
  ["ready", "from nothing to every component ready and the node Ready", "s", "< 1, goal 0.5"],
  ["restart", "the same with an existing data directory", "s", "< 1, goal 0.5"],
  ["served", "from kubectl apply to the first served request", "s", "< 1, goal 0.5"],
  ["memory", "memory (PSS) of all of kubun's processes, idle", "MiB", "< 150, goal 100"],
  ["idleMemory", "the same after 20 s of quiet", "MiB", "< 150, goal 100"],
];

export default async function boot({ quick, baseline }: BenchOptions): Promise<Row[]> {
  const programs = await bothBuilds();
  if (baseline)
    programs.push({ name: `kubun at ${baseline}`, path: await baselineExecutable(baseline) });
  const lines = new BuildLines("boot");
  for (let round = 0; round < (quick ? 3 : 7); round++)
    for (const program of programs) {
      const figures = await once(program.path, round < (quick ? 1 : IDLE_ROUNDS));
      for (const [figure, ...metric] of metrics) {
        const value = figures[figure];
        if (value !== undefined) lines.add(program.name, value, ...metric, false);
      }
    }
  return lines.rows();
}
