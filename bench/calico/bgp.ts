// Measures how long routes from BIRD take to reach a neighbor's RIB and kernel, for kubun's speaker
// and for another BIRD. It also simulates the convergence of a cluster's speakers.
import { readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { calico, documents, type Host, Lab, node } from "../../src/calico/bgp/interop/testing.ts";
import { neighbor, ownRoute, Simulation } from "../../src/calico/bgp/testing.ts";
import { titleWithVersion } from "../peers.ts";
import { until as pollUntil } from "../processes.ts";
import { type BenchOptions, NO_PEER, type Row, type Spread, spread } from "../report.ts";

/** Polls at a fixed interval, which is the resolution of the measured times. */
const until = <T>(
  what: string,
  poll: () => Promise<T>,
  matches: (found: T) => boolean,
): Promise<true> =>
  pollUntil(`did not see "${what}"`, 120, async () => matches(await poll()) || undefined, 50);

const routes = (count: number) =>
  Array.from({ length: count }, (_, i) => `${20 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}.0/24`);

interface Figures {
  /** Seconds since the speakers connected. */
  table: number;
  kernel: number;
  /** Seconds until the sender has learned this speaker's routes. */
  advertised: number;
  /** CPU seconds. */
  cpu: number;
  /** MiB. */
  memory: number;
}

const player = join(import.meta.dir, "../../src/calico/bgp/interop/testing/flooder.ts");

const HERTZ = 100;
function usage(pid: number): { cpu: number; memory: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1]!.split(" ");
  const memory = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1];
  return { cpu: (Number(fields[11]) + Number(fields[12])) / HERTZ, memory: Number(memory) / 1024 };
}

/**
 * Whether a process has entered its own network namespace, and that namespace has an established
 * TCP connection.
 */
function hasTcpConnection(pid: number): boolean {
  if (readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync("/proc/self/ns/net")) return false;
  const [names, values] = readFileSync(`/proc/${pid}/net/snmp`, "utf8")
    .match(/^Tcp:.*/gm)!
    .map((line) => line.split(" "));
  return Number(values![names!.indexOf("CurrEstab")]) > 0;
}

const COMMON = "connect delay time 1; connect retry time 1; error wait time 1,2;";

/** Starts the BIRD that originates the routes. */
async function sender(host: Host, count: number): Promise<void> {
  const list = routes(count).map((r) => `route ${r} blackhole;`);
  host.bird(`
    protocol static { ipv4; ${list.join("\n")} }
    protocol bgp peer { local as 64512; neighbor 10.9.0.1 as 64512; ${COMMON} ipv4 { import all; export where source = RTS_STATIC; next hop self; }; }`);
  await until(
    "BIRD has its routes",
    () => host.birdc("show route count", "bird.ctl"),
    (t) => t.includes(`${count} of`),
  );
}

/** Starts BIRD as the measured speaker, with its own routes to advertise back. */
function birdLearner(host: Host, own: readonly string[]) {
  return host.bird(`
    protocol kernel { ipv4 { export where source = RTS_BGP; }; }
    protocol static { ipv4; ${own.map((r) => `route ${r} blackhole;`).join("\n")} }
    protocol bgp peer { local as 64512; neighbor 10.9.0.2 as 64512; ${COMMON} ipv4 { import all; export where source = RTS_STATIC; next hop self; }; }`);
}

const ownRoutes = (count: number) =>
  routes(count).map((r) => r.replace(/^\d+/, (first) => String(Number(first) + 100)));

/** The routes come from BIRD, or from a peer that replays recorded UPDATEs. */
type Source = "BIRD" | "recorded";

async function learn(count: number, isOurs: boolean, from: Source): Promise<Figures> {
  await using lab = await Lab.make(2);
  const [learner, source] = lab.hosts as [Host, Host];
  if (from === "BIRD") await sender(source, count);
  else
    source.spawn("recorded", [
      process.execPath,
      player,
      learner.address,
      source.address,
      "recorded",
      String(count),
    ]);
  // The replaying peer ignores our routes, and their configuration file would dominate the memory
  // figure.
  const own = from === "BIRD" ? ownRoutes(count) : [];
  const child = isOurs
    ? learner.kubun(
        documents(
          node(learner, own),
          calico("BGPPeer", "peer", { peerIP: source.address, asNumber: 64_512 }),
        ),
      )
    : birdLearner(learner, own);
  const socket = isOurs ? "kubun.ctl" : "bird.ctl";
  // Asking the speaker would start the clock late, because it may answer only after it has
  // processed many routes.
  await pollUntil(
    "the speakers do not connect",
    120,
    async () => hasTcpConnection(child.pid) || undefined,
  );
  const [startedAt, before] = [performance.now(), usage(child.pid)];
  const since = () => (performance.now() - startedAt) / 1000;
  const hasRoutes = async (host: Host, at: string) =>
    Number(
      /(\d+) of \d+ routes for (\d+) networks/.exec(
        await host.birdc("show route count", at),
      )?.[2] ?? 0,
    );
  // Read the kernel's counter, because listing the routes would distort the timing.
  const inKernel = async () =>
    (await learner.run("cat", "/proc/net/fib_triestat")).match(/Prefixes:\s+(\d+)/)?.[1];
  const [table, kernel, advertised] = await Promise.all([
    until(
      "routes in the table",
      () => hasRoutes(learner, socket),
      (n) => n >= count + own.length,
    ).then(since),
    until("routes in the kernel", inKernel, (n) => Number(n) >= count).then(since),
    until(
      "routes at the sender",
      () => (from === "BIRD" ? hasRoutes(source, "bird.ctl") : Promise.resolve(2 * count)),
      (n) => n >= 2 * count,
    ).then(since),
  ]);
  const after = usage(child.pid);
  return { table, kernel, advertised, cpu: after.cpu - before.cpu, memory: after.memory };
}

