// A large cluster of simulated nodes, against Kubernetes' SLOs: see scale/scenario.ts.
// KUBUN_SCALE=NODES,PODS[,SECONDS] overrides a group's size, and the interval of compactions.
import { UsageError } from "../src/api/options/usage-error.ts";
import { executable } from "../src/testing/executable.ts";
import { baselineExecutable } from "./baseline.ts";
import { rowsBesidePeers, type Samples } from "./lines.ts";
import { findPeer } from "./peers.ts";
import { type BenchOptions, type Row, runGroups } from "./report.ts";
import { runScenario } from "./scale/scenario.ts";
import { kubunSide, type Side, type Size, upstreamSide } from "./scale/sides.ts";

function sizeOf(fallback: string): Size {
  const text = process.env.KUBUN_SCALE ?? fallback;
  const [nodes = 0, pods = 0, compactionSeconds = 300] = text.split(",").map(Number);
  if (!(nodes >= 10 && pods > 0 && compactionSeconds > 0))
    throw new UsageError(
      `KUBUN_SCALE is ${text}: give at least 10 nodes, and pods, as in 1000,30000`,
    );
  return { nodes, pods, compactionSeconds };
}

/** Runs the sides one after the other. The first is kubun's. */
async function compare(
  group: string,
  fullSize: string,
  sides: readonly Side[],
  { quick }: BenchOptions,
): Promise<Row[]> {
  const size = sizeOf(quick ? "10,60,1" : fullSize);
  const samples: Samples[] = [];
  for (const side of sides) samples.push(await runScenario(side, size, quick));
  const name = `scale, ${group}, ${size.nodes} nodes, ${size.pods} pods`;
  return rowsBesidePeers(name, samples[0]!, samples.slice(1));
}

async function embedded(options: BenchOptions): Promise<Row[]> {
  const { baseline } = options;
  const sides = [kubunSide("kubun", executable)];
  if (baseline) sides.push(kubunSide(baseline, await baselineExecutable(baseline)));
  return compare("embedded", "5000,150000", sides, options);
}

async function etcd(options: BenchOptions): Promise<Row[]> {
  const peer = findPeer("etcd");
  if (!peer) return [];
  return compare(peer.title, "1000,30000", [kubunSide("kubun", executable, peer)], options);
}

async function upstream(options: BenchOptions): Promise<Row[]> {
  const peer = upstreamSide(executable);
  if (!peer) return [];
  return compare("upstream", "200,6000,60", [kubunSide("kubun", executable), peer], options);
}

export default (options: BenchOptions): Promise<Row[]> =>
  runGroups({ embedded, etcd, upstream }, options);
