// Installing the CRDs of published projects with kubectl, until discovery lists all of them.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { mustRun } from "../../src/platform/process.ts";
import { kubectl135 } from "../../test/e2e/support/tools.ts";
import { until } from "../processes.ts";
import { moduleDirectory } from "./go-modules.ts";
import { connect, measure, scratchDirectory, type Task, TIMEOUT } from "./task.ts";

/** Go modules, and the directory of their CRDs. */
const sources = [
  ["github.com/cert-manager/cert-manager@v1.21.1", "deploy/crds"],
  ["sigs.k8s.io/gateway-api@v1.5.1", "config/crd/experimental"],
  ["istio.io/api@v1.31.1", "kubernetes"],
  ["github.com/prometheus-operator/prometheus-operator@v0.92.1", "example/prometheus-operator-crd"],
  ["sigs.k8s.io/cluster-api@v1.14.2", "core/config/crd/bases"],
  ["sigs.k8s.io/kueue@v0.17.0", "config/components/crd/bases"],
  ["github.com/external-secrets/external-secrets@v0.16.2", "config/crds/bases"],
] as const;

interface Definition {
  kind: string;
  metadata: { name: string };
  spec: { group: string; names: { plural: string } };
}

/** Returns `count` CRDs. If too few are published, they are repeated in other API groups. */
async function definitions(count: number): Promise<Definition[]> {
  const published: Definition[] = [];
  for (const [module, path] of sources) {
    if (published.length >= count) break;
    const dir = join(await moduleDirectory(module), path);
    const files = readdirSync(dir).filter((file) => file.endsWith(".yaml"));
    const objects = files.sort().flatMap((file) => parseAllDocuments(readFileSync(join(dir, file), "utf8")).map((d) => d.toJS()));
    published.push(...objects.filter((object) => object?.kind === "CustomResourceDefinition"));
  }
  console.error(`${Math.min(count, published.length)} of the ${count} CRDs are distinct`);
  return Array.from({ length: count }, (_, i) => {
    const { metadata, spec, ...rest } = published[i % published.length]!;
    const copy = Math.floor(i / published.length);
    const group = copy === 0 ? spec.group : `copy${copy}.${spec.group}`;
    return { ...rest, metadata: { ...metadata, name: `${spec.names.plural}.${group}` }, spec: { ...spec, group } };
  });
}

export const crds: Task = {
  name: "crds",
  rounds: 1,
  async prepare(quick) {
    const kubectl = kubectl135();
    const items = await definitions(quick ? 15 : 300);
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const dir = scratchDirectory(parts);
      const file = join(dir, "crds.json");
      writeFileSync(file, items.map((item) => JSON.stringify(item)).join("\n"));
      const cluster = await side.simulated(parts, 1);
      await connect(parts, cluster.kubeconfig);
      const runKubectl = (...args: string[]) => mustRun([kubectl, `--kubeconfig=${cluster.kubeconfig}`, `--cache-dir=${dir}`, ...args]);
      const listed = async () => {
        const served = new Set((await runKubectl("api-resources", "--output=name")).split("\n"));
        return items.every(({ metadata }) => served.has(metadata.name)) || undefined;
      };
      await measure(cluster, report, `install ${items.length} CRDs`, async () => {
        await runKubectl("apply", "--server-side", "--filename", file);
        await until("discovery lacks some CRDs", TIMEOUT, listed, 100);
      });
    };
  },
};
