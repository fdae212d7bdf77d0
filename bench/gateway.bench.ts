// The gateway's reverse proxy beside Traefik and nginx, under h2load, in a network namespace of
// its own. KUBUN_TRAEFIK and KUBUN_NGINX are paths of the programs; those on PATH are found.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ok, run } from "../test/e2e/support/cluster.ts";
import {
  BACKEND_PORT,
  type Contender,
  HOST,
  IP,
  kubun,
  prepareContenders,
  type StartCluster,
} from "./gateway/proxies.ts";
import { type Figure, rowsBesidePeers } from "./lines.ts";
import { cpuSecondsOf, memoryOf, until } from "./processes.ts";
import type { BenchOptions, Row } from "./report.ts";

interface Load {
  name: string;
  tls: boolean;
  path: string;
  flags: string[];
}

/** Each has 64 requests in flight. */
const loads: readonly Load[] = [
  { name: "HTTP/1.1, 100 B", tls: false, path: "/small", flags: ["--h1", "--clients=64"] },
  {
    name: "HTTP/2 with TLS, 100 B",
    tls: true,
    path: "/small",
    flags: ["--clients=8", "--max-concurrent-streams=8"],
  },
  { name: "HTTP/1.1, 100 kB", tls: false, path: "/large", flags: ["--h1", "--clients=64"] },
  { name: "HTTP/1.1, 4 MB", tls: false, path: "/huge", flags: ["--h1", "--clients=64"] },
];

const WARM_UP_SECONDS = 4;
const ROUND_SECONDS = 2;

const h2load = ({ port }: Contender, { tls, path, flags }: Load) => [
  "h2load",
  ...flags,
  `--connect-to=127.0.0.1:${tls ? port + 1 : port}`,
  `${tls ? "https" : "http"}://${HOST}${path}`,
];

async function measure(
  command: string[],
  pid: number,
  { name }: Load,
  seconds: number,
  log: string,
): Promise<Figure[]> {
  rmSync(log, { force: true });
  const cpuBefore = cpuSecondsOf([pid]);
  await ok([...command, `--duration=${seconds}`, `--log-file=${log}`]);
  const cpu = cpuSecondsOf([pid]) - cpuBefore;
  // Each line has the start, the status and the microseconds of a request.
  const requests = readFileSync(log, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => line.split("\t"));
  const failed = requests.filter(([, status]) => status !== "200").length;
  if (failed > 0) throw new Error(`${failed} requests failed: ${command.join(" ")}`);
  const latencies = Float64Array.from(requests, ([, , time]) => Number(time) / 1000).sort();
  return [
    [requests.length / seconds, `${name}: throughput`, "requests/s", "at least Traefik's"],
    [latencies[Math.floor(latencies.length * 0.99)]!, `${name}: p99`, "ms", "", false],
    [(cpu * 1e6) / requests.length, `${name}: CPU time of a request`, "µs", "", false],
  ];
}

export default async function gateway({
  quick,
  only,
  rounds,
  baseline,
}: BenchOptions): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  cleanup.defer(() => rmSync(dir, { recursive: true, force: true }));
  const namespace = `kubun-bench-gateway-${process.pid}`;
  await ok(["ip", "netns", "add", namespace]);
  cleanup.defer(async () => void (await ok(["ip", "netns", "delete", namespace])));
  const inside = ["nsenter", `--net=/run/netns/${namespace}`];
  await ok([...inside, "sh", "-c", `ip link set lo up && ip address add ${IP}/32 dev lo`]);
  const start = (command: readonly string[]) => {
    const child = Bun.spawn([...inside, ...command], { stdout: "ignore", stderr: "ignore" });
    cleanup.defer(async () => {
      child.kill();
      await child.exited;
    });
    return child.pid;
  };

  const startCluster: StartCluster = async (name, objects) => {
    const data = `--data-dir=${join(dir, name)}`;
    cleanup.defer(async () => void (await run([...inside, ...kubun, "down", "--purge", data])));
    await ok([...inside, ...kubun, "up", "--detach", "--control-plane-only", "--port=0", data], {
      timeout: 120_000,
    });
    const kubeconfig = join(dir, name, "admin.kubeconfig");
    await ok([...inside, "kubectl", `--kubeconfig=${kubeconfig}`, "create", "-f", objects]);
    return kubeconfig;
  };
  start([
    process.execPath,
    join(import.meta.dirname, "gateway/backend.ts"),
    IP,
    String(BACKEND_PORT),
  ]);
  const contenders = await prepareContenders(dir, startCluster, baseline);
  const running = contenders.map((contender) => ({
    contender,
    title: contender.name,
    pid: start(contender.command),
    figures: [] as Figure[],
  }));

  for (const { contender, pid, figures } of running) {
    const probe = [...inside, ...h2load(contender, { ...loads[1]!, flags: [] })];
    await until(
      `${contender.name} serves`,
      60,
      async () => (await run(probe)).stdout.includes("1 2xx") || undefined,
      200,
    );
    figures.push([memoryOf([pid]).rss, "resident memory, idle", "MiB", "", false]);
  }
  // The first round warms up.
  for (let round = 0; round <= (rounds || (quick ? 1 : 7)); round++)
    for (const load of loads.filter(({ name }) => only.test(name)))
      for (const { contender, pid, figures } of running) {
        const seconds = round === 0 ? WARM_UP_SECONDS : ROUND_SECONDS;
        const found = await measure(
          [...inside, ...h2load(contender, load)],
          pid,
          load,
          quick ? 1 : seconds,
          join(dir, "requests.log"),
        );
        if (round > 0)
          figures.push(...found, [
            memoryOf([pid]).rss,
            "resident memory, under load",
            "MiB",
            "",
            false,
          ]);
      }

  const [own, ...peers] = running;
  return rowsBesidePeers("gateway", own!, peers);
}
