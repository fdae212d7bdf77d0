// The API server on our store beside upstream's on etcd, one at a time. A service
// account sends the requests over HTTP/2 and TLS, so they pass RBAC and API
// Priority and Fairness.
import { availableParallelism } from "node:os";
import { Client } from "./api/client.ts";
import { createPods } from "./api/fill.ts";
import { type HeavyGroup, heavyGroups } from "./api/heavy-workloads.ts";
import { configMap, databaseDefinition } from "./api/objects.ts";
import { oursForEnvtest, type Programs, programsOf, Server } from "./api/servers.ts";
import {
  firstCreates,
  type Sizes,
  updateConfigMap,
  type Workload,
  workloads,
} from "./api/workloads.ts";
import { baselineExecutable } from "./baseline.ts";
import { BuildLines, bothBuilds, type OwnBuild } from "./builds.ts";
import { findPeer } from "./peers.ts";
import { cpuSecondsOf, peakMemoryOf, settledCpuSeconds, settledMemory } from "./processes.ts";
import type { BenchOptions, Row } from "./report.ts";
import { scratchDirectory } from "./tasks/task.ts";

/** Lists of CPUs, as taskset takes them. */
interface Cpus {
  server: string;
  client: string;
}

const lastCpu = availableParallelism() - 1;
const allCpus: Cpus = { server: `0-${lastCpu}`, client: `0-${lastCpu}` };
const oneCpu: Cpus = { server: "0", client: String(lastCpu) };

/** Each round starts a new server. The median is reported. */
const ROUNDS = 7;
/** One round with heavy objects takes upstream minutes. */
const MAX_HEAVY_ROUNDS = 3;
/**
 * Upstream delays each create by two seconds while its CRD is younger than five, counted in whole
 * seconds.
 */
const NEW_CRD_DELAY = 6000;
const MANY_PODS = 20_000;
const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/** The target ratio of CPU time for concurrent requests. */
const CPU_AIM = "≥ 10×";

const hasGo = findPeer("go", "version") !== undefined;

const log = (text: string) => console.error(`  ${text}`);

/** Upstream's kube-apiserver and etcd, if both are installed. */
function upstream(): Programs | undefined {
  const [apiserver, etcd] = [findPeer("kube-apiserver"), findPeer("etcd")];
  if (!apiserver || !etcd) return undefined;
  return {
    name: `${apiserver.title}, ${etcd.title}`,
    store: [etcd.path, "--log-level=error"],
    apiserver: [apiserver.path],
    isUpstream: true,
  };
}

async function measure(
  client: Client,
  { what, beside, watched, aim = "", cpuAim = CPU_AIM, ...load }: Workload,
  lines: BuildLines,
  hasAims: boolean,
): Promise<void> {
  const { name, pids } = client.server;
  using watchers = watched && (await client.subscribe(watched));
  using other = beside && (await client.load(beside));
  using running = await client.load(load);
  const before = cpuSecondsOf(pids);
  const { requests, perSecond, p99, busy } = await running.result;
  const ended = (await watchers?.result)?.ended;
  // Large writes leave compression and snapshots behind, which would count for the next row.
  const after = watched ? await settledCpuSeconds(pids) : cpuSecondsOf(pids);
  const cpu = ((after - before) / requests) * 1000;
  log(`  ${what}: ${perSecond.toFixed(1)}/s, p99 ${p99.toFixed(1)} ms, CPU ${cpu.toFixed(2)} ms`);
  if (ended) log(`${name} ended ${ended} watches, and so did less work: ${what}`);
  if (busy > 0.9) log(`the client is what is measured: ${name}, ${what}`);
  lines.add(name, perSecond, what, "1/s", hasAims ? aim : "");
  lines.add(name, p99, `${what}: p99`, "ms", "", false);
  lines.add(name, cpu, `${what}: CPU time`, "ms", hasAims && load.inFlight ? cpuAim : "", false);
  if (!other) return;
  other.stop();
  lines.add(name, (await other.result).perSecond, `${what}: ${beside!.what} meanwhile`, "1/s", "");
}

/**
 * Runs all workloads on a newly started server. With `warm`, it runs them again after the JIT has
 * warmed up.
 */
async function session(
  programs: Programs,
  cpus: Cpus,
  sizes: Sizes,
  cold: BuildLines,
  warm?: BuildLines,
): Promise<void> {
  const { name } = programs;
  const hasAims = cpus === allCpus;
  log(`${programs.name} on CPUs ${cpus.server}`);
  await using server = await Server.make(programs, cpus.server);
  cold.add(name, await server.up(), "start until ready", "ms", "", false);
  await server.request(DEFINITIONS, databaseDefinition);
  const settled = Bun.sleep(programs.isUpstream ? NEW_CRD_DELAY : 0);
  const pass = async (namespace: string, lines: BuildLines) => {
    const client = await Client.make(server, namespace, cpus.client);
    for (const workload of workloads(namespace, sizes)) {
      if (workload.inGo && !hasGo) continue;
      if (workload.request.path.endsWith("/databases")) await settled;
      await measure(client, workload, lines, hasAims && lines === cold);
    }
  };
  await pass("cold", cold);
  cold.add(name, peakMemoryOf(server.pids), "peak memory", "MiB", hasAims ? "≥ 4×" : "", false);
  if (!warm) return;
  // Upstream's server has no JIT to warm up.
  if (!programs.isUpstream) await pass("warming", new BuildLines("unused"));
  await pass("warm", warm);
}

