// Services, compared with kube-proxy and HAProxy from KUBUN_KUBE_PROXY, KUBUN_HAPROXY or PATH. Each
// file in services/ measures one thing.
import { type BenchOptions, type Row, runGroups } from "./report.ts";
import { changes } from "./services/changes.ts";
import { connections } from "./services/connections.ts";
import { flows } from "./services/flows.ts";
import { relay } from "./services/userspace.ts";

export default function services(options: BenchOptions): Promise<Row[]> {
  return runGroups(
    {
      connections,
      flows,
      userspace: relay,
      changes: ({ quick }) => changes([100, 1000], quick),
      large: async ({ quick }) => (quick ? [] : changes([10_000], false)),
    },
    options,
  );
}
