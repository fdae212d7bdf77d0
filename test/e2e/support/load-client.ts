// A client for a host of a TestNetwork. It writes ConfigMaps without a pause and watches the Nodes,
// through any of several API servers, and prints what happens as JSON lines. Arguments: a
// kubeconfig, a label value, the servers.
import type * as core from "../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../src/api/rules/conditions.ts";
import { ServerPool } from "../../../src/client/failover.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { Informer } from "../../../src/client/informer.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { configMaps, nodes } from "../../../src/client/resources.ts";

export type LoadEvent = { acknowledged: string; at: number } | { notReady: string };

/** Milliseconds between the writes of one writer, which leaves CPU for the cluster. */
const PAUSE = 40;

const [kubeconfig = "", run = "", ...servers] = process.argv.slice(2);
const pool = new ServerPool({ servers });
const api = new HttpTransport(await loadKubeconfig(kubeconfig), { fetch: pool.fetch });
const print = (event: LoadEvent): void => console.log(JSON.stringify(event));

const informer = new Informer<core.Node>(api, nodes);
informer.on({
  update: (before, node) =>
    void (isReady(before) && !isReady(node) && print({ notReady: node.metadata.name! })),
});
informer.start();
await informer.synced;

process.stdin.on("end", () => process.exit(0)).resume();
for (let tick = 0; ; tick++) {
  const name = `${run}-${tick}`;
  // Not awaited: a write that hangs must not hide how soon the next one succeeds.
  api.create({ ...configMaps, namespace: "default" }, { metadata: { name, labels: { run } } }).then(
    () => print({ acknowledged: name, at: performance.now() }),
    // Whether it was stored is open.
    () => {},
  );
  await Bun.sleep(PAUSE);
}
