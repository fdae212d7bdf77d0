// The cost of connecting through a Service instead of directly to a pod.
import { Lines } from "../lines.ts";
import { findPeer } from "../peers.ts";
import type { BenchOptions, Row } from "../report.ts";
import { HAPROXY_ADDRESS, startHaproxy } from "./haproxy.ts";
import { kubeProxy, Machine, ours } from "./machine.ts";

const client = new URL("client.ts", import.meta.url).pathname;
const PORT = 8080;

export async function connections({ quick }: BenchOptions): Promise<Row[]> {
  await using machine = await Machine.make(2);
  const { node } = machine;
  await node.serve(0, PORT, "pod");
  await machine.fill(0, 1, () => [node.podIP(0)]);
  const direct = `${node.podIP(0)}:${PORT}`;
  /** Connections per second for each target. */
  const rates = async (seconds: number, ...targets: string[]) =>
    JSON.parse(await node.in(1, process.execPath, client, String(seconds), ...targets)) as number[];
  const rows: Row[] = [];
  const compare = async (what: string, target: string) => {
    const lines = new Lines("services");
    // Wait until the target accepts connections.
    while ((await rates(0.1, target))[0] === 0) await Bun.sleep(50);
    for (let i = 0; i < (quick ? 1 : 7); i++)
      for (const [n, rate] of (await rates(1, target, direct)).entries())
        lines.add(n === 0, rate, `connections through ${what}`, "1/s", "within 3 % of direct");
    rows.push(...lines.rows("direct"));
  };
  for (const program of [ours, ...(kubeProxy ? [kubeProxy] : [])]) {
    await using _proxy = await machine.proxy(program);
    await compare(
      program === ours ? "a ClusterIP" : `a ClusterIP of ${program.name}`,
      `${machine.addressOf(0)}:80`,
    );
  }
  const haproxy = findPeer("haproxy", "-v");
  if (haproxy) {
    await using _haproxy = await startHaproxy(machine, haproxy.path, direct);
    await compare(haproxy.title, HAPROXY_ADDRESS);
  }
  return rows;
}
