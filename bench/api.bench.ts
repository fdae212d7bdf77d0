// The API server on our store beside upstream's on etcd: each pair on one CPU and
// the load on another, one run of each in turn. Requests come over HTTP/2 and TLS,
// as kubectl's and client-go's do.
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { createPods } from "./api/fill.ts";
import type { Job, Loaded } from "./api/load.ts";
import type { Prepared } from "./api/requests.ts";
import * as requests from "./api/requests.ts";
import { checkout, compiled, OURS, type Programs, Server } from "./api/servers.ts";
import type { Watched, WatchJob } from "./api/watchers.ts";
import { Lines } from "./lines.ts";
import { cpuSecondsOf, memoryOf, settledMemory } from "./processes.ts";
import type { BenchOptions, Row } from "./report.ts";

const cpus = availableParallelism() > 1 ? { server: "0", client: "1" } : { server: "0", client: "0" };

const say = (text: string) => console.error(`  ${text}`);

/** Upstream's kube-apiserver with an etcd, where both are there. */
function upstream(): Programs | undefined {
  const apiserver = process.env.KUBUN_KUBE_APISERVER || Bun.which("kube-apiserver");
  const etcd = process.env.KUBUN_ETCD || Bun.which("etcd");
  if (apiserver && etcd) return { name: "kube-apiserver", store: [etcd, "--log-level=error"], apiserver: [apiserver] };
  say("without upstream's: no kube-apiserver on PATH or in KUBUN_KUBE_APISERVER, or no etcd");
  return undefined;
}

/** Runs a program of load beside the servers, and gives each line that it says to `heard`. */
async function beside<T>(script: string, job: object, heard: (line: string) => void = () => {}): Promise<T> {
  const command = ["taskset", "-c", cpus.client, process.execPath, join(import.meta.dirname, "api", script), JSON.stringify(job)];
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
  try {
    let last = "";
    let rest = "";
    for await (const chunk of child.stdout) {
      const lines = (rest + new TextDecoder().decode(chunk)).split("\n");
      rest = lines.pop()!;
      for (const line of lines) {
        last = line;
        heard(line);
      }
    }
    if ((await child.exited) !== 0) throw new Error(`${script} failed`);
    return JSON.parse(last) as T;
  } finally {
    child.kill("SIGKILL");
  }
}

/** Numbers that no request of a server has had yet. */
const numbers = new WeakMap<Server, number>();

function load(server: Server, request: Prepared, count: number, inFlight = 1): Promise<Loaded> {
  const from = numbers.get(server) ?? 0;
  numbers.set(server, from + count);
  const connections = Math.min(inFlight, 4);
  const { host, token } = server;
  const job: Job = { host, token, request, requests: count, from, connections, streams: Math.ceil(inFlight / connections) };
  return beside<Loaded>("load.ts", job);
}

/** What is compared: a request, how many are under way, and how long it is sent. */
interface Work {
  what: string;
  aim: string;
  request(server: Server): Prepared | Promise<Prepared>;
  inFlight: number;
  /** Requests of the warm-up, which tells how many fill the time: until then the engine compiles what they run through. */
  warmUp: number;
}

/** Seconds that a warm-up takes at most, beside its first part. */
const WARM_UP = 10;

/** Resolves with what measures so many seconds of it. */
async function warmedUp(server: Server, work: Work, lines: Lines): Promise<(seconds: number) => Promise<void>> {
  const request = await work.request(server);
  const isOurs = server.name === OURS;
  // Upstream's was compiled before it started.
  const wanted = isOurs ? work.warmUp : work.warmUp / 10;
  // A part tells how long the rest would take, on a machine that may have other work.
  const part = Math.ceil(wanted / 5);
  const first = await load(server, request, part, work.inFlight);
  const rest = Math.round(Math.min(wanted - part, first.perSecond * WARM_UP));
  const warm = rest > 0 ? await load(server, request, rest, work.inFlight) : first;
  return async (seconds) => {
    const count = Math.max(work.inFlight, Math.round(warm.perSecond * seconds));
    const before = cpuSecondsOf(server.pids);
    const loaded = await load(server, request, count, work.inFlight);
    const cpu = ((cpuSecondsOf(server.pids) - before) / count) * 1e6;
    if (loaded.busy > 0.9) say(`the client is what is measured: ${server.name}, ${work.what}`);
    const { what, aim } = work;
    lines.add(isOurs, loaded.perSecond, what, "1/s", aim);
    lines.add(isOurs, cpu, `CPU time of ${what}`, "µs", aim, false);
    lines.add(isOurs, loaded.p50, `p50 of ${what}`, "ms", "", false);
    lines.add(isOurs, loaded.p99, `p99 of ${what}`, "ms", "", false);
  };
}