/** Measures the first creates on servers that were started as envtest starts them. */
async function envtestSessions(
  builds: readonly OwnBuild[],
  theirs: Programs | undefined,
  rounds: number,
  lines: BuildLines,
): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const sides: Programs[] = [];
  for (const build of builds) sides.push(await oursForEnvtest(build, scratchDirectory(cleanup)));
  if (theirs) sides.push(theirs);
  for (let round = 0; round < rounds; round++)
    for (const programs of sides) {
      log(`${programs.name} as envtest starts it`);
      await using server = await Server.make(programs, allCpus.server);
      lines.add(programs.name, await server.upAsEnvtest(), "start until healthy", "ms", "", false);
      await measure(
        await Client.admin(server, "suite", allCpus.client),
        firstCreates("suite"),
        lines,
        true,
      );
    }
}

/** Measures the fan-out of one object's changes to many watchers. */
async function fanOut(
  client: Client,
  watchers: number,
  events: number,
  lines: BuildLines,
): Promise<void> {
  const { server, namespace } = client;
  const name = `watched-by-${watchers}`;
  const path = `/api/v1/namespaces/${namespace}/configmaps`;
  const { metadata } = (await (await server.request(path, configMap(name, ""))).json()) as {
    metadata: { resourceVersion: string };
  };
  const change = updateConfigMap(namespace, name);
  using watching = await client.watch({
    path: `${path}?watch=1&resourceVersion=${metadata.resourceVersion}`,
    watchers,
    change,
    events,
  });
  const before = cpuSecondsOf(server.pids);
  const { seconds, busy } = await watching.result;
  const cpu = ((cpuSecondsOf(server.pids) - before) / (watchers * events)) * 1e6;
  if (busy > 0.9) log(`the client is what is measured: ${server.name}, ${watchers} watchers`);
  const what = `events to ${watchers} watchers`;
  lines.add(server.name, (watchers * events) / seconds, what, "1/s", "");
  lines.add(server.name, cpu, `${what}: CPU time`, "µs", "", false);
}

/** Many watchers, and then many pods. */
async function large(programs: Programs, lines: BuildLines): Promise<void> {
  const { name } = programs;
  log(`${programs.name} with many watchers and pods`);
  await using server = await Server.make(programs, allCpus.server);
  await server.up();
  const client = await Client.make(server, "large", allCpus.client);
  await fanOut(client, 1000, 100, lines);
  await fanOut(client, 10_000, 20, lines);
  await createPods(server, client.namespace, MANY_PODS);
  await server.down();
  lines.add(name, await server.up(), `start with ${MANY_PODS} pods`, "ms", "", false);
  lines.add(
    name,
    (await settledMemory(server.pids)).pss,
    "memory after that start",
    "MiB",
    "",
    false,
  );
}

/** Runs the workloads of one kind of large object on a new server. */
async function heavySession(
  programs: Programs,
  { definition, workloads }: HeavyGroup,
  isQuick: boolean,
  lines: BuildLines,
): Promise<void> {
  log(`${programs.name} with heavy objects`);
  await using server = await Server.make(programs, allCpus.server);
  await server.up();
  if (definition) {
    await server.request(DEFINITIONS, definition);
    if (programs.isUpstream) await Bun.sleep(NEW_CRD_DELAY);
  }
  const client = await Client.make(server, "heavy", allCpus.client);
  for (const workload of workloads(client.namespace, isQuick))
    await measure(client, workload, lines, true);
  lines.add(programs.name, peakMemoryOf(server.pids), "peak memory", "MiB", "", false);
}

export default async function api(options: BenchOptions): Promise<Row[]> {
  const { quick, only, baseline } = options;
  const rounds = quick ? 1 : options.rounds || ROUNDS;
  const theirs = upstream();
  const builds = await bothBuilds();
  if (baseline)
    builds.push({ name: `kubun at ${baseline}`, path: await baselineExecutable(baseline) });
  const sides = builds.map(programsOf);
  if (theirs) sides.push(theirs);
  const all: BuildLines[] = [];
  const linesOf = (group: string): BuildLines => {
    const lines = new BuildLines(`api, ${group}`);
    all.push(lines);
    return lines;
  };
  if (only.test("envtest")) await envtestSessions(builds, theirs, rounds, linesOf("envtest"));
  const sizes: Sizes = quick ? { changes: 200, seconds: 0.7 } : { changes: 300, seconds: 1 };
  const cold = linesOf("cold");
  const warm = !quick && only.test("warm") ? linesOf("warm") : undefined;
  // Alternate between the servers, because a shared machine's speed varies by a third.
  if (only.test("cold") || warm)
    for (let round = 1; round <= rounds; round++)
      for (const side of sides)
        await session(side, allCpus, sizes, cold, round === rounds ? warm : undefined);
  for (const [name, group] of Object.entries(heavyGroups)) {
    if (!only.test(name)) continue;
    const lines = linesOf(name);
    for (let round = 0; round < Math.min(rounds, MAX_HEAVY_ROUNDS); round++)
      for (const side of sides) await heavySession(side, group, quick, lines);
  }
  if (!quick && only.test("one CPU")) {
    const lines = linesOf("one CPU");
    for (const side of sides) await session(side, oneCpu, sizes, lines);
  }
  if (!quick && only.test("large")) {
    const lines = linesOf("large");
    for (const side of sides) await large(side, lines);
  }
  return all.flatMap((lines) => lines.rows());
}