/** The simulated convergence time with 1 ms of latency, and the total CPU time, in seconds. */
function converge(nodes: number, reflectors: number): { simulated: number; cpu: number } {
  const network = new Simulation(1);
  const ip = (n: number) => `10.0.${n >> 8}.${n & 255}`;
  const all = Array.from({ length: nodes }, (_, i) => i + 1);
  const isReflector = (n: number) => n <= reflectors;
  const before = process.cpuUsage();
  for (const n of all) {
    const others = all.filter(
      (o) => o !== n && (reflectors === 0 || isReflector(n) || isReflector(o)),
    );
    const neighbors = others.map((o) =>
      neighbor(ip(o), { passive: o > n, isReflectorClient: isReflector(n) && !isReflector(o) }),
    );
    network.add(ip(n), {
      neighbors,
      routes: [ownRoute(`10.${100 + (n >> 8)}.${n & 255}.0/26`)],
      ...(isReflector(n) ? { clusterId: 1 } : {}),
    });
  }
  while ([...network.nodes.values()].some((node) => node.speaker.ribs[0].selectedCount < nodes))
    network.run(10);
  return { simulated: network.now / 1000, cpu: process.cpuUsage(before).user / 1e6 };
}

export async function bgp({ quick }: BenchOptions): Promise<Row[]> {
  const count = quick ? 20_000 : 100_000;
  const found = {
    BIRD: { ours: [] as Figures[], bird: [] as Figures[] },
    recorded: { ours: [] as Figures[], bird: [] as Figures[] },
  };
  for (let round = 0; round < (quick ? 1 : 3); round++)
    for (const from of ["BIRD", "recorded"] as const) {
      found[from].bird.push(await learn(count, false, from));
      found[from].ours.push(await learn(count, true, from));
    }
  const peer = titleWithVersion("BIRD", ["bird", "--version"]);
  const row = (
    metric: string,
    unit: string,
    key: keyof Figures,
    aim: string,
    from: Source = "BIRD",
  ): Row => {
    const of = (who: "ours" | "bird"): Spread => spread(found[from][who].map((f) => f[key]));
    const [ours, peerValue] = [of("ours"), of("bird").median];
    return {
      name: "calico",
      metric,
      unit,
      ours,
      peer,
      peerValue,
      ratio: peerValue / ours.median,
      aim,
    };
  };
  const size = `${count / 1000} 000 routes`;
  const rows = [
    row(`${size} of BIRD's in the table`, "s", "table", "< 1 s, ≥ 0.5×"),
    row(`${size} of BIRD's in the kernel`, "s", "kernel", "< 3 s, ≥ 0.5×"),
    row(`${size} of a recorded stream in the table`, "s", "table", "< 1 s, ≥ 0.5×", "recorded"),
    row(`${size} of a recorded stream in the kernel`, "s", "kernel", "< 3 s, ≥ 0.5×", "recorded"),
    row(`${size} advertised to BIRD`, "s", "advertised", "≥ 0.5×"),
    row("total CPU time", "s", "cpu", "-"),
    row(`memory at most, with ${size} of a recorded stream`, "MiB", "memory", "-", "recorded"),
  ];
  for (const [what, reflectors] of [
    ["full mesh", 0],
    ["two reflectors", 2],
  ] as const) {
    const { simulated, cpu } = converge(quick ? 30 : 100, reflectors);
    const common = { name: "calico", ...NO_PEER, aim: "-" };
    rows.push({
      ...common,
      metric: `${quick ? 30 : 100} nodes agree, ${what} (simulated)`,
      unit: "s",
      ours: spread([simulated]),
    });
    rows.push({ ...common, metric: `total CPU time, ${what}`, unit: "s", ours: spread([cpu]) });
  }
  return rows;
}