/** The servers take turns, since a shared machine is a third faster at one moment than at another. */
async function measure(servers: readonly Server[], work: Work, { rounds, seconds }: Plan, lines: Lines): Promise<void> {
  const runs: [name: string, run: (seconds: number) => Promise<void>][] = [];
  for (const server of servers)
    await step(`${server.name}: ${work.what}, warming up`, async () => void runs.push([server.name, await warmedUp(server, work, lines)]));
  for (let round = 0; round < rounds; round++) for (const [name, run] of runs) await step(`${name}: ${work.what}`, () => run(seconds));
}

/** The paths of all pages of a list, from the first. */
async function pages(server: Server): Promise<string[]> {
  const paths = [requests.page(500)];
  for (;;) {
    const { metadata } = (await (await server.ask(paths.at(-1)!)).json()) as { metadata: { continue?: string } };
    if (!metadata.continue) return paths;
    paths.push(requests.page(500, metadata.continue));
  }
}

const simple = (request: Prepared) => () => request;

/** What needs no more than a few objects. */
const few: readonly Work[] = [
  { what: "get", aim: "≥ 10×", request: simple(requests.get), inFlight: 64, warmUp: 20_000 },
  { what: "create of a ConfigMap", aim: "≥ 5×", request: simple(requests.createConfigMap), inFlight: 64, warmUp: 20_000 },
  { what: "create of a pod", aim: "≥ 5×", request: simple(requests.createPod), inFlight: 64, warmUp: 20_000 },
  { what: "update", aim: "≥ 1×", request: simple(requests.update), inFlight: 1, warmUp: 1000 },
  { what: "patch", aim: "≥ 1×", request: simple(requests.patch), inFlight: 1, warmUp: 1000 },
  { what: "apply", aim: "≥ 1×", request: simple(requests.apply), inFlight: 1, warmUp: 1000 },
];

const many: readonly Work[] = [
  { what: "list of all pods", aim: "≥ 5×", request: simple(requests.list()), inFlight: 2, warmUp: 10 },
  {
    what: "list of all pods in protobuf",
    aim: "≥ 5×",
    request: simple(requests.list("application/vnd.kubernetes.protobuf")),
    inFlight: 2,
    warmUp: 10,
  },
  {
    what: "page of 500 of them",
    aim: "≥ 5×",
    request: async (server) => ({ method: "GET", paths: await pages(server) }),
    inFlight: 4,
    warmUp: 40,
  },
  { what: "list of one node's pods", aim: "≥ 1×", request: simple(requests.onNode("node-7")), inFlight: 4, warmUp: 40 },
];

const cbor: Work = {
  what: "list of all pods in CBOR",
  aim: "",
  request: simple(requests.list("application/cbor")),
  inFlight: 2,
  warmUp: 10,
};

/** Changes of one object to many watchers. */
async function fanOut(server: Server, watchers: number, events: number, lines: Lines): Promise<void> {
  // The collection's version, not an object's: others have changed since that did, and each watch would hear of them first.
  const { metadata } = (await (await server.ask(requests.newest)).json()) as { metadata: { resourceVersion: string } };
  const { host, token } = server;
  const job: WatchJob = { host, token, path: requests.watch(metadata.resourceVersion), watchers, events };
  let changes: Promise<unknown> | undefined;
  let before = 0;
  const watched = await beside<Watched>("watchers.ts", job, (line) => {
    if (line !== "ready") return;
    before = cpuSecondsOf(server.pids);
    changes = load(server, requests.update, events);
  });
  const cpu = cpuSecondsOf(server.pids) - before;
  await changes;
  if (watched.busy > 0.9) say(`the client is what is measured: ${server.name}, ${watchers} watchers`);
  const what = `events to ${watchers} watcher${watchers > 1 ? "s" : ""}`;
  lines.add(server.name === OURS, (watchers * events) / watched.seconds, what, "1/s", "≥ 1×");
  lines.add(server.name === OURS, (cpu / (watchers * events)) * 1e6, `CPU time of an event to ${watchers}`, "µs", "≥ 1×", false);
}

