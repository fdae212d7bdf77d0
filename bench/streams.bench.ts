// The throughput of `kubectl port-forward`, `cp` and `logs`, beside upstream's components with
// containerd.
import { pods, resource } from "../src/client/resources.ts";
import { executable } from "../src/testing/executable.ts";
import { baselineExecutable } from "./baseline.ts";
import { ok } from "./cluster.ts";
import { rowsBesidePeers, type Samples } from "./lines.ts";
import { cpuSecondsOf, until } from "./processes.ts";
import type { BenchOptions, Row } from "./report.ts";
import { kubectl, pod, type Target, transfers } from "./streams/transfers.ts";
import { Kubun } from "./tasks/kubun.ts";
import { type Cluster, connect, type Side, scratchDirectory } from "./tasks/task.ts";
import { Upstream } from "./tasks/upstream.ts";

type Contender = Cluster & Target & Samples;

async function start(
  parts: AsyncDisposableStack,
  side: Side,
  title = side.title,
): Promise<Contender> {
  const contender = {
    ...(await side.withNode(parts)),
    dir: scratchDirectory(parts),
    title,
    figures: [],
  };
  await resource(await connect(parts, contender.kubeconfig), pods, "default").create(pod);
  // Fails until the container has started.
  const lastLine = () => ok(kubectl(contender, "logs", "streams", "--tail=1")).catch(() => "");
  await until(
    `the pod of ${title} is not ready`,
    120,
    async () => (await lastLine()) === "ready\n" || undefined,
    1000,
  );
  return contender;
}

export default async function streams({ quick, baseline }: BenchOptions): Promise<Row[]> {
  await using parts = new AsyncDisposableStack();
  const own = await start(parts, new Kubun(executable));
  const peers: Contender[] = [];
  if (baseline)
    peers.push(
      await start(parts, new Kubun(await baselineExecutable(baseline)), `kubun at ${baseline}`),
    );
  const upstream = Upstream.find(executable);
  if (upstream) peers.push(await start(parts, upstream));

  for (let round = 0; round < (quick ? 1 : 7); round++)
    for (const { name, bytes, run } of transfers)
      for (const contender of [own, ...peers]) {
        const gigabits = (bytes * 8) / 1e9;
        const cpuBefore = cpuSecondsOf(contender.pids);
        const seconds = await run(contender);
        const cpu = cpuSecondsOf(contender.pids) - cpuBefore;
        contender.figures.push([gigabits / seconds, name, "Gbit/s", "at least upstream's"]);
        contender.figures.push([cpu / gigabits, `${name}: CPU time per Gbit`, "s", "", false]);
      }

  return rowsBesidePeers("streams", own, peers);
}
