// Flannel's udp backend beside kernel VXLAN, its own system calls with no packet processing, and
// the udp backend of upstream's flanneld. Each has its own pair of hosts, and they take turns in
// short rounds, so that a change in the machine's speed affects all.
import type { TestNetwork } from "../src/flannel/testing.ts";
import {
  connectBy,
  type DataPath,
  dataPathNames,
  disableLinkOffloads,
  type PeerName,
  peerTitles,
  twoHosts,
} from "./overlay/networks.ts";
import { idleCpu, roundTrips, transfer } from "./overlay/traffic.ts";
import { type BenchOptions, type Row, spread } from "./report.ts";

const OURS = "kubun";

/** The link between the two hosts. */
interface Link {
  name: string;
  hasOffloads: boolean;
  peers: readonly PeerName[];
}

const links: readonly Link[] = [
  { name: "with offloads", hasOffloads: true, peers: ["vxlan", "passthrough", "flanneld"] },
  { name: "without offloads", hasOffloads: false, peers: ["vxlan"] },
];

interface Measure {
  metric: string;
  unit: string;
  lowerIsBetter: boolean;
  aims?: Partial<Record<PeerName, string>>;
}

const measures = {
  stream: {
    metric: "TCP, 1 stream",
    unit: "Gbit/s",
    lowerIsBetter: false,
    aims: { vxlan: "≥ 0.8×", passthrough: "≥ 0.9×" },
  },
  streams: {
    metric: "TCP, 4 streams",
    unit: "Gbit/s",
    lowerIsBetter: false,
    aims: { vxlan: "≥ 0.8×", passthrough: "≥ 0.9×" },
  },
  cpu: { metric: "CPU, TCP with 1 stream", unit: "ms/Gbit", lowerIsBetter: true },
  p50: {
    metric: "round trip, back to back, p50",
    unit: "µs",
    lowerIsBetter: true,
    aims: { vxlan: "at most 60 µs more" },
  },
  p99: { metric: "round trip, back to back, p99", unit: "µs", lowerIsBetter: true },
  sparseP50: {
    metric: "round trip, every 2 ms, p50",
    unit: "µs",
    lowerIsBetter: true,
    aims: { vxlan: "at most 60 µs more" },
  },
  sparseP99: { metric: "round trip, every 2 ms, p99", unit: "µs", lowerIsBetter: true },
  idle: { metric: "idle CPU per host", unit: "ms/s", lowerIsBetter: true },
} satisfies Record<string, Measure>;
type Key = keyof typeof measures;

interface Subject {
  network: TestNetwork;
  dataPath: DataPath;
  samples: Partial<Record<Key, number>>[];
}

async function round({ network, dataPath }: Subject): Promise<Omit<Record<Key, number>, "idle">> {
  const stream = await transfer(network, dataPath, 1);
  const streams = await transfer(network, dataPath, 1, "-P", "4");
  const sparse = await roundTrips(network, 300, 0.002);
  return {
    stream: stream.gigabits,
    streams: streams.gigabits,
    cpu: (stream.cpu * 1000) / 8,
    sparseP50: sparse.p50,
    sparseP99: sparse.p99,
    ...(await roundTrips(network, 3000, 0)),
  };
}

async function compareOn(link: Link, quick: boolean): Promise<Row[]> {
  await using stack = new AsyncDisposableStack();
  const subjects: Subject[] = [];
  const peers = link.peers.filter((name) => dataPathNames.includes(name));
  for (const name of [OURS, ...peers]) {
    const network = stack.use(await twoHosts());
    if (!link.hasOffloads) await disableLinkOffloads(network);
    subjects.push({ network, dataPath: stack.use(await connectBy(name, network)), samples: [] });
  }
  for (let i = 0; i < (quick ? 1 : 5); i++)
    for (const subject of subjects) subject.samples.push(await round(subject));
  await Promise.all(
    subjects.map(async ({ dataPath, samples }) =>
      samples.push({ idle: await idleCpu(dataPath, quick ? 2 : 5) }),
    ),
  );

  const of = ({ samples }: Subject, key: Key) =>
    spread(samples.flatMap((sample) => sample[key] ?? []));
  return peers.flatMap((peer, i) =>
    (Object.entries(measures) as [Key, Measure][]).map(
      ([key, { metric, unit, lowerIsBetter, aims }]): Row => {
        const [ours, peerValue] = [of(subjects[0]!, key), of(subjects[i + 1]!, key).median];
        const ratio = lowerIsBetter ? peerValue / ours.median : ours.median / peerValue;
        return {
          name: `overlay, ${link.name}`,
          metric,
          unit,
          ours,
          peer: peerTitles[peer],
          peerValue,
          ratio: key === "idle" ? null : ratio,
          aim: aims?.[peer] ?? "-",
        };
      },
    ),
  );
}

export default async function overlay({ quick, only }: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const link of links) if (only.test(link.name)) rows.push(...(await compareOn(link, quick)));
  return rows;
}
