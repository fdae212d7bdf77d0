// Fills a cluster, rolls out for three compactions, loses a tenth of the nodes, makes a backup, and
// restarts after SIGKILL.
import type * as core from "../../src/api/gen/core/v1.ts";
import { isReady } from "../../src/api/rules/conditions.ts";
import { FAKE_NODE_ANNOTATION } from "../../src/api/rules/well-known.ts";
import { type Informer, InformerFactory } from "../../src/client/informer.ts";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import { configMaps, nodes } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { inParallel } from "../../src/simulation/parallel.ts";
import type { Figure, Samples } from "../lines.ts";
import { cpuSecondsOf, peakMemoryOf, until } from "../processes.ts";
import { quantile } from "../report.ts";
import { connect, type Report, secondsOf, TIMEOUT } from "../tasks/task.ts";
import { openNodeWatches, watcherToken } from "./node-watches.ts";
import { PROBED_CONFIG_MAP, probeDuring, timePodStarts } from "./probes.ts";
import type { ControlPlane, Side, Size } from "./sides.ts";
import { describeTurns, type Phase } from "./turns.ts";
import {
  createNamespaces,
  fill,
  REPLICAS,
  ROLLOUT_RATE,
  range,
  rollOut,
  untilAllReady,
} from "./workload.ts";

/** Milliseconds in which a node without heartbeats becomes NotReady. */
const NOT_READY_DELAY = 60_000;

interface Run {
  plane: ControlPlane;
  api: ApiTransport;
  report: Report;
  nodes: Informer<core.Node>;
  phases: Phase[];
  /** The processes of all phases. */
  pids: Set<number>;
}

/** Reports what some work costs, and how the API answers meanwhile. Both results are in seconds. */
async function phase(
  { plane, api, report, phases, pids }: Run,
  name: string,
  work: () => Promise<unknown>,
): Promise<{ cpu: number; took: number }> {
  phases.push({ name, start: Date.now() });
  for (const pid of plane.pids()) pids.add(pid);
  const cpuBefore = cpuSecondsOf(plane.pids());
  const start = performance.now();
  const { ping, read, write, list, failures } = await probeDuring(api, work);
  const took = (performance.now() - start) / 1000;
  const cpu = cpuSecondsOf(plane.pids()) - cpuBefore;
  report(took, name, "s");
  report(cpu, `${name}: CPU time`, "s");
  report(quantile(read, 0.99), `${name}: get, p99`, "ms", "1000");
  report(quantile(write, 0.99), `${name}: patch, p99`, "ms", "1000");
  report(quantile(list, 0.99), `${name}: list of 500 pods, p99`, "ms", "30000");
  report(quantile(ping, 1), `${name}: longest stall`, "ms", "250");
  report(failures, `${name}: failed requests`, "", "0");
  report(peakMemoryOf(plane.pids()), `${name}: peak memory so far`, "MiB", "3584");
  return { cpu, took };
}

async function untilNodes(run: Run, names: readonly string[], ready: boolean): Promise<void> {
  const hasState = (name: string): boolean => {
    const node = run.nodes.lister.get(name);
    return node !== undefined && isReady(node) === ready;
  };
  const failure = `the nodes do not get Ready=${ready}`;
  await until(failure, TIMEOUT, async () => names.every(hasState) || undefined, 200);
}

/** A simulator sends heartbeats only for the nodes with its annotation. */
async function setNodesAlive(run: Run, names: readonly string[], isAlive: boolean): Promise<void> {
  const annotations = { [FAKE_NODE_ANNOTATION]: isAlive ? "fake" : null };
  await inParallel(names, async (name) => {
    await run.api.patch({ ...nodes, name }, "merge", { metadata: { annotations } });
  });
  await untilNodes(run, names, isAlive);
}

async function measureWorkload(run: Run, apps: number, size: Size): Promise<void> {
  const { api, report } = run;
  const filled = await phase(run, "fill", () => fill(api, apps));
  report((1000 * filled.cpu) / (apps * REPLICAS), "fill: CPU time for a pod", "ms", "2.5");
  const starts = await timePodStarts(api, async () => {
    let replaced = 0;
    const { cpu, took } = await phase(run, "rollouts", async () => {
      replaced = await rollOut(api, apps, 3 * size.compactionSeconds + 1);
    });
    report(replaced / took, "rollouts: replaced", "pods/s", String(ROLLOUT_RATE));
    report((1000 * cpu) / replaced, "rollouts: CPU time for a pod", "ms");
  });
  report(quantile(starts, 0.99), "rollouts: pod start, p99", "s", "5");
}

/** @param quick leaves out what waits for the nodes' grace period */
export async function runScenario(side: Side, size: Size, quick: boolean): Promise<Samples> {
  const figures: Figure[] = [];
  const report: Report = (value, metric, unit, aim = "") => {
    // A short phase has no sample of a rare request.
    if (Number.isNaN(value)) return;
    figures.push([value, metric, unit, aim, unit.endsWith("/s")]);
    // A long run may be interrupted.
    console.error(`${side.title}: ${metric}: ${value.toFixed(2)} ${unit}`);
  };
  await using parts = new AsyncDisposableStack();
  const phases: Phase[] = [{ name: "start", start: Date.now() }];
  const pids = new Set<number>();
  const plane = await side.start(parts, size);
  // A run that fails needs this most.
  parts.defer(async () => {
    if (plane.profile) console.error(await describeTurns(plane.profile, pids, phases));
  });
  const api = await connect(parts, plane.kubeconfig);
  const informers = new InformerFactory(api);
  parts.defer(() => informers.stop());
  const run: Run = { plane, api, report, nodes: informers.for(nodes), phases, pids };
  const names = range(size.nodes).map((i) => `simulated-${i}`);
  const lost = names.slice(0, quick || plane.cannotLoseNodes ? 0 : size.nodes / 10);
  let becameNotReady = 0;
  run.nodes.on({
    update(before, after) {
      if (isReady(before) && !isReady(after)) becameNotReady++;
    },
  });
  informers.start();
  const token = await watcherToken(api);
  const apps = Math.ceil(size.pods / REPLICAS);
  await api.create(
    { ...configMaps, namespace: "default" },
    { metadata: { name: PROBED_CONFIG_MAP } },
  );
  await createNamespaces(api, apps);
  await untilNodes(run, names, true);
  const { host } = new URL((await loadKubeconfig(plane.kubeconfig)).server);
  let endedWatches = 0;
  const watchPods = (): Promise<number> =>
    openNodeWatches(host, token, names, () => endedWatches++);
  await watchPods();

  await measureWorkload(run, apps, size);
  if (lost.length > 0)
    await phase(run, "loss and return of nodes", async () => {
      await setNodesAlive(run, lost, false);
      await setNodesAlive(run, lost, true);
    });
  if (plane.backUp) await phase(run, "backup", plane.backUp);
  report(endedWatches, "watches that the server ended", "", "0");
  if (plane.crash) {
    phases.push({ name: "restart", start: Date.now() });
    report(await secondsOf(plane.crash), "restart", "s");
    await phase(run, "after the restart", async () => {
      const start = performance.now();
      report(await watchPods(), "after the restart: connections that timed out", "", "0");
      report((performance.now() - start) / 1000, "after the restart: all watches open", "s");
      await Bun.sleep(quick ? 0 : NOT_READY_DELAY);
      await untilAllReady(api, apps);
    });
  }
  report(becameNotReady - lost.length, "healthy nodes that became NotReady", "", "0");
  return { title: side.title, figures };
}
