// Services beside what others have for them. Each file of services/ measures one thing.
// KUBUN_KUBE_PROXY and KUBUN_HAPROXY are paths of the programs; those on PATH are found.
import type { BenchOptions, Row } from "./report.ts";
import { changes } from "./services/changes.ts";
import { connections } from "./services/connections.ts";
import { flows } from "./services/flows.ts";

export default async function services(options: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const measure of [connections, flows, changes]) rows.push(...(await measure(options)));
  return rows;
}
