// The cost of a growing cluster, and whether it meets upstream's SLOs for API and pod startup
// latency under churn. KUBUN_SCALE=NODES,PODS overrides the default of 5000,150000.
import { type BenchOptions, NO_PEER, type Row, spread } from "./report.ts";
import { ScaledCluster } from "./scale/cluster.ts";

/** The fractions of the pod count at which the cluster is measured. */
const steps = [0.1, 0.25, 0.5, 0.75, 1];
const PER_SECOND = 100;

function size(quick: boolean): [nodes: number, pods: number] {
  const text = process.env.KUBUN_SCALE ?? (quick ? "100,1000" : "5000,150000");
  const [nodes = 0, pods = 0] = text.split(",").map(Number);
  if (!(nodes > 0 && pods > 0))
    throw new Error(`KUBUN_SCALE is ${text}, and not two numbers such as 1000,30000`);
  return [nodes, pods];
}

export default async function scale({ quick }: BenchOptions): Promise<Row[]> {
  const [nodes, pods] = size(quick);
  const rows: Row[] = [];
  await using cluster = await ScaledCluster.start(nodes);
  for (const step of quick ? [1] : steps) {
    const count = Math.ceil(pods * step);
    const add = (metric: string, unit: string, value: number, aim: string) => {
      const row = {
        name: "scale",
        metric: `${count} pods on ${nodes} nodes: ${metric}`,
        unit,
        ours: spread([value]),
        aim,
      };
      rows.push({ ...row, ...NO_PEER });
      // Print each result early, because a long run may be interrupted.
      console.error(`${row.metric}: ${value.toFixed(2)} ${unit}`);
    };
    add("CPU time per new pod", "ms", await cluster.grow(count), "the same at every size");
    const churn = await cluster.replace(PER_SECOND, quick ? 5 : 10);
    add("pods replaced", "pods/s", churn.rate, String(PER_SECOND));
    add("API latency meanwhile, p99", "ms", churn.calls, "1000");
    add("pod startup latency, p99", "s", churn.start, "5");
    add("CPUs in use", "", churn.cpu, "1");
    add("memory", "MiB", cluster.memory, "8192");
    add("store on the disk", "MiB", cluster.stored, "2048");
  }
  return rows;
}
