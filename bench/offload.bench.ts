// The udp backend at each level of kernel offload. All variants run in one session, because a
// machine's speed varies between sessions.
import type { TestNetwork } from "../src/flannel/testing.ts";
import {
  connectBy,
  dataPathNames,
  type PeerName,
  peerTitles,
  twoHosts,
} from "./overlay/networks.ts";
import { roundTrips, transfer } from "./overlay/traffic.ts";
import { type BenchOptions, type Row, type Spread, spread } from "./report.ts";

const OFFLOAD = "udp with offload";
const DATAGRAMS = "udp by datagrams";
const PACKETS = "udp by packets";

interface Measure {
  metric: string;
  unit: string;
  lowerIsBetter?: boolean;
}

const measures = {
  stream: { metric: "TCP, 1 stream", unit: "Gbit/s" },
  streams: { metric: "TCP, 4 streams", unit: "Gbit/s" },
  cpu: { metric: "CPU of both hosts and programs, TCP", unit: "s/GB", lowerIsBetter: true },
  udp64: { metric: "UDP, 64 bytes", unit: "k/s" },
  udp512: { metric: "UDP, 512 bytes", unit: "k/s" },
  udp1400: { metric: "UDP, 1400 bytes", unit: "k/s" },
  latency: { metric: "ping and answer", unit: "µs", lowerIsBetter: true },
} satisfies Record<string, Measure>;
type Figures = Record<keyof typeof measures, number>;

async function once(network: TestNetwork, name: string, seconds: number): Promise<Figures> {
  await using dataPath = await connectBy(name, network);
  const run = (...argv: string[]) => transfer(network, dataPath, seconds, ...argv);
  const datagrams = async (length: number) =>
    (await run("-u", "-b", "0", "-l", String(length))).packets / 1000;
  const stream = await run();
  return {
    stream: stream.gigabits,
    cpu: stream.cpu,
    streams: (await run("-P", "4")).gigabits,
    udp64: await datagrams(64),
    udp512: await datagrams(512),
    udp1400: await datagrams(1400),
    latency: (await roundTrips(network, 500, 0.002)).p50,
  };
}

/** What is compared, and the aim for each measure that has one. */
const comparisons: readonly [
  ours: string,
  peer: PeerName,
  aims: Partial<Record<keyof typeof measures, string>>,
][] = [
  [OFFLOAD, "vxlan", {}],
  [OFFLOAD, "veth", {}],
  [OFFLOAD, "passthrough", {}],
  [OFFLOAD, "flanneld", {}],
  [DATAGRAMS, "vxlan", { stream: "≥ 1.5 Gbit/s" }],
  [DATAGRAMS, "flanneld", {}],
  [PACKETS, "vxlan", { stream: "≥ 1.5 Gbit/s" }],
  [PACKETS, "flanneld", {}],
];

export default async function offload({ quick }: BenchOptions): Promise<Row[]> {
  const compared = dataPathNames.filter((name) => comparisons.some((row) => row.includes(name)));
  const found = new Map<string, Figures[]>(compared.map((name) => [name, []]));
  {
    await using network = await twoHosts();
    for (let round = 0; round < (quick ? 1 : 5); round++)
      for (const [name, figures] of found) figures.push(await once(network, name, quick ? 1 : 2));
  }
  const of = (name: string, measure: keyof typeof measures): Spread =>
    spread(found.get(name)!.map((f) => f[measure]));
  const rows: Row[] = [];
  for (const [ours, peer, aims] of comparisons) {
    if (!found.has(peer)) continue;
    for (const [key, { metric, unit, ...rest }] of Object.entries(measures) as [
      keyof typeof measures,
      Measure,
    ][]) {
      const [a, b] = [of(ours, key), of(peer, key).median];
      const ratio = rest.lowerIsBetter ? b / a.median : a.median / b;
      rows.push({
        name: "offload",
        metric: `${metric}: ${ours}`,
        unit,
        ours: a,
        peer: peerTitles[peer],
        peerValue: b,
        ratio,
        aim: aims[key] ?? "-",
      });
    }
  }
  return rows;
}
