// Scheduling throughput for the workloads of upstream's scheduler_perf: the bare cycle, and the
// whole scheduler against an API server. Upstream's scheduler, if installed, is compared with the
// latter.

import { join } from "node:path";
import { executable } from "../src/testing/executable.ts";
import { Lines } from "./lines.ts";
import { findPeer, withoutRateLimit } from "./peers.ts";
import { type BenchOptions, NO_PEER, quantile, type Row, spread } from "./report.ts";
import { bind } from "./scheduler/whole.ts";
import { type Workload, workloads } from "./scheduler/workloads.ts";

const ours = [executable, "scheduler"];

/** The maximum number of measured pods against an API server. */
const MAX_PODS = 5000;
/**
 * Rounds of a workload whose latency is measured. In a single run, one slow fdatasync or a cold API
 * server decides the p99.
 */
const LATENCY_ROUNDS = 7;

/** Scales a workload down to a tenth. */
function shrunk(workload: Workload): Workload {
  const { nodes, before, measured, each } = workload;
  const sizes = {
    nodes: Math.ceil(nodes / 10),
    before: before / 10,
    measured: Math.min(measured, MAX_PODS) / 10,
  };
  // Take every tenth initial pod, and the measured pods in order.
  return {
    ...workload,
    ...sizes,
    each: each && ((i) => each(i < sizes.before ? 10 * i : before + i - sizes.before)),
  };
}

/** Runs workloads against an API server. With `quick`, only a scaled-down first one runs. */
async function endToEnd(chosen: readonly Workload[], quick: boolean): Promise<Row[]> {
  const peer = findPeer("kube-scheduler");
  const lines = new Lines("scheduler", ", on an apiserver");
  const add = async (isOurs: boolean, command: readonly string[], workload: Workload) => {
    const { rate, waits, cpu, serverCpu, memory, preempted, droppedEvents } = await bind(
      command,
      workload,
      MAX_PODS,
    );
    const { name, arrival = Number.POSITIVE_INFINITY } = workload;
    console.error(
      `${isOurs ? "kubun" : peer!.title}: ${name}: ${rate.toFixed(0)} pods/s, ${cpu.toFixed(2)} ms of CPU time per pod`,
    );
    if (Number.isFinite(arrival)) {
      lines.add(isOurs, quantile(waits, 0.5), `${name}, p50 until bound`, "ms", "", false);
      lines.add(isOurs, quantile(waits, 0.99), `${name}, p99 until bound`, "ms", "", false);
    } else lines.add(isOurs, rate, name, "pods/s", "5 times upstream's");
    if (preempted > 0) lines.add(isOurs, preempted, `${name}, preempted`, "pods", "");
    lines.add(isOurs, droppedEvents, `${name}, Scheduled Events dropped`, "%", "", false);
    lines.add(isOurs, cpu, `${name}, CPU time per pod`, "ms", "", false);
    lines.add(isOurs, serverCpu, `${name}, the servers' CPU time per pod`, "ms", "", false);
    lines.add(isOurs, memory, `${name}, memory`, "MiB", "< 500", false);
  };
  for (const workload of quick ? chosen.slice(0, 1).map(shrunk) : chosen) {
    const rounds = !quick && Number.isFinite(workload.arrival) ? LATENCY_ROUNDS : 1;
    for (let round = 0; round < rounds; round++) {
      await add(true, ours, workload);
      if (peer) await add(false, [peer.path, ...withoutRateLimit], workload);
    }
  }
  return lines.rows(peer?.title ?? null);
}

interface Run {
  rate: number;
  p50: number;
  p99: number;
}

async function bare(workload: Workload, max: number): Promise<Run> {
  const command = [
    process.execPath,
    join(import.meta.dirname, "scheduler/bare-process.ts"),
    workload.name,
    String(max),
  ];
  const run = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
  const text = await new Response(run.stdout).text();
  if ((await run.exited) !== 0) throw new Error(`${workload.name} failed`);
  return JSON.parse(text);
}

export default async function scheduler({ quick, only }: BenchOptions): Promise<Row[]> {
  const chosen = workloads.filter(({ name }) => only.test(name));
  const rows: Row[] = [];
  for (const workload of chosen.filter(({ arrival, gang }) => arrival === undefined && !gang)) {
    const runs: Run[] = [];
    for (let i = 0; i < (quick ? 1 : 3); i++)
      runs.push(await bare(workload, quick ? 1000 : Number.MAX_SAFE_INTEGER));
    const row = (metric: string, unit: string, values: number[], aim: string): Row => ({
      name: "scheduler",
      metric: `${workload.name}, ${metric}`,
      unit,
      ours: spread(values),
      ...NO_PEER,
      aim,
    });
    const of = (key: keyof Run) => runs.map((r) => r[key]);
    rows.push(
      row(
        "bare cycle",
        "pods/s",
        of("rate"),
        workload.aim ? `> ${workload.aim} on ${workload.nodes} nodes` : "",
      ),
      row("p50 of an attempt", "ms", of("p50"), ""),
      row("p99 of an attempt", "ms", of("p99"), ""),
    );
  }
  return [...rows, ...(await endToEnd(chosen, quick))];
}
