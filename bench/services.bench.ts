// Services, compared with kube-proxy and HAProxy from KUBUN_KUBE_PROXY, KUBUN_HAPROXY or PATH. Each file in services/
// measures one thing.
import type { BenchOptions, Row } from "./report.ts";
import { changes } from "./services/changes.ts";
import { connections } from "./services/connections.ts";
import { flows } from "./services/flows.ts";

export default async function services(options: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const measure of [connections, flows, changes]) rows.push(...(await measure(options)));
  return rows;
}
