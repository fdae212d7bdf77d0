// How long a test waits for a real pod: from `Cluster.start` to its first response. The library runs
// dist/kubun, in whichever build that is.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../src/library/mod.ts";
import { root } from "./cluster.ts";
import { Lines } from "./lines.ts";
import type { BenchOptions, Row } from "./report.ts";

const manifests = ["configmap", "deployment", "service"].map((name) =>
  readFileSync(join(root, `examples/hello/${name}.yaml`), "utf8"),
);

export default async function library({ quick }: BenchOptions): Promise<Row[]> {
  const lines = new Lines("library");
  // The first start may compile the executable.
  await (await Cluster.start({ nodes: 1 })).stop();
  for (let round = 0; round < (quick ? 3 : 7); round++) {
    const started = performance.now();
    const record = (metric: string, aim = ""): void =>
      lines.add(true, (performance.now() - started) / 1000, metric, "s", aim, false);
    await using cluster = await Cluster.start({ nodes: 1 });
    record("Cluster.start with a real node");
    await cluster.apply(manifests.join("---\n"));
    await cluster.waitFor("apps/v1/Deployment", "hello", ({ status }) => !!status?.readyReplicas);
    const text = await (await fetch(await cluster.serviceUrl("hello"))).text();
    if (!text.startsWith("Hello from")) throw new Error(`the pod answered: ${text}`);
    record("from Cluster.start to the first response of a pod", "< 1.5");
  }
  return lines.rows(null);
}
