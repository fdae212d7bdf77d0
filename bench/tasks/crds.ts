// Installing the user's CRDs with kubectl, until discovery lists all of them.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { UsageError } from "../../src/api/options/usage-error.ts";
import { mustRun } from "../../src/platform/process.ts";
import { readTextFile } from "../../src/platform/text-file.ts";
import { kubectl135 } from "../../test/e2e/support/tools.ts";
import { until } from "../processes.ts";
import { connect, measure, scratchDirectory, type Task, TIMEOUT } from "./task.ts";

interface Definition {
  kind: string;
  metadata: { name: string };
  spec: { group: string; names: { plural: string } };
}

/**
 * Returns `count` CRDs from the manifests below a directory. If it has too few, they are repeated
 * in other API groups.
 */
function definitions(dir: string, count: number): Definition[] {
  const files = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((file) =>
    /\.(ya?ml|json)$/.test(file),
  );
  const objects = files
    .sort()
    .flatMap((file) =>
      parseAllDocuments(readTextFile(join(dir, file))).map((document) => document.toJS()),
    );
  const published: Definition[] = objects.filter(
    (object) => object?.kind === "CustomResourceDefinition",
  );
  if (published.length === 0)
    throw new UsageError(`KUBUN_CRDS: ${dir} has no CustomResourceDefinition`);
  console.error(`${Math.min(count, published.length)} of the ${count} CRDs are distinct`);
  return Array.from({ length: count }, (_, i) => {
    const { metadata, spec, ...rest } = published[i % published.length]!;
    const copy = Math.floor(i / published.length);
    const group = copy === 0 ? spec.group : `copy${copy}.${spec.group}`;
    return {
      ...rest,
      metadata: { ...metadata, name: `${spec.names.plural}.${group}` },
      spec: { ...spec, group },
    };
  });
}

export const crds: Task = {
  name: "crds",
  rounds: 1,
  async prepare(quick) {
    const manifests = process.env.KUBUN_CRDS;
    if (!manifests)
      return void console.error("without the task crds: KUBUN_CRDS names no directory of CRDs");
    const kubectl = kubectl135();
    const items = definitions(manifests, quick ? 15 : 300);
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const dir = scratchDirectory(parts);
      const file = join(dir, "crds.json");
      writeFileSync(file, items.map((item) => JSON.stringify(item)).join("\n"));
      const cluster = await side.simulated(parts, 1);
      await connect(parts, cluster.kubeconfig);
      const runKubectl = (...args: string[]) =>
        mustRun([kubectl, `--kubeconfig=${cluster.kubeconfig}`, `--cache-dir=${dir}`, ...args]);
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