interface Plan {
  rounds: number;
  seconds: number;
  /** In the lists. */
  pods: number;
  /** In memory. */
  held: number;
  /** Watchers, and events that each gets. */
  watches: readonly [number, number][];
}

const plans: Record<"quick" | "whole", Plan> = {
  quick: {
    rounds: 1,
    seconds: 1,
    pods: 2000,
    held: 10_000,
    watches: [
      [1, 300],
      [100, 100],
      [1000, 20],
    ],
  },
  whole: {
    rounds: 3,
    seconds: 2,
    pods: 10_000,
    held: 100_000,
    watches: [
      [1, 1000],
      [100, 200],
      [1000, 100],
      [10_000, 20],
    ],
  },
};

async function startOfCheckout(): Promise<number> {
  await using server = await Server.make(checkout, cpus.server);
  return await server.up();
}

/** Starts with nothing stored, and with what one server has. */
async function starts(server: Server, lines: Lines): Promise<void> {
  const isOurs = server.name === OURS;
  const first = await server.up();
  lines.add(isOurs, first, "first start, until ready", "ms", "≥ 10×", false);
  lines.add(isOurs, isOurs ? await startOfCheckout() : first, "the same from a checkout", "ms", "", false);
  await server.down();
  lines.add(isOurs, await server.up(), "start, until ready", "ms", "≥ 10×", false);
}

async function memory(programs: Programs, pods: number, lines: Lines): Promise<void> {
  await using server = await Server.make(programs, cpus.server);
  await server.up();
  await load(server, requests.createNamespace, 1);
  await load(server, requests.createAccount, 1);
  await createPods(server, pods);
  const isOurs = programs.name === OURS;
  const held = `${pods.toLocaleString("en").replaceAll(",", " ")} pods`;
  lines.add(isOurs, (await settledMemory(server.pids)).pss, `memory with ${held}, written before`, "MiB", "≥ 3×", false);
  await server.down();
  lines.add(isOurs, await server.up(), `start with ${held}`, "ms", "≥ 1×", false);
  lines.add(isOurs, memoryOf(server.pids).pss, "memory after that start", "MiB", "≥ 3×", false);
}

/** A server that gives up on a busy machine lacks a figure, and the others are measured all the same. */
async function step(what: string, run: () => Promise<void>): Promise<void> {
  say(what);
  await run().catch((error: Error) => say(`left out, as it failed: ${what}: ${error.message}`));
}

async function withServers(
  sides: readonly Programs[],
  start: (server: Server) => Promise<unknown>,
  use: (servers: readonly Server[]) => Promise<void>,
): Promise<void> {
  await using made = new AsyncDisposableStack();
  const servers: Server[] = [];
  for (const programs of sides) {
    const server = made.use(await Server.make(programs, cpus.server));
    servers.push(server);
    say(`${programs.name}: starts`);
    await start(server);
    for (const request of [requests.createNamespace, requests.createAccount, requests.createHot]) await load(server, request, 1);
  }
  await use(servers);
}

export default async function api({ quick }: BenchOptions): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "whole"];
  using ours = await compiled();
  const theirs = upstream();
  const sides = theirs ? [ours, theirs] : [ours];
  const lines = new Lines("api");
  await withServers(
    sides,
    (server) => starts(server, lines),
    async (servers) => {
      for (const work of few) await measure(servers, work, plan, lines);
      for (const [watchers, events] of plan.watches)
        for (const server of servers) await step(`${server.name}: ${watchers} watchers`, () => fanOut(server, watchers, events, lines));
    },
  );
  // New ones, since the quicker has made more pods by now, and would have more to list.
  await withServers(
    sides,
    (server) => server.up(),
    async (servers) => {
      for (const server of servers) await step(`${server.name}: pods for lists`, () => createPods(server, plan.pods));
      for (const work of many) await measure(servers, work, plan, lines);
      // Upstream's has it behind a feature gate.
      await measure(servers.slice(0, 1), cbor, { ...plan, rounds: 1 }, lines);
    },
  );
  for (const programs of sides) await step(`${programs.name}: memory with ${plan.held} pods`, () => memory(programs, plan.held, lines));
  return lines.rows(theirs?.name ?? null);
}
