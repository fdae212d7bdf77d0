// Whole tasks of users, each on a new cluster: kubun as `up` and `envtest` start it, and
// upstream's components if they are found.
//
// Two tasks need a variable. KUBUN_CRDS is a directory of manifests with CRDs. KUBUN_ENVTEST_SUITES
// lists test binaries, separated by colons. Build each with `go test -c` in its package's
// directory, and leave it there.
import { executable } from "../src/testing/executable.ts";
import { Lines } from "./lines.ts";
import type { BenchOptions, Row } from "./report.ts";
import { chart } from "./tasks/chart.ts";
import { crds } from "./tasks/crds.ts";
import { deployment } from "./tasks/deployment.ts";
import { envtest } from "./tasks/envtest.ts";
import { firstAnswer } from "./tasks/first-answer.ts";
import { Kubun } from "./tasks/kubun.ts";
import type { Task } from "./tasks/task.ts";
import { Upstream } from "./tasks/upstream.ts";

const tasks: readonly Task[] = [envtest, crds, chart, firstAnswer, deployment];

export default async function wholeTasks({ quick, only }: BenchOptions): Promise<Row[]> {
  const ours = new Kubun(executable);
  const chosen = tasks.filter(({ name }) => only.test(name));
  // A minute is enough for only one of upstream's tasks.
  const upstream = quick && chosen.length > 1 ? undefined : Upstream.find(executable);
  const rows: Row[] = [];
  for (const task of chosen) {
    const lines = new Lines("tasks");
    const run = await task.prepare(quick);
    if (!run) continue;
    for (let round = 0; round < (quick ? 1 : task.rounds); round++)
      for (const side of upstream ? [ours, upstream] : [ours])
        await run(side, (value, metric, unit, aim = "") => {
          lines.add(side === ours, value, metric, unit, aim, unit.endsWith("/s"));
          console.error(`${side.title}: ${metric}: ${value.toFixed(2)} ${unit}`);
        });
    rows.push(...lines.rows(upstream?.title ?? null));
  }
  return rows;
}
