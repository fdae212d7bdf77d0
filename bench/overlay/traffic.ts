// Measures traffic between the pods of two hosts.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import type { TestNetwork } from "../../src/flannel/testing.ts";
import type { DataPath } from "./networks.ts";

const POD = "10.244.2.10";
/** USER_HZ, which is constant in Linux's ABI. */
const TICKS = 100;

/** A process's user and system CPU time, in seconds. */
function cpuOf(pid: number | string): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return (Number(fields[11]) + Number(fields[12])) / TICKS;
  } catch {
    return 0;
  }
}

/** ksoftirqd threads process packets when a CPU is overloaded. */
const softirqs = readdirSync("/proc").filter((pid) => {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8").startsWith("ksoftirqd/");
  } catch {
    return false;
  }
});

export interface Transfer {
  gigabits: number;
  /** Packets per second that arrived. */
  packets: number;
  /** CPU seconds per gigabyte, including both iperf3 processes. */
  cpu: number;
  /** The part of `cpu` that is spent on forwarding. */
  carrying: number;
}

interface Report {
  error?: string;
  end: {
    sum_received: { bytes: number; seconds: number };
    sum: { packets?: number; lost_packets?: number; seconds: number; bytes: number };
    cpu_utilization_percent: { host_total: number; remote_total: number };
  };
}

/** @param argv further arguments for the iperf3 client */
export async function transfer(
  { hosts }: TestNetwork,
  dataPath: DataPath,
  seconds: number,
  ...argv: string[]
): Promise<Transfer> {
  const [a, b] = hosts;
  const server = Bun.spawn(
    ["nsenter", `--net=${b!.podNetns}`, "iperf3", "-s", "-1", "--forceflush"],
    { stdout: "pipe", stderr: "ignore" },
  );
  await server.stdout.getReader().read();
  const carriers = [...dataPath.pids, ...softirqs];
  const before = carriers.map((pid) => cpuOf(pid));
  const text = await a!.runInPod("iperf3", "-c", POD, "-t", String(seconds), "-J", ...argv);
  const carried = carriers.reduce<number>((sum, pid, i) => sum + cpuOf(pid) - before[i]!, 0);
  await server.exited;
  const { end, error } = JSON.parse(text) as Report;
  if (error) throw new Error(`iperf3: ${error}`);
  const udp = end.sum?.packets !== undefined;
  const lost = udp ? (end.sum.lost_packets ?? 0) / end.sum.packets! : 0;
  const bytes = udp ? end.sum.bytes * (1 - lost) : end.sum_received.bytes;
  const took = udp ? end.sum.seconds : end.sum_received.seconds;
  const ends =
    ((end.cpu_utilization_percent.host_total + end.cpu_utilization_percent.remote_total) / 100) *
    took;
  return {
    gigabits: (bytes * 8) / took / 1e9,
    packets: udp ? (end.sum.packets! * (1 - lost)) / took : 0,
    cpu: (carried + ends) / (bytes / 1e9),
    carrying: carried / (bytes / 1e9),
  };
}

/**
 * Round-trip times of ICMP echo requests, in microseconds.
 * @param interval seconds between requests; with 0, each follows the previous reply
 */
export async function roundTrips(
  { hosts }: TestNetwork,
  count: number,
  interval: number,
): Promise<{ p50: number; p99: number }> {
  // A pipe would wake its reader for every reply, so the output goes through a file.
  const script = 'out=$(mktemp); ping "$@" > "$out"; cat "$out"; rm "$out"';
  const text = await hosts[0]!.runInPod(
    "sh",
    "-c",
    script,
    "sh",
    "-U",
    "-i",
    String(interval),
    "-c",
    String(count),
    "-w",
    "10",
    POD,
  );
  const times = [...text.matchAll(/time=([\d.]+) ms/g)]
    .map(([, ms]) => Number(ms) * 1000)
    .sort((x, y) => x - y);
  if (times.length === 0) throw new Error(`no answer from ${POD}:\n${text}`);
  return { p50: times[times.length >> 1]!, p99: times[Math.floor(times.length * 0.99)]! };
}

/** Milliseconds of CPU per second that one host's process uses without traffic. */
export async function idleCpu({ pids }: DataPath, seconds: number): Promise<number> {
  const before = threadTimes(pids);
  await Bun.sleep(seconds * 1000);
  const used = [...threadTimes(pids)].reduce(
    (sum, [thread, ns]) => sum + ns - (before.get(thread) ?? 0),
    0,
  );
  return used / 1e6 / seconds / Math.max(pids.length, 1);
}

/** Nanoseconds of CPU by thread. The ticks of `cpuOf` are too coarse for an idle process. */
function threadTimes(pids: readonly number[]): Map<string, number> {
  const times = new Map<string, number>();
  for (const pid of pids)
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      try {
        times.set(
          thread,
          Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10),
        );
      } catch (error) {
        if (existsSync(`/proc/${pid}/task/${thread}`)) throw error;
      }
    }
  return times;
}
